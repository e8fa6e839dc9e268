package raftsuite

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/client"
	"github.com/lni/dragonboat/v4/config"
	"github.com/lni/dragonboat/v4/logger"
	"github.com/lni/dragonboat/v4/statemachine"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const dragonboatSettings = "three hosts, TCP without TLS as in its published benchmark, no-op sessions, a state machine in memory that applies in batches; " +
	timersSettings + "; one log shard and one worker of each sort, so that all groups share a sync; " +
	"PreVote, CheckQuorum; else defaults: its log store on Pebble with a sync of each write, no snapshots"

// dragonboatTimeout is how long dragonboat itself keeps a proposal. Contexts end the wait for it earlier.
const dragonboatTimeout = 5 * time.Second

func init() {
	dragonboatPeer.systems = []runner.System{{Name: dragon, Settings: dragonboatSettings, Modules: []string{"github.com/lni/dragonboat/v4"}}}
	dragonboatPeer.open = openDragonboat
	dragonboatPeer.openMember = func(ctx context.Context, m *member) (cluster, error) {
		c := newDragonboat(m.Dir, m.Addresses, setup{groups: 1, timers: shortTimers})
		if m.Again {
			return c, c.start(ctx, m.At)
		}
		return c, c.startHost(m.At, c.members())
	}
}

type dragonboatCluster struct {
	dir       string
	addresses []string
	timers    timers
	sessions  []*client.Session // by group
	hosts     []*dragonboat.NodeHost
	machines  []*dragonboatMachine // of group 0, by host
}

var silenceDragonboat = sync.OnceFunc(func() { logger.SetLoggerFactory(func(string) logger.ILogger { return silent{} }) })

func newDragonboat(dir string, addresses []string, s setup) *dragonboatCluster {
	silenceDragonboat()
	return &dragonboatCluster{
		dir: dir, addresses: addresses, timers: s.timers, sessions: make([]*client.Session, s.groups),
		hosts: make([]*dragonboat.NodeHost, 3), machines: make([]*dragonboatMachine, 3),
	}
}

func openDragonboat(_ context.Context, dir string, s setup) (cluster, error) {
	addresses, err := runner.FreeAddresses("tcp", 3)
	if err != nil {
		return nil, err
	}
	c := newDragonboat(dir, addresses, s)
	for at := range 3 {
		if err := c.startHost(at, c.members()); err != nil {
			return nil, err
		}
	}
	return c, nil
}

// members are the first replicas of every group.
func (c *dragonboatCluster) members() map[uint64]dragonboat.Target {
	members := make(map[uint64]dragonboat.Target)
	for at, address := range c.addresses {
		members[uint64(at+1)] = address
	}
	return members
}

// shard returns dragonboat's number of a group.
func shard(group int) uint64 { return uint64(group + 1) }

// startHost starts a host and its replicas. After the first start, members is nil.
func (c *dragonboatCluster) startHost(at int, members map[uint64]dragonboat.Target) error {
	expert := config.GetDefaultExpertConfig()
	expert.LogDB.Shards = 1
	expert.Engine.ExecShards, expert.Engine.CommitShards, expert.Engine.ApplyShards = 1, 1, 1
	host, err := dragonboat.NewNodeHost(config.NodeHostConfig{
		NodeHostDir: filepath.Join(c.dir, fmt.Sprintf("host%d", at)), RaftAddress: c.addresses[at],
		RTTMillisecond: uint64(c.timers.heartbeat.Milliseconds()), Expert: expert,
	})
	if err != nil {
		return err
	}
	c.hosts[at] = host
	for group := range c.sessions {
		if c.sessions[group] == nil {
			c.sessions[group] = host.GetNoOPSession(shard(group))
		}
		machine := &dragonboatMachine{bytesMachine: newBytesMachine()}
		if group == 0 {
			c.machines[at] = machine
		}
		err := host.StartConcurrentReplica(members, false, func(uint64, uint64) statemachine.IConcurrentStateMachine { return machine }, config.Config{
			ReplicaID: uint64(at + 1), ShardID: shard(group), CheckQuorum: true, PreVote: true,
			HeartbeatRTT: 1, ElectionRTT: uint64(c.timers.election / c.timers.heartbeat),
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *dragonboatCluster) propose(ctx context.Context, at, group int, value []byte) error {
	request, err := c.hosts[at].Propose(c.sessions[group], value, dragonboatTimeout)
	if err != nil {
		return err
	}
	select {
	case result := <-request.ResultC():
		if !result.Completed() {
			return errors.New("the proposal was not applied")
		}
		request.Release()
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (c *dragonboatCluster) leader(group int) int {
	for at, host := range c.hosts {
		if host == nil {
			continue
		}
		if leader, _, known, err := host.GetLeaderID(shard(group)); err == nil && known && leader == uint64(at+1) {
			return at
		}
	}
	return -1
}

func (c *dragonboatCluster) stop(at int) error {
	c.hosts[at].Close()
	c.hosts[at] = nil // a second Close would panic
	return nil
}

func (c *dragonboatCluster) start(_ context.Context, at int) error { return c.startHost(at, nil) }

// transfer waits until the other replica leads, for dragonboat only starts the transfer.
func (c *dragonboatCluster) transfer(ctx context.Context, from, to int) error {
	if err := c.hosts[from].RequestLeaderTransfer(shard(0), uint64(to+1)); err != nil {
		return fmt.Errorf("%w: %w", errBusy, err)
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := await(ctx, "the new leader", func() bool { return c.leader(0) == to }); err != nil {
		return fmt.Errorf("%w: %w", errBusy, err)
	}
	return nil
}

func (c *dragonboatCluster) applied(at int) uint64 { return c.machines[at].last.Load() }

func (c *dragonboatCluster) kept(at int, ids []uint64) int { return c.machines[at].count(ids) }

func (c *dragonboatCluster) close() {
	for _, host := range c.hosts {
		if host != nil {
			host.Close()
		}
	}
}

type dragonboatMachine struct {
	*bytesMachine
	last atomic.Uint64 // index
}

func (m *dragonboatMachine) Update(entries []statemachine.Entry) ([]statemachine.Entry, error) {
	for i := range entries {
		m.add(entries[i].Cmd)
		entries[i].Result.Value = entries[i].Index
		m.last.Store(entries[i].Index)
	}
	return entries, nil
}

func (*dragonboatMachine) Lookup(any) (any, error) { return nil, errors.New("nothing to look up") }

func (m *dragonboatMachine) PrepareSnapshot() (any, error) { return m.encode(), nil }

func (*dragonboatMachine) SaveSnapshot(state any, w io.Writer, _ statemachine.ISnapshotFileCollection, _ <-chan struct{}) error {
	_, err := w.Write(state.([]byte))
	return err
}

func (m *dragonboatMachine) RecoverFromSnapshot(r io.Reader, _ []statemachine.SnapshotFile, _ <-chan struct{}) error {
	b, err := io.ReadAll(r)
	m.decode(b)
	return err
}

func (*dragonboatMachine) Close() error { return nil }

// silent drops dragonboat's log.
type silent struct{}

func (silent) SetLevel(logger.LogLevel) {}
func (silent) Debugf(string, ...any)    {}
func (silent) Infof(string, ...any)     {}
func (silent) Warningf(string, ...any)  {}
func (silent) Errorf(string, ...any)    {}

func (silent) Panicf(format string, args ...any) { panic(fmt.Sprintf(format, args...)) }
