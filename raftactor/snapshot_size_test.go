package raftactor

import (
	"io"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// costs describes a machine that only counts its commands, and collects what all of its instances have done.
type costs struct {
	stateBytes int64
	restored   func() // may be nil

	applied, restores, snapshot int64 // snapshot counts the bytes that were written
}

type costlyMachine struct{ *costs }

func (m costlyMachine) Apply(consensus.Entry) (proto.Message, error) {
	m.applied++
	return wrapperspb.Bool(true), nil
}

func (costlyMachine) Query(proto.Message) (proto.Message, error) { return wrapperspb.Bool(true), nil }

func (m costlyMachine) Snapshot() (io.WriterTo, error) {
	m.snapshot += m.stateBytes
	return dump(strings.Repeat("s", int(m.stateBytes))), nil
}

func (m costlyMachine) Restore(r io.Reader) error {
	if m.restored != nil {
		m.restored()
	}
	m.restores++
	_, err := io.Copy(io.Discard, r)
	return err
}

// costlyCluster starts a group with these costs. Its state has its full size from the beginning.
func costlyCluster(t *testing.T, nodes int, c *costs, change func(*Config)) (w *world, configure func(*Config)) {
	configure = func(cfg *Config) {
		patient(cfg)
		cfg.Machine = func() consensus.Machine { return costlyMachine{c} }
		change(cfg)
	}
	w = cluster(t, 41, nodes, configure)
	w.leader().offer(1)
	w.leader().await(&consensus.TakeSnapshot{})
	c.snapshot = 0
	return w, configure
}

// restoreTakes lets each snapshot that the node receives from now on take that long to restore.
func (c *costs) restoreTakes(n *node, d time.Duration) {
	c.restores = 0
	c.restored = func() { n.applyTime = 0 }
	n.store.hook = func(writes []logstore.GroupWrite) {
		for _, write := range writes {
			if write.Snapshot != nil && write.Snapshot.Index > n.store.State("kv").LastIndex {
				n.applyTime = d
			}
		}
	}
}

func bySize(c *Config) { c.SnapshotBySize = true }

// offer proposes commands of 100 bytes at 2,500 a second, and fails unless all are acknowledged.
func (n *node) offer(commands int) {
	n.w.t.Helper()
	const atOnce, pause = 25, 10 * time.Millisecond
	command := consensus.NewPropose(wrapperspb.Bytes(make([]byte, 100)))
	answers := make([]*answer, commands)
	for i := range answers {
		answers[i] = n.ask(command)
		if (i+1)%atOnce == 0 {
			n.w.run(pause)
		}
	}
	n.w.until("the last answer", time.Minute, func() bool { return answers[commands-1].got != nil })
	for _, a := range answers {
		if _, err := consensus.Reply[*consensus.Proposed](a.got, nil); err != nil {
			n.w.t.Fatal(err)
		}
	}
}

func TestFewCommandsDoNotRewriteALargeState(t *testing.T) {
	await.Medium(t)
	c := &costs{stateBytes: 100 << 20}
	w, _ := costlyCluster(t, 1, c, bySize)
	w.leader().offer(50_000)
	if c.snapshot > 0 {
		t.Errorf("5 MB of commands have written %d MB of snapshots", c.snapshot>>20)
	}
}

func TestSnapshotsBySizeKeepTheLogNearTheState(t *testing.T) {
	for name, row := range map[string]struct {
		change    func(*Config)
		snapshots int64
	}{
		"by size":      {bySize, 2},
		"by threshold": {func(*Config) {}, 7},
	} {
		t.Run(name, func(t *testing.T) {
			c := &costs{stateBytes: 512 << 10}
			w, _ := costlyCluster(t, 1, c, func(cfg *Config) {
				cfg.SnapshotThreshold, cfg.SnapshotTrailing = 1000, 100
				row.change(cfg)
			})
			w.leader().offer(7500) // 1.2 MB in the log
			if got := c.snapshot / c.stateBytes; got != row.snapshots {
				t.Errorf("got %d snapshots, want %d", got, row.snapshots)
			}
		})
	}
}

func TestRestartWithASlowApplyReplaysLittle(t *testing.T) {
	const applyTime = 5 * time.Millisecond
	c := &costs{stateBytes: 1 << 20}
	w, configure := costlyCluster(t, 1, c, func(cfg *Config) {
		cfg.SnapshotThreshold, cfg.SnapshotBySize = 100, true
	})
	n := w.leader()
	n.applyTime = applyTime
	for range 3500 { // they are far smaller than the state
		n.offer(1)
	}
	if got := c.snapshot / c.stateBytes; got != 3 {
		t.Errorf("got %d snapshots, want one for every %v", got, maxReplayTime)
	}
	n.crash()
	c.applied = 0
	n.start(peersOf(w.nodes), configure)
	w.leader().offer(1)
	if replay := time.Duration(c.applied) * applyTime; replay > maxReplayTime {
		t.Errorf("the restart has applied commands for %v", replay)
	}
}

func TestFollowerWithASlowRestoreCatchesUp(t *testing.T) {
	await.Medium(t)
	for name, change := range map[string]func(*Config){"by size": bySize, "by threshold": func(*Config) {}} {
		t.Run(name, func(t *testing.T) {
			c := &costs{stateBytes: 1 << 20}
			w, _ := costlyCluster(t, 3, c, change)
			leader, follower := w.leader(), w.followers()[0]
			w.isolate(follower)
			leader.offer(25_000)
			c.restoreTakes(follower, 15*time.Second)
			w.heal()
			leader.offer(60_000)
			if lag := leader.status().GetApplied() - follower.status().GetApplied(); lag > 1000 || c.restores != 1 {
				t.Errorf("after %d restores the follower lacks %d entries", c.restores, lag)
			}
		})
	}
}

// The log must not grow for ever for a follower that has received a snapshot.
func TestLeaderGivesUpAFollowerThatStaysBehind(t *testing.T) {
	for name, row := range map[string]struct {
		dies  bool
		after time.Duration
	}{"it dies": {true, receiverSilence}, "its Restore hangs": {false, maxReceiverWait}} {
		t.Run(name, func(t *testing.T) {
			c := &costs{stateBytes: 1 << 10}
			w, _ := costlyCluster(t, 3, c, small)
			leader, follower := w.leader(), w.followers()[0]
			w.isolate(follower)
			leader.offer(200)
			c.restoreTakes(follower, time.Hour)
			w.heal()
			w.until("the restore", time.Minute, func() bool { return follower.applyTime > 0 })
			if row.dies {
				follower.crash()
			}
			entries := func() uint64 {
				leader.offer(200)
				state := leader.store.State("kv")
				return state.LastIndex - state.FirstIndex
			}
			w.run(row.after - time.Second)
			if got := entries(); got < 200 {
				t.Errorf("within the limit, the log has only %d entries", got)
			}
			w.run(2 * time.Second)
			if got := entries(); got >= 200 {
				t.Errorf("after the limit, the log still has %d entries", got)
			}
		})
	}
}
