package raftsuite

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/hashicorp/raft"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/testkit/versus/localnodes"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

// member is a replica that has a process of its own.
type member struct {
	At        int
	Dir       string
	Addresses []string      // of the peers: three, and for etcd three more
	Nodes     []node.Config // of this project
	Again     bool          // it ran before
}

// Commands that a member reads, and the answer to the first two.
const (
	isLeader = "leader"  // yes or no
	write    = "write"   // one write: when it was committed, in Unix nanoseconds, or 0 if this replica refused it or did not answer
	applied  = "applied" // the last applied index
	yes      = "yes"
	started  = "started"
)

// run starts the replica and obeys until the standard input ends.
func (m *member) run(ctx context.Context, system string) error {
	c, err := m.start(ctx, system)
	if err != nil {
		return err
	}
	fmt.Println(started)
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		switch in.Text() {
		case isLeader:
			if c.leader(0) == m.At {
				fmt.Println(yes)
			} else {
				fmt.Println("no")
			}
		case write:
			if when, err := writer(c)(ctx, m.At); err == nil {
				fmt.Println(when.UnixNano())
			} else {
				fmt.Println(0)
			}
		case applied:
			fmt.Println(c.applied(m.At))
		}
	}
	return nil
}

func (m *member) start(ctx context.Context, system string) (cluster, error) {
	switch system {
	case hashicorp:
		c := newHashicorp(m.Dir, m.Addresses, shortTimers)
		err := c.start(ctx, m.At)
		if err == nil && !m.Again {
			if err = c.bootstrap(m.At); errors.Is(err, raft.ErrCantBootstrap) { // another replica was faster
				err = nil
			}
		}
		return c, err
	case etcd:
		c := newEtcd(m.Dir, m.Addresses, shortTimers)
		if m.Again {
			return c, c.start(ctx, m.At)
		}
		return c, c.startAs(ctx, m.At, embed.ClusterStateFlagNew)
	case dragon:
		return dragonboatPeer.openMember(ctx, m)
	}
	cfg := m.Nodes[m.At]
	if system == fastProfile {
		cfg.Raft.Profile = "fast"
	}
	n, err := startNode(ctx, cfg)
	if err != nil {
		return nil, err
	}
	c := &rivven{nodes: make([]*node.Node, 3), pids: make([][]*actor.PID, 3)}
	c.nodes[m.At], c.pids[m.At] = n, []*actor.PID{n.Group()}
	return c, n.WaitReady(ctx)
}

// failover kills or freezes the leader's process and waits for the next committed write, several
// times over. Clients write at the other two replicas from then on.
func failover(ctx context.Context, r runner.Round) (sample runner.Sample, err error) {
	dir, err := os.MkdirTemp("", "versus-raft-*")
	if err != nil {
		return sample, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	f := &trio{round: r}
	if f.plan.Addresses, err = runner.FreeAddresses("tcp", 6); err != nil {
		return sample, err
	}
	if r.System != etcd {
		f.plan.Addresses = f.plan.Addresses[:3]
	}
	if f.plan.Dir = dir; r.System == own || r.System == fastProfile {
		if f.plan.Nodes, err = localnodes.Configs(dir, 3); err != nil {
			return sample, err
		}
		localnodes.SetTCP(f.plan.Nodes, r.TCP)
	}
	defer f.close()
	if err := f.open(ctx); err != nil {
		return sample, fmt.Errorf("starting three replicas: %w", err)
	}
	lose := (*runner.Process).Kill
	if r.Case == failoverAfterCut {
		lose = (*runner.Process).Freeze
	}
	atLeast := 3
	if r.Quick {
		atLeast = 1
	}
	var times []time.Duration
	for end := time.Now().Add(2 * r.For); len(times) < atLeast || time.Now().Before(end); {
		took, err := f.loseLeader(ctx, lose)
		if err != nil {
			return sample, err
		}
		times = append(times, took)
	}
	p50, p99 := runner.Quantile(times, 0.5), runner.Quantile(times, 0.99)
	return runner.Sample{Value: ms(p50), P50: p50, P99: p99}, nil
}

// trio is three members and their processes.
type trio struct {
	round     runner.Round
	plan      member // what the members have in common
	processes [3]*runner.Process
}

func (f *trio) start(ctx context.Context, at int, again bool) (err error) {
	m := f.plan
	m.At, m.Again = at, again
	f.processes[at], err = runner.Start(ctx, f.round, runner.Job(task{System: f.round.System, Case: f.round.Case, Member: &m}))
	return err
}

// awaitStart skips the lines that a system prints itself.
func (f *trio) awaitStart(at int) error {
	for {
		if line, err := f.processes[at].Line(); err != nil || line == started {
			return err
		}
	}
}

func (f *trio) open(ctx context.Context) error {
	for at := range f.processes { // all must run before one is ready
		if err := f.start(ctx, at, false); err != nil {
			return err
		}
	}
	for at := range f.processes {
		if err := f.awaitStart(at); err != nil {
			return err
		}
	}
	return nil
}

func (f *trio) close() {
	for _, p := range f.processes {
		if p != nil {
			_ = p.Kill()
			_ = p.Close()
		}
	}
}

// ask returns the number that a member answers.
func (f *trio) ask(at int, command string) (int64, error) {
	line, err := f.processes[at].Ask(command)
	if err != nil {
		return 0, fmt.Errorf("replica %d: %w", at, err)
	}
	return strconv.ParseInt(strings.TrimSpace(line), 10, 64)
}

// write writes once at a member, and returns when the write was committed.
func (f *trio) write(_ context.Context, at int) (time.Time, error) {
	when, err := f.ask(at, write)
	if err == nil && when == 0 {
		err = fmt.Errorf("replica %d did not commit the write", at)
	}
	return time.Unix(0, when), err
}

// leader returns the member that leads, once all have applied the same.
func (f *trio) leader(ctx context.Context) (leader int, err error) {
	err = await(ctx, "a leader of equal replicas", func() bool {
		leader = -1
		indexes := make(map[int64]bool)
		for at, p := range f.processes {
			line, err := p.Ask(isLeader)
			index, err2 := f.ask(at, applied)
			if errors.Join(err, err2) != nil {
				return false
			}
			if line == yes {
				leader = at
			}
			indexes[index] = true
		}
		return leader >= 0 && len(indexes) == 1
	})
	return leader, err
}

// loseLeader returns the time from the loss of the leader to the next committed write, and starts the replica again.
func (f *trio) loseLeader(ctx context.Context, lose func(*runner.Process) error) (time.Duration, error) {
	old, err := f.leader(ctx)
	if err != nil {
		return 0, err
	}
	if _, err := first(ctx, []int{old}, f.write); err != nil {
		return 0, err
	}
	began := time.Now()
	if err := lose(f.processes[old]); err != nil {
		return 0, err
	}
	committed, err := first(ctx, survivors(old), f.write)
	if err != nil {
		return 0, err
	}
	_ = f.processes[old].Kill() // a frozen one still has its ports and files
	_ = f.processes[old].Close()
	took := committed.Sub(began)
	if err := f.start(ctx, old, true); err != nil {
		return 0, err
	}
	return took, f.awaitStart(old)
}
