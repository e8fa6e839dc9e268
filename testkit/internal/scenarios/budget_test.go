//go:build long

package scenarios_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const (
	blobBytes  = 60_000
	readBlob   = -1
	deleteBlob = 0
)

// blobKind gives a key a new value of the size that the message has, and answers with its size.
func blobKind(partitions uint32) ringactor.Kind {
	return ringactor.Durable("blob", func(_ *ringactor.Turn, blob *wrapperspb.BytesValue, m proto.Message) (proto.Message, error) {
		if size := m.(*wrapperspb.Int64Value).GetValue(); size != readBlob {
			blob.Value = bytes.Repeat([]byte{append(blob.Value, 0)[0] + 1}, int(size))
		}
		return wrapperspb.Int64(int64(len(blob.Value))), nil
	}, ringactor.Partitions(partitions))
}

// budgetWorld is a cluster of three nodes with one kind.
type budgetWorld struct {
	*testkit.World
	kind ringactor.Kind
}

// withBudgets runs a script with 8 MiB for logs. The listed nodes have 1 MiB for state.
func withBudgets(t *testing.T, kind ringactor.Kind, small map[int]bool, script func(budgetWorld)) {
	t.Parallel()
	testkit.Run(t, testkit.Scenario{
		For: time.Second, Kinds: []ringactor.Kind{kind},
		Configure: func(id int, cfg *node.Config) {
			cfg.Raft.SnapshotThreshold, cfg.Budget.LogMiB = 10_000, 8
			if small[id] {
				cfg.Budget.StateMiB = 1
			}
		},
		Setup: func(w *testkit.World) {
			w.RunFor(10 * time.Second)
			w.Await("the kind is placed", time.Minute, testkit.Placed)
			script(budgetWorld{w, kind})
			w.Eventually("all replicas agree", time.Minute, testkit.SameIndexes)
		},
	})
}

func (w budgetWorld) blob(key int, size int64) *reply {
	r := send(w.World, w.Node(1), w.kind, fmt.Sprint(key), wrapperspb.Int64(size))
	answered(w.World, r)
	return r
}

func (w budgetWorld) expect(what string, got, want error) {
	w.Require(what, errors.Is(got, want), "got %v, want %v", got, want)
}

// fill writes until that is refused near 1 MiB, and returns how many writes succeeded.
func (w budgetWorld) fill(write func(i int) error) (count int) {
	err := write(0)
	for ; err == nil && count < 20; err = write(count) {
		count++
		w.RunFor(3 * time.Second) // the groups quiesce
	}
	refused := errors.Is(err, partition.ErrOverBudget) || errors.Is(err, consensus.ErrOverBudget)
	w.Require("growth is refused at the budget", refused && count >= 8, "after %d writes: %v", count, err)
	return count
}

func (w budgetWorld) addBlob(key int) error { return w.blob(key, blobBytes).err }

func (w budgetWorld) firstGroup() string {
	return partition.Group{Kind: w.kind.Name, KindID: w.View().Table().Kind(w.kind.Name).GetId()}.Name()
}

func (w budgetWorld) propose(group string, command proto.Message) error {
	_, err := consensus.Reply[*consensus.Proposed](w.Node(1).Ask(actors.RaftName(group), consensus.NewPropose(command), 10*time.Second))
	return err
}

func TestBudgetBoundsTheLogsOfAllGroups(t *testing.T) {
	withBudgets(t, blobKind(16), nil, func(w budgetWorld) {
		for i := range 60 { // this group is idle afterwards, and has the longest log
			w.expect("a key is set", w.propose(actors.GroupMeta, &metadata.SetConfig{Key: "k", Value: make([]byte, blobBytes+i)}), nil)
		}
		w.RunFor(5 * time.Second)
		for i := range 300 {
			if i == 100 {
				w.Node(3).Crash(testkit.KeepPageCache)
			}
			w.overwrite(i)
		}
		w.Node(3).Restart()
	})
}

// overwrite makes write number i to one of 50 keys, and checks the logs of two nodes.
func (w budgetWorld) overwrite(i int) {
	w.expect("a key is overwritten", w.addBlob(i%50), nil)
	for _, n := range []int{1, 2} {
		var total uint64
		store := w.Node(n).Running().Store().Reader
		for _, group := range store.Groups() {
			total += store.(logstore.Sized).LogBytes(group)
		}
		w.Require("the logs stay below the budget", total < 8<<20, "node %d has %d bytes after %d writes", n, total, i)
	}
}

// Logs are kept for a restore point only as far as the budget allows.
func TestBudgetComesBeforeRestorePoints(t *testing.T) {
	withBudgets(t, blobKind(4), nil, func(w budgetWorld) {
		bucket := addFullBucket(w.World)
		w.RunFor(20 * time.Second)
		for i := range 300 {
			w.overwrite(i)
		}
		bucket.Full = false
		w.Await("the schedule goes on", time.Minute, bucket.HasPoint)
	})
}

// With a tiny budget, replicas compact and hold back entries all the time.
func TestBudgetForLogsUnderFaults(t *testing.T) {
	t.Parallel()
	testkit.Run(t, testkit.Scenario{
		For: 15 * time.Second, Chaos: testkit.Mixed,
		Workload:  testkit.Workload{Clients: 4, Keys: 8, Rate: 40, ValueBytes: 500, Sums: 4},
		Turns:     testkit.TurnModel{Slow: testkit.Dist{Min: time.Millisecond, Tail: 5 * time.Millisecond, Max: 50 * time.Millisecond}},
		Configure: func(_ int, cfg *node.Config) { cfg.Budget.LogMiB = 8 }, // the invariants go by this
		Limits: node.Limits{Raft: func(cfg *raftactor.Config) {
			cfg.Store.Budget = raftactor.NewBudget(cfg.NodeID, 2<<10, 0, actors.NoMetrics)
		}},
		Setup: func(w *testkit.World) { w.Eventually("clients make progress", time.Minute, testkit.Progress(20)) },
	})
}

func TestBudgetRefusesOnlyGrowth(t *testing.T) {
	withBudgets(t, blobKind(4), map[int]bool{1: true, 2: true, 3: true}, func(w budgetWorld) {
		keys := w.fill(w.addBlob)
		w.Require("the refused write had no effect", *w.blob(keys, readBlob) == reply{done: true}, "key %d", keys)
		w.Require("reads work", w.blob(0, readBlob).sum == blobBytes, "key 0")
		w.expect("overwrites work", w.addBlob(0), nil)
		w.expect("the metadata can't grow", w.propose(actors.GroupMeta, &metadata.SetConfig{Key: "new"}), consensus.ErrOverBudget)
		w.expect("a node can be blocked", w.propose(actors.GroupMeta, &metadata.SetConfig{Key: actors.ReservedPrefix + "blocked/9"}), nil)
		for _, n := range w.View().Nodes() {
			n.Crash(testkit.LoseUnsynced)
			n.Restart()
		}
		w.RunFor(15 * time.Second)
		w.expect("the state counts after a restart", w.addBlob(keys), partition.ErrOverBudget)
		w.expect("deletes work", errors.Join(w.blob(0, deleteBlob).err, w.blob(1, deleteBlob).err), nil)
		w.RunFor(time.Second)
		w.expect("deletes make room", w.addBlob(keys), nil)
	})
}

func TestBudgetOfAFollower(t *testing.T) {
	withBudgets(t, blobKind(1), map[int]bool{3: true}, func(w budgetWorld) {
		transfer := &consensus.TransferLeadership{ToReplica: w.Node(1).Replica()}
		keys := w.fill(func(i int) error {
			_, err := consensus.Reply[*consensus.LeadershipTransferred](w.Node(1).Ask(actors.RaftName(w.firstGroup()), transfer, 10*time.Second))
			w.expect("node 1 leads", err, nil)
			return w.addBlob(i)
		})
		w.Node(3).Crash(testkit.LoseUnsynced)
		w.RunFor(10 * time.Second)
		w.expect("a dead follower blocks nothing", w.addBlob(keys), nil)
		w.Node(3).Restart()
		w.RunFor(15 * time.Second)
		w.expect("it counts when it is back", w.addBlob(keys+1), partition.ErrOverBudget)
	})
}

func TestBudgetCountsTheMetadata(t *testing.T) {
	withBudgets(t, blobKind(1), map[int]bool{2: true}, func(w budgetWorld) {
		set := func(i int) error {
			return w.propose(actors.GroupMeta, &metadata.SetConfig{Key: fmt.Sprint(i), Value: make([]byte, blobBytes)})
		}
		w.fill(set)
		w.expect("overwrites work", set(0), nil)
		w.expect("deletes work", w.propose(actors.GroupMeta, &metadata.SetConfig{Key: "0", Delete: true}), nil)
	})
}

func TestBudgetFreesSnapshotsOfDeletedState(t *testing.T) {
	withBudgets(t, blobKind(1), map[int]bool{1: true}, func(w budgetWorld) {
		for key := range 10 {
			w.expect("a key is set", w.addBlob(key), nil)
		}
		_, err := w.Node(1).Ask(actors.RaftName(w.firstGroup()), &consensus.TakeSnapshot{}, 10*time.Second)
		for key := range 10 {
			w.expect("a key is deleted", errors.Join(err, w.blob(key, deleteBlob).err), nil)
		}
		w.RunFor(15 * time.Second)
		store := w.Node(1).Running().Store()
		files, err := store.Files.List(w.firstGroup())
		last := store.Reader.State(w.firstGroup()).Snapshot
		w.Require("only a small checkpoint is left", err == nil && len(files) == 0 && last.IsCheckpoint() && last.Size < blobBytes, "%v, %v, %v", files, last, err)
	})
}

// tape is a machine that knows nothing of budgets. It appends bytes; an empty command clears it.
type tape struct{ data []byte }

func (m *tape) Apply(e consensus.Entry) (proto.Message, error) {
	more := e.Command.(*wrapperspb.BytesValue).GetValue()
	if m.data = append(m.data, more...); len(more) == 0 {
		m.data = nil
	}
	return nil, nil
}

func (m *tape) Query(q proto.Message) (proto.Message, error) { return q, nil }
func (m *tape) Snapshot() (io.WriterTo, error)               { return bytes.NewReader(m.data), nil }

func (m *tape) Restore(r io.Reader) (err error) {
	m.data, err = io.ReadAll(r)
	return err
}

func TestBudgetMeasuresAMachineByItsSnapshots(t *testing.T) {
	kind := ringactor.Machine("tape", func() consensus.Machine { return &tape{} })
	withBudgets(t, kind, map[int]bool{2: true}, func(w budgetWorld) {
		write := func(int) error { return w.propose(w.firstGroup(), wrapperspb.Bytes(make([]byte, blobBytes))) }
		w.fill(write)
		w.expect("a small command works", w.propose(w.firstGroup(), wrapperspb.Bytes(nil)), nil)
		w.RunFor(15 * time.Second)
		w.expect("it has made room", write(0), nil)
	})
}
