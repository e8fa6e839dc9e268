//go:build long

package scenarios_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// The invariants of splits that lack room.
const (
	roomFinishes = "room: a split below the budget finishes"
	roomReported = "room: a split that is stuck is reported"
	roomStops    = "room: a stopped split leaves nothing"
)

const smallBlob = 10_000

// TestSplitsAtTheBudget splits a kind that takes most or all of the budget of some node.
func TestSplitsAtTheBudget(t *testing.T) {
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Vary: varyRoom})
}

func varyRoom(r *rand.Rand, s *testkit.Scenario) {
	kind, small, keys := blobKind(1), 1+r.IntN(3), 74+r.IntN(12) // 75 keys take 76 %
	s.For, s.Kinds = time.Millisecond, []ringactor.Kind{kind}
	s.Configure = func(id int, cfg *node.Config) {
		if id == small {
			cfg.Budget.StateMiB = 1
		}
	}
	s.Setup = func(world *testkit.World) {
		w := budgetWorld{world, kind}
		formed(world)
		w.Await("the kind is placed", time.Minute, placed(kind, w.Nodes()...))
		for key := range keys {
			w.expect("a key is written", w.blob(key, smallBlob).err, nil)
		}
		w.splitWhileKeysGrow(keys)
		w.splitWithoutRoom(keys)
		for key := range keys {
			got := w.blob(key, readBlob)
			w.Require("all keys are there", got.sum == smallBlob, "key %d has %d bytes: %v", key, got.sum, got.err)
		}
		w.Eventually("all replicas agree", time.Minute, testkit.SameIndexes)
	}
}

func (w budgetWorld) splitTo(partitions uint32) {
	proposeThrough(w.World, w.Node(1), &metadata.SetKindSplits{Name: w.kind.Name, Id: w.kindID(), MinPartitions: &partitions})
}

func (w budgetWorld) kindID() uint64 { return w.View().Table().Kind(w.kind.Name).GetId() }

func (w budgetWorld) hasPartitions(want int) func(testkit.View) error {
	return func(v testkit.View) error {
		if all := slices.Collect(v.Table().KindPartitionsOf(w.kind.Name)); len(all) != want {
			return fmt.Errorf("the kind has %v", all)
		}
		return testkit.Placed(v)
	}
}

// stuckSplit returns the message of the finding about a split, "" if there is none.
func (w budgetWorld) stuckSplit() string {
	answer, err := w.Node(1).Ask(actors.NameNode, &node.GetDiagnosis{}, time.Minute)
	d, ok := answer.(*client.Diagnosis)
	w.Require("there is a diagnosis", ok, "%v", err)
	for i := 0; ok && i < len(d.Findings); i++ {
		if d.Findings[i].Cause == client.CauseSplitStuck {
			return d.Findings[i].Message
		}
	}
	return ""
}

func (w budgetWorld) awaitStuck(limit time.Duration, why string) {
	until(w.World, roomReported, limit, func() error {
		w.RunFor(time.Second)
		if got := w.stuckSplit(); !strings.Contains(got, why) || why == "" && got != "" {
			return fmt.Errorf("the status says %q, want %q", got, why)
		}
		return nil
	})
}

// splitWhileKeysGrow needs more than the budget for both copies. No request may notice that.
func (w budgetWorld) splitWhileKeysGrow(spare int) {
	w.splitTo(2)
	for end := w.Now() + 5*time.Second; w.Now() < end && w.Failure() == nil; w.RunFor(20 * time.Millisecond) {
		err := errors.Join(w.blob(spare, 100).err, w.blob(spare, deleteBlob).err)
		w.Require(roomFinishes, err == nil, "a request fails: %v", err)
	}
	w.Await(roomFinishes, 10*time.Second, w.hasPartitions(2))
}

// splitWithoutRoom fills the budget, and cancels one split. The next one waits until keys are deleted.
func (w budgetWorld) splitWithoutRoom(first int) {
	last := first
	for ; w.blob(last, smallBlob).err == nil && w.Failure() == nil; last++ {
		w.Require("the budget holds after a split", last < 105, "%d keys fit", last)
		w.RunFor(100 * time.Millisecond) // a follower tells the leader of its budget only after it has applied
	}
	w.splitTo(3)
	w.awaitStuck(15*time.Second, "waits for room: node")

	child := w.View().Table().Kind(w.kind.Name).Group(w.View().Table().KindPartition(w.kind.Name, 2)).Name()
	away := w.Node(3)
	away.Crash(testkit.KeepPageCache) // it never sees the metadata without a child
	proposeThrough(w.World, w.Node(1), &metadata.StopSplits{Name: w.kind.Name, Id: w.kindID()})
	until(w.World, roomStops, 30*time.Second, func() error {
		return w.propose(actors.GroupMeta, &metadata.BeginSplit{Kind: w.kind.Name, Id: w.kindID(), Child: 2, Reason: "again"})
	})
	away.Restart()
	w.Await(roomStops, time.Minute, func(testkit.View) error {
		for _, n := range w.Nodes() {
			if slices.Contains(n.Disk().Groups(), child) {
				return fmt.Errorf("node %d still has %s", n.ID(), child)
			}
		}
		return nil
	})
	if w.View().Table().KindPartition(w.kind.Name, 2).GetFilling() { // it had room while the small node was down
		w.awaitStuck(30*time.Second, "waits for room: node")
	}
	for key := first; key < last; key++ {
		w.expect("a key is deleted", w.blob(key, deleteBlob).err, nil)
	}
	w.Await(roomFinishes, 6*time.Minute, w.hasPartitions(3))
	w.awaitStuck(10*time.Second, "")
}

// A partition that splits several times deletes the moved keys once, at the end. That takes room, so
// a node that has little deletes them after each split.
func TestScenarioCopyOvertakesTheSweep(t *testing.T) {
	const keys = 250
	for name, stateMiB := range map[string]uint64{"with room": 64, "without": 1} {
		t.Run(name, func(t *testing.T) {
			kind, ballast := blobKind(1), blobKind(1)
			ballast.Name = "ballast" // it takes half of the small budget, whatever the estimates during a split say
			s := testkit.Scenario{Kinds: []ringactor.Kind{kind, ballast}, Configure: func(_ int, cfg *node.Config) { cfg.Budget.StateMiB = stateMiB }}
			play(t, s, func(world *testkit.World) {
				w, overtaken := budgetWorld{world, kind}, 0
				formed(world)
				w.Await("the kind is placed", time.Minute, placed(kind, w.Nodes()...))
				w.Await("the ballast is placed", time.Minute, placed(ballast, w.Nodes()...))
				w.expect("the ballast is written", budgetWorld{world, ballast}.blob(0, 530_000).err, nil)
				for key := range keys {
					w.expect("a key is written", w.blob(key, 1000).err, nil)
				}
				w.On(testkit.Match{Message: (*consensus.Propose)(nil)}, func(e testkit.Event) {
					command, _ := consensus.Unpack(e.Message.(*consensus.Propose).GetCommand())
					if entry, _ := command.(*durable.Entry); entry.GetShare().GetSweeps() && entry.GetShare().GetSealedFor() != 0 {
						overtaken++
					}
				})
				w.splitTo(8)
				for key, end := 0, w.Now()+time.Minute; w.hasPartitions(8)(w.View()) != nil || w.records() != keys; key++ { // requests make the sweeps rest
					w.expect("a key is written", w.blob(key%keys, 1000).err, nil)
					if w.Now() > end || w.Failure() != nil {
						w.Fail("each key is stored once", "there are %d records of %d keys", w.records(), keys)
						return
					}
				}
				w.Require("only a node with room postpones the sweep", overtaken > 0 == (stateMiB > 1), "%d parents were sealed before they had swept", overtaken)
				for key := range keys {
					got := w.blob(key, readBlob)
					w.Require("all keys are there", got.sum == 1000, "key %d has %d bytes: %v", key, got.sum, got.err)
				}
			})
		})
	}
}

// records counts the keys in all partitions that answer, with those that a sweep has yet to delete.
func (w budgetWorld) records() (keys uint64) {
	table := w.View().Table()
	for p := range table.KindPartitionsOf(w.kind.Name) {
		group := actors.RaftName(table.Kind(p.Kind).Group(p).Name())
		info, _ := consensus.Reply[*durable.Info](w.Node(1).Ask(group, consensus.NewQuery(&durable.GetInfo{}), time.Second))
		keys += info.GetKeys()
	}
	return keys
}

// A hold keeps a partition from beginning its copy, and ends a copy that has begun.
func TestScenarioSplitThatBackupsHoldUpIsReportedAndCancelled(t *testing.T) {
	withBudgets(t, blobKind(1), nil, func(w budgetWorld) {
		w.expect("a key is written", w.blob(0, smallBlob).err, nil)
		group, cluster, step := w.firstGroup(), w.Node(1).Disk().ClusterID(), durable.HoldBegin
		var hold func()
		hold = func() {
			var command proto.Message = &durable.Hold{Id: 1, ClusterId: cluster, Group: group, Step: step}
			w.Node(1).Request(actors.RaftName(group), consensus.NewPropose(command), time.Second, func(any, error) {})
			if step != durable.HoldEnd {
				w.After(3*time.Second, hold)
			}
		}
		hold()
		w.RunFor(time.Second)
		w.splitTo(2)
		w.RunFor(50 * time.Second)
		w.awaitStuck(time.Second, "")
		w.awaitStuck(90*time.Second, "a backup holds the partition")

		proposeThrough(w.World, w.Node(1), &metadata.StopSplits{Name: w.kind.Name, Id: w.kindID()})
		w.Await(roomStops, 5*time.Second, w.hasPartitions(1))
		w.awaitStuck(2*time.Second, "")
		step = durable.HoldEnd
		got := send(w.World, w.Node(2), w.kind, "0", wrapperspb.Int64(readBlob))
		answered(w.World, got)
		w.Require("the parent has its keys", got.sum == smallBlob, "%+v", got)
	})
}
