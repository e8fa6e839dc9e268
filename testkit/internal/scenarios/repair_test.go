//go:build long

package scenarios_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func repairThrough(n *testkit.Node, lost ...uint64) node.Repaired {
	answer, err := n.Ask(actors.NameNode, &node.Repair{Lost: lost}, time.Minute)
	if result, ok := answer.(*node.Repaired); ok {
		return *result
	}
	return node.Repaired{Err: err}
}

func proposeThrough(w *testkit.World, n *testkit.Node, command proto.Message) {
	until(w, "the metadata accepts a command", 20*time.Second, func() error {
		_, err := consensus.Reply[*consensus.Proposed](n.Ask(metaActor, consensus.NewPropose(command), time.Second))
		return err
	})
}

func setFactor(w *testkit.World, kind ringactor.Kind, factor uint32) {
	proposeThrough(w, w.Node(1), &metadata.UpdateKind{Name: kind.Name, Id: w.View().Table().Kind(kind.Name).GetId(), ReplicationFactor: factor})
	w.Await("the partitions have the new number of replicas", time.Minute, testkit.Placed)
}

// Two of three replicas are given up, and return after the repair without a link to the others.
// They are a majority of the old group, and must not acknowledge anything.
func TestScenarioRepairFencesTheLostReplicas(t *testing.T) {
	kind := adder(plus)
	play(t, testkit.Scenario{Nodes: 5, Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		move(w, kind, 3, 4, 5)
		const writes = 130 // a snapshot and entries after it
		for i := range int64(writes) {
			addTo(w, w.Node(1), kind, "a", 1, i+1)
		}
		w.PutEventually(0, w.Node(1), "after the move", "yes", 5*time.Second)
		w.RunFor(time.Second)
		old := w.View().Table().Kind(kind.Name).Group(w.View().Table().KindPartition(kind.Name, 0)).Name()
		result := repairThrough(w.Node(1), 4, 5)
		w.Require("nodes that run are not lost", result == node.Repaired{}, "%+v", result)

		lost := w.Nodes()[3:]
		for _, n := range lost {
			n.Crash(testkit.KeepPageCache)
		}
		w.PutEventually(0, w.Node(1), "after the loss", "yes", 10*time.Second)
		result = repairThrough(w.Node(1), 5)
		w.Require("a silent node must be named", result.Repaired == 0 && strings.Contains(fmt.Sprint(result.Err), "no answer from node 4,"), "%+v", result)
		result = repairThrough(w.Node(1), 4, 5)
		w.Require("the partition is repaired", result == node.Repaired{Repaired: 1}, "%+v", result)
		w.RunFor(time.Second)
		addTo(w, w.Node(1), kind, "a", 1, writes+1)
		w.Await("it has three replicas again", time.Minute, placed(kind, w.NodesWithout(lost...)...))

		for _, n := range lost {
			for _, other := range w.NodesWithout(lost...) {
				w.Net().CutFor(n.ID(), other.ID(), 20*time.Second)
				w.Net().CutFor(other.ID(), n.ID(), 20*time.Second)
			}
			n.Restart()
		}
		w.RunFor(5 * time.Second)
		r := send(w, lost[0], kind, "a", wrapperspb.Int64(1000))
		w.RunFor(30 * time.Second)
		w.Require("the old group acknowledges nothing", r.done && r.err != nil, "%+v", r)
		addTo(w, lost[0], kind, "a", 1, writes+2)
		for _, n := range w.Nodes()[2:] {
			_, runs := n.System().ProcessRegistry.GetLocal(actors.RaftName(old))
			w.Require("the old replica is set aside", !runs && n.Disk().State(old).LastIndex > writes, "node %d: runs %v, %+v", n.ID(), runs, n.Disk().State(old))
		}
	})
}

// Of two survivors, one has missed a write.
func TestScenarioRepairUsesTheBestSurvivor(t *testing.T) {
	kind := adder(plus)
	play(t, testkit.Scenario{Nodes: 5, Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		setFactor(w, kind, 4)
		move(w, kind, 2, 3, 4, 5)
		addTo(w, w.Node(1), kind, "a", 1, 1)
		w.Node(2).Crash(testkit.KeepPageCache)
		addTo(w, w.Node(1), kind, "a", 1, 2)
		w.Node(3).Crash(testkit.LoseUnsynced) // it forgets that the write is committed
		w.Node(4).Wipe()
		w.Node(5).Wipe()
		for _, n := range w.Nodes()[1:] {
			n.Restart()
		}
		until(w, "the partition is repaired", time.Minute, func() error { return repairThrough(w.Node(2)).Err })
		w.Await("it has four replicas again", time.Minute, testkit.Placed)
		addTo(w, w.Node(1), kind, "a", 1, 3)
	})
}

// Each step adds or removes several replicas of each partition.
// At the end one node serves alone.
func TestScenarioReplicationFactorChanges(t *testing.T) {
	kind := adder(plus)
	kind.Partitions, kind.ReplicationFactor = 12, 1
	play(t, testkit.Scenario{Nodes: 5, Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		formed(w)
		sum := int64(0)
		addToAll := func() {
			sum++
			for key := range 40 {
				addTo(w, w.Node(1), kind, fmt.Sprint(key), 1, sum)
			}
		}
		for _, factor := range []uint32{3, 5, 3, 1} {
			addToAll()
			setFactor(w, kind, factor)
		}
		for _, n := range w.Nodes()[1:] {
			generation := w.View().Table().Node(n.NodeID()).GetGeneration()
			proposeThrough(w, w.Node(1), &metadata.UpdateNode{NodeId: n.NodeID(), Generation: generation, Drain: proto.Bool(true)})
		}
		until(w, "node 1 has everything", 2*time.Minute, func() error {
			partitions, voters := slices.Collect(w.View().Table().KindPartitions()), w.Node(1).Status().GetVoters()
			if len(voters) != 1 || slices.ContainsFunc(partitions, func(p *metadata.KindPartition) bool { return p.Replicas[0].NodeId != 1 }) {
				return fmt.Errorf("voters %v, partitions %v", voters, partitions)
			}
			return testkit.Placed(w.View())
		})
		for _, n := range w.Nodes()[1:] {
			n.Crash(testkit.KeepPageCache)
		}
		w.Node(1).Restart()
		w.PutEventually(0, w.Node(1), "alone", "yes", 10*time.Second)
		addToAll()
	})
}

// The only replica of a partition is to move to a node that has just failed.
func TestScenarioMoveToAFailedNodeIsTakenBack(t *testing.T) {
	kind := adder(plus)
	kind.ReplicationFactor = 1
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		formed(w)
		addTo(w, w.Node(2), kind, "a", 1, 1)
		move(w, kind, 2)
		w.Node(3).Crash(testkit.KeepPageCache)
		want(w, kind, 3)
		w.Await("the partition settles", 30*time.Second, testkit.Placed)
		addTo(w, w.Node(1), kind, "a", 1, 2)
	})
}

// A replica is to move between two nodes that have both just failed. An operator drains its target, and
// doesn't wait for the five minutes after which the replica would be replaced anyway.
func TestScenarioDrainEndsAMoveToAFailedNode(t *testing.T) {
	kind := adder(plus)
	play(t, testkit.Scenario{Nodes: 5, Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		formed(w)
		addTo(w, w.Node(1), kind, "a", 1, 1)
		move(w, kind, 1, 2, 3)
		w.Node(3).Crash(testkit.KeepPageCache)
		w.Node(4).Crash(testkit.KeepPageCache)
		want(w, kind, 1, 2, 4)
		until(w, "the node is to drain", 20*time.Second, func() error {
			command := &metadata.UpdateNode{NodeId: 4, Generation: w.View().Table().Node(4).GetGeneration(), Drain: new(true)}
			_, err := consensus.Reply[*consensus.Proposed](w.Node(1).Ask(metaActor, consensus.NewPropose(command), time.Second))
			return err
		})
		w.Await("the partition settles", time.Minute, placed(kind, w.Node(1), w.Node(2), w.Node(5)))
		addTo(w, w.Node(1), kind, "a", 1, 2)
	})
}
