//go:build long

package scenarios_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// withStates runs a script on three nodes with a kind, whose cache has 64 KiB.
func withStates(t *testing.T, kind ringactor.Kind, script func(budgetWorld)) {
	t.Parallel()
	testkit.Run(t, testkit.Scenario{
		For: time.Second, Kinds: []ringactor.Kind{kind}, Disk: testkit.DiskModel{Cache: 64 << 10},
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.SnapshotThreshold = 20 },
		Setup: func(w *testkit.World) {
			w.RunFor(10 * time.Second)
			w.Await("the kind is placed", time.Minute, testkit.Placed)
			script(budgetWorld{w, kind})
		},
	})
}

// setBlobs gives each key a blob of its own size, all at once.
func (w budgetWorld) setBlobs(first, keys int) {
	var replies []*reply
	for key := first; key < first+keys; key++ {
		replies = append(replies, send(w.World, w.Node(1), w.kind, fmt.Sprint(key), wrapperspb.Int64(int64(5000+key))))
	}
	answered(w.World, replies...)
	for _, r := range replies {
		w.expect("a key is set", r.err, nil)
	}
}

func (w budgetWorld) readBlobs(keys int) {
	for key := range keys {
		r := w.blob(key, readBlob)
		w.Require("a key has its value", r.err == nil && r.sum == int64(5000+key), "key %d has %d bytes: %v", key, r.sum, r.err)
	}
}

func (w budgetWorld) statusOn(id int) *consensus.Status {
	status, _ := consensus.Reply[*consensus.Status](w.Node(id).Ask(actors.RaftName(w.firstGroup()), &consensus.GetStatus{}, time.Second))
	return status
}

func (w budgetWorld) checkpoint(id int) {
	_, err := consensus.Reply[*consensus.SnapshotTaken](w.Node(id).Ask(actors.RaftName(w.firstGroup()), &consensus.TakeSnapshot{}, time.Second))
	w.expect("a checkpoint is written", err, nil)
}

func TestScenarioDamagedStateIsRebuiltFromAPeer(t *testing.T) {
	withStates(t, blobKind(1), func(w budgetWorld) {
		w.setBlobs(0, 40)
		for id := 1; id <= 3; id++ { // one of them leads
			w.checkpoint(id)
			n := w.Node(id)
			if n.Disk().DamageState(w.firstGroup()); id == 2 {
				n.Crash(testkit.LoseUnsynced)
				n.Restart()
			}
			w.readBlobs(40)
			w.setBlobs(0, 40)
			until(w.World, "the replica is rebuilt", time.Minute, func() error {
				if s := w.statusOn(id); n.Disk().Damaged() || s.GetHalted() != "" || s.GetLeader() == nil {
					return fmt.Errorf("it is %v", s)
				}
				return nil
			})
		}
		w.readBlobs(40)
		w.Eventually("all replicas agree", time.Minute, testkit.SameIndexes)
	})
}

func TestScenarioOnlyCopyOfAStateHaltsAtDamage(t *testing.T) {
	withStates(t, blobKind(1).With(ringactor.Replicas(1)), func(w budgetWorld) {
		w.setBlobs(0, 5)
		id := int(w.View().Table().KindPartition(w.kind.Name, 0).GetReplicas()[0].GetNodeId())
		w.checkpoint(id)
		w.Node(id).Disk().DamageState(w.firstGroup())
		r := w.blob(0, readBlob)
		w.Require("a damaged key isn't empty", r.err != nil, "it has %d bytes", r.sum)
		halted := w.statusOn(id).GetHalted()
		w.Require("the status says why", strings.Contains(halted, "state file"), "%q", halted)
	})
}

func TestScenarioChangesInMemoryStayNearTheCache(t *testing.T) {
	withStates(t, blobKind(4), func(w budgetWorld) {
		var most uint64
		var sample func()
		sample = func() {
			_, changes := w.Node(3).Running().Store().Budget.UsedMemory()
			most = max(most, changes)
			w.After(time.Millisecond, sample)
		}
		sample()
		for round := range 50 {
			w.setBlobs(round*8, 8)
		}
		w.Require("2 MB of changes are never in memory", most > 0 && most < 256<<10, "there were %d bytes", most)
		w.readBlobs(400)
	})
}

// A leader keeps the log for a follower that is away, up to half the size of the state.
func TestScenarioFollowerGetsASnapshotOnlyIfThatCostsLess(t *testing.T) {
	withStates(t, blobKind(1), func(w budgetWorld) {
		w.setBlobs(0, 200)
		w.Await("all replicas agree", time.Minute, testkit.SameIndexes)
		w.RunFor(time.Second)
		away := w.Node(3)
		for _, c := range []struct {
			entries  int
			snapshot bool
		}{{60, false}, {300, true}} {
			away.Crash(testkit.LoseUnsynced)
			has := away.Disk().State(w.firstGroup()).LastIndex
			w.RunFor(5 * time.Second)
			for i := range c.entries {
				w.setBlobs(i%200, 1)
			}
			leader := max(int(w.statusOn(1).GetLeader().GetNodeId()), 1)
			first := w.statusOn(leader).GetFirstIndex()
			w.Require("the log is kept as far as it pays", first > has+1 == c.snapshot, "after %d entries it begins at %d, and the follower has %d", c.entries, first, has)
			away.Restart()
			w.Await("all replicas agree", time.Minute, testkit.SameIndexes)
		}
		w.RunFor(time.Second)
		if running := away.Running(); running != nil { // otherwise the seed has failed
			files, err := running.Store().Files.List(w.firstGroup())
			w.Require("no snapshot file stays", err == nil && len(files) == 0, "%v, %v", files, err)
		}
	})
}

func TestScenarioMachineTakesASnapshotWhenItsLogIsAsLarge(t *testing.T) {
	withStates(t, ringactor.Machine("tape", func() consensus.Machine { return &tape{} }), func(w budgetWorld) {
		write := func(count, size int) {
			for range count {
				w.expect("a command works", w.propose(w.firstGroup(), wrapperspb.Bytes(make([]byte, size))), nil)
			}
			w.RunFor(time.Second)
		}
		write(1, 100_000)
		w.checkpoint(1)
		last := w.statusOn(1).GetSnapshotIndex()
		write(80, 1000)
		w.Require("four thresholds of small entries cause none", w.statusOn(1).GetSnapshotIndex() == last, "%v", w.statusOn(1))
		write(20, 1000)
		w.Require("as many bytes as the last one do", w.statusOn(1).GetSnapshotIndex() > last, "%v", w.statusOn(1))
	})
}
