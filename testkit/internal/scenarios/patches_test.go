//go:build long

package scenarios_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// scrollKind gives a key so many random bytes. Each request adds one more, and is told how many were added so far.
func scrollKind(size int) ringactor.Kind {
	return ringactor.Durable("scroll", func(_ *ringactor.Turn, state *wrapperspb.BytesValue, _ proto.Message) (proto.Message, error) {
		if len(state.Value) == 0 {
			state.Value = make([]byte, size)
			rand.NewChaCha8([32]byte{}).Read(state.Value)
		}
		state.Value = append(state.Value, 1)
		return wrapperspb.Int64(int64(len(state.Value) - size)), nil
	}, ringactor.Partitions(1))
}

func extendScroll(w *testkit.World, kind ringactor.Kind, key, want int) {
	r := send(w, w.Node(1), kind, fmt.Sprint(key), wrapperspb.Int64(1))
	answered(w, r)
	w.Require("a scroll keeps all additions", r.err == nil && r.sum == int64(want), "key %d has %d, want %d: %v", key, r.sum, want, r.err)
}

// The states are much larger than the cache, and the nodes take turns in checkpoints and crashes.
func TestLargeStatesTravelAsTheirChanges(t *testing.T) {
	const keys, rounds = 10, 6
	withStates(t, scrollKind(50_000), func(w budgetWorld) {
		largest := 0
		w.On(testkit.Match{Message: (*raftactor.Step)(nil), Actor: actors.RaftName(w.firstGroup())}, func(e testkit.Event) {
			for _, m := range e.Message.(*raftactor.Step).GetMessages() {
				for _, entry := range m.GetEntries() {
					largest = max(largest, len(entry.GetData()))
				}
			}
		})
		for round := range rounds {
			largest = 0
			for key := range keys {
				extendScroll(w.World, w.kind, key, round+1)
			}
			w.Require("only the first write carries the state", largest > 0 && (largest > 500) == (round == 0), "round %d has an entry of %d bytes", round, largest)
			w.checkpoint(1 + round%3)
			w.Node(1 + round/2).Crash(testkit.LoseUnsynced)
			w.Node(1 + round/2).Restart()
			w.RunFor(10 * time.Second)
		}
		w.Eventually("all replicas agree", time.Minute, testkit.SameIndexes)
	})
}

// The node misses 20 KB of log, which change 30 MB of states.
func TestCatchingUpWithPatchesNeedsLittleMemory(t *testing.T) {
	const keys = 150
	withStates(t, scrollKind(200_000), func(w budgetWorld) {
		extendAll := func(want int) {
			for key := range keys {
				extendScroll(w.World, w.kind, key, want)
			}
			w.RunFor(5 * time.Second)
		}
		extendAll(1)
		w.Node(3).Crash(testkit.KeepPageCache)
		extendAll(2)
		most, applied := uint64(0), 0
		w.On(testkit.Match{Node: 3, Message: (*applier.Applied)(nil), Actor: actors.RaftName(w.firstGroup())}, func(e testkit.Event) {
			m := e.Message.(*applier.Applied)
			most, applied = max(most, m.Usage.Unwritten), applied+len(m.Results)
		})
		w.Node(3).Restart()
		w.RunFor(20 * time.Second)
		w.Require("changes in memory are bounded", applied >= keys && most < 10<<20, "%d entries have left up to %d bytes", applied, most)
		w.Eventually("all replicas agree", time.Minute, testkit.SameIndexes)
	})
}

// The node's checkpoints fail, so patches for 20 MB of states wait in its log. Then it misses so much that it needs a snapshot.
func TestSnapshotReplacesPatchesThatWait(t *testing.T) {
	const keys = 100
	withStates(t, scrollKind(200_000), func(w budgetWorld) {
		extend := func(first, end, want int) {
			for key := first; key < end; key++ {
				extendScroll(w.World, w.kind, key, want)
			}
			w.RunFor(2 * time.Second)
		}
		extend(0, keys, 1)
		n, group := w.Node(3), actors.RaftName(w.firstGroup())
		n.Crash(testkit.KeepPageCache)
		extend(0, keys, 2)
		healthy, failing := n.Disk().Model(), n.Disk().Model()
		failing.SnapshotErr = 1
		n.Disk().SetModel(failing)
		n.Restart()
		w.RunFor(5 * time.Second)
		w.Net().Isolate(n.ID())
		w.RunFor(3 * time.Second)
		extend(keys, 2*keys+keys/2, 1)
		w.checkpoint(1)
		w.checkpoint(2)

		var most, waiting, applied uint64
		before := w.statusOn(n.ID())
		w.On(testkit.Match{Node: n.ID(), Message: (*applier.Applied)(nil), Actor: group}, func(e testkit.Event) {
			m := e.Message.(*applier.Applied)
			most, applied = max(most, m.Usage.Unwritten), applied+uint64(len(m.Results))
		})
		w.On(testkit.Match{Node: n.ID(), Message: (*applier.Verified)(nil), Actor: group}, func(testkit.Event) {
			waiting = before.GetCommit() - min(before.GetCommit(), before.GetApplied()+applied)
		})
		w.On(testkit.Match{Message: (*snapshots.Send)(nil)}, func(testkit.Event) {
			// The node is just repeating its checkpoint. That must fail once more, or no entry would wait.
			w.At(w.Now()+2*time.Millisecond, func() { n.Disk().SetModel(healthy) })
		})
		w.Net().ClearFaults()
		w.Await("all replicas agree", time.Minute, testkit.SameIndexes)
		w.Require("changes in memory are bounded", waiting > keys/2 && most < 10<<20, "%d entries waited for the snapshot, and up to %d bytes were in memory", waiting, most)
		extend(0, keys, 3)
		w.Eventually("all replicas go on", time.Minute, testkit.SameIndexes)
	})
}

// The street is only in a patch. After the erasure, the key's patches must begin from its new state.
func TestErasureWipesPatches(t *testing.T) {
	withAddresses(t, func(w wipeWorld) {
		directions := strings.Repeat("straight on, ", 1000)
		w.add("joe", directions)
		w.add("joe", "street of joe")
		w.RunFor(time.Second)
		w.isInLogsOf("joe", 1, 2, 3)
		w.add("joe", "'s friend")
		w.RunFor(time.Second)
		w.isInLogsOf("joe's friend") // no entry has the whole state
		w.erase("joe")
		w.add("joe", directions)
		w.add("joe", "left")
		w.RunFor(wipeWithin)
		w.isInLogsOf("joe")
		w.hasEnded(1)
		got := w.add("joe", "")
		w.Require("erasing: the key begins again", got == directions+"left", "the address ends in %q", strings.TrimPrefix(got, directions))
	})
}

type scrollMachine interface {
	consensus.Machine
	consensus.Digester
	stored.Machine
}

// mismatchingMachine makes the third replica that applies the first patch believe that its state differs.
type mismatchingMachine struct {
	scrollMachine
	patches *int
}

func (m mismatchingMachine) Apply(e consensus.Entry) (proto.Message, error) {
	if entry, _ := e.Command.(*durable.Entry); len(entry.GetPatches()) > 0 {
		if *m.patches++; *m.patches == 3 {
			entry.Patches[0].OldHash++
		}
	}
	return m.scrollMachine.Apply(e)
}

func TestReplicaThatAPatchDoesNotFitIsRebuilt(t *testing.T) {
	kind, patches := scrollKind(50_000), 0
	open := kind.Open
	kind.Open = func(g partition.Group) ringactor.Replica {
		r := open(g)
		newMachine := r.Machine
		r.Machine = func() consensus.Machine { return mismatchingMachine{newMachine().(scrollMachine), &patches} }
		return r
	}
	withStates(t, kind, func(w budgetWorld) {
		patches = 0
		halts, rebuilds := 0, 0
		inside.Of(w.World).OnHalt(func() { halts++ })
		w.On(testkit.Match{Message: (*applier.Verified)(nil)}, func(testkit.Event) { rebuilds++ })
		for want := 1; want <= 4; want++ {
			extendScroll(w.World, kind, 0, want)
			w.RunFor(5 * time.Second)
		}
		w.Require("the replica is rebuilt", halts == 1 && rebuilds == 1, "there were %d halts and %d rebuilds", halts, rebuilds)
		w.Eventually("all replicas agree", time.Minute, testkit.SameIndexes)
	})
}

// The log of 100 patches is tiny beside its snapshot, but a restore would have to compute 100 MB from it.
func TestManyPatchesBeginANewChain(t *testing.T) {
	kind := scrollKind(1_000_000)
	withPoints(t, kind, func(w *pointsWorld) {
		added := 1
		extendScroll(w.World, kind, 0, added)
		w.roll(w.usual, 1, 2, 3)
		snapshotAfter := func(patches int) uint64 {
			for range patches {
				added++
				extendScroll(w.World, kind, 0, added)
			}
			w.goesOn(w.first, w.key)
			r, err := points.Open(context.Background(), w.first, w.first.newest())
			if err != nil {
				t.Fatal(err)
			}
			return r.Chains[1].Snapshot.Index
		}
		first, few, many := snapshotAfter(0), snapshotAfter(10), snapshotAfter(90)
		w.Require("points: a restore takes bounded time", few == first && many > first, "the chain begins at %d, then at %d and %d", first, few, many)
		w.reports()
	})
}
