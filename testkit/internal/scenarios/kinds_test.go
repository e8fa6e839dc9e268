//go:build long

package scenarios_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// store is a kind of replicated state machines that store keys.
func store(partitions uint32) ringactor.Kind {
	return ringactor.Kind{Name: "store", Type: metadata.KindMachine, Partitions: partitions, ReplicationFactor: 3, Open: func(partition.Group) ringactor.Replica {
		return ringactor.Replica{Machine: metadata.New}
	}}
}

// placed wants each partition of a kind on three of the given nodes, and its group to have these replicas.
func placed(kind ringactor.Kind, nodes ...*testkit.Node) func(testkit.View) error {
	return func(v testkit.View) error {
		count := uint32(0)
		for p := range v.Table().KindPartitionsOf(kind.Name) {
			count++
			strays := slices.DeleteFunc(slices.Clone(p.Replicas), func(r *metadata.KindReplica) bool {
				return slices.ContainsFunc(nodes, func(n *testkit.Node) bool { return r.NodeId == n.NodeID() && r.Replica == n.Replica() })
			})
			if p.SettledVersion != p.Version || len(p.Replicas) != 3 || len(strays) > 0 {
				return fmt.Errorf("%v", p)
			}
		}
		if count != kind.Partitions {
			return fmt.Errorf("%d partitions, want %d", count, kind.Partitions)
		}
		return nil
	}
}

// askPartition sends a request to each wanted replica of a partition until one answers.
func askPartition(w *testkit.World, kind string, index uint32, request any) (answer any) {
	until(w, fmt.Sprintf("partition %d answers", index), 20*time.Second, func() error {
		table := w.View().Table()
		group := table.Kind(kind).Group(table.KindPartition(kind, index))
		var err error
		for _, r := range table.KindPartition(kind, index).GetReplicas() {
			answer, err = w.Node(int(r.NodeId)).Ask(actors.RaftName(group.Name()), request, time.Second) //nolint:gosec // small
			failure, refused := answer.(*consensus.Failed)
			if err == nil && !refused {
				return nil
			}
			if refused {
				err = failure.AsError()
			}
		}
		return fmt.Errorf("%w from the last replica", err)
	})
	return answer
}

// The partitions of a kind keep their state while their replicas leave nodes that drain, stay away or have lost their disk.
func TestScenarioReplicasOfKindsMove(t *testing.T) {
	kind := store(6)
	play(t, testkit.Scenario{Nodes: 5, Kinds: []ringactor.Kind{kind}, Configure: func(_ int, cfg *node.Config) {
		cfg.Partitioning.FailoverGrace, cfg.Partitioning.ReplacementDelay = time.Second, 10*time.Second
	}}, func(w *testkit.World) {
		formed(w)
		w.Await("all groups are created", 30*time.Second, placed(kind, w.Nodes()...))
		for p := range kind.Partitions {
			askPartition(w, kind.Name, p, consensus.NewPropose(&metadata.SetConfig{Key: "written", Value: []byte{byte(p)}}))
		}
		intact := func() {
			for p := range kind.Partitions {
				answer := askPartition(w, kind.Name, p, consensus.NewQuery(&metadata.GetConfig{Key: "written"}))
				entry, err := consensus.Reply[*metadata.ConfigEntry](answer, nil)
				w.Require("the state is kept", err == nil && slices.Equal(entry.GetValue(), []byte{byte(p)}), "partition %d: %v, %v", p, entry, err)
			}
		}
		lost := w.Node(4)
		lost.Crash(testkit.LoseUnsynced)
		intact()
		w.Await("the replicas of a lost node are replaced", 2*time.Minute, placed(kind, w.NodesWithout(lost)...))
		intact()

		lost.Wipe()
		lost.Restart()
		w.Await("the node gets replicas again", 2*time.Minute, func(v testkit.View) error {
			for p := range v.Table().KindPartitionsOf(kind.Name) {
				if slices.ContainsFunc(p.Replicas, func(r *metadata.KindReplica) bool { return r.Replica == lost.Replica() }) {
					return nil
				}
			}
			return fmt.Errorf("node %d has none", lost.ID())
		})

		drained := w.Node(2)
		until(w, "a node is to drain", 20*time.Second, func() error {
			n := w.View().Table().Node(drained.NodeID())
			command := &metadata.UpdateNode{NodeId: n.GetNodeId(), Generation: n.GetGeneration(), Drain: proto.Bool(true)}
			_, err := consensus.Reply[*consensus.Proposed](w.Node(1).Ask(metaActor, consensus.NewPropose(command), time.Second))
			return err
		})
		w.Await("the draining node is emptied", 2*time.Minute, placed(kind, w.NodesWithout(drained)...))
		intact()
	})
}
