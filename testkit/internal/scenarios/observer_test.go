//go:build long

package scenarios_test

import (
	"flag"
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// joinThree makes the first three nodes found the cluster, and all others join it.
func joinThree(_ int, cfg *node.Config) { cfg.Peers = cfg.Peers[:3] }

// roleOf returns the role of a node in the metadata group.
func roleOf(n *testkit.Node) consensus.Role {
	status, _ := consensus.Reply[*consensus.Status](n.Ask(metaActor, &consensus.GetStatus{}, time.Second))
	return status.GetRole()
}

// awaitRole waits until a node has a role in the metadata group.
func awaitRole(w *testkit.World, n *testkit.Node, role consensus.Role) {
	until(w, fmt.Sprintf("node %d has the role %v", n.ID(), role), time.Minute, func() error {
		if got := roleOf(n); got != role {
			return fmt.Errorf("it has the role %v", got)
		}
		return nil
	})
}

// Nodes without a replica of the metadata run replicas of kinds, reach all keys, and read and write the metadata. They do so again after a restart and with an empty disk.
func TestScenarioNodesWithoutMetadata(t *testing.T) {
	kind := adder(plus)
	limits := node.Limits{MetadataReplicas: 3}
	play(t, testkit.Scenario{Nodes: 6, Kinds: []ringactor.Kind{kind}, Configure: joinThree, Limits: limits}, func(w *testkit.World) {
		formed(w)
		var observers []*testkit.Node
		for _, n := range w.Nodes()[3:] {
			awaitRole(w, n, consensus.RoleObserver)
			observers = append(observers, n)
		}
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		move(w, kind, 4, 5, 6)
		sum := int64(0)
		addAll := func() {
			for _, n := range w.Nodes() {
				sum++
				addTo(w, n, kind, "a", 1, sum)
			}
		}
		addAll()
		for i, n := range observers {
			w.PutEventually(1, n, "written by", fmt.Sprint(i), 5*time.Second)
		}
		observers[0].Restart()
		awaitRole(w, observers[0], consensus.RoleObserver)
		addAll()
		observers[1].Wipe()
		observers[1].Restart()
		awaitRole(w, observers[1], consensus.RoleObserver)
		w.Await("the replica on the lost disk is replaced", time.Minute, testkit.Placed)
		addAll()
	})
}

// A node without a replica of the metadata gets one when another node has left for good. That one follows the metadata when it comes back.
func TestScenarioObserverGetsAReplica(t *testing.T) {
	limits := node.Limits{MetadataReplicas: 4}
	configure := func(id int, cfg *node.Config) {
		joinThree(id, cfg)
		cfg.Raft.DeadVoterGrace = 2 * time.Second
	}
	play(t, testkit.Scenario{Nodes: 5, Configure: configure, Limits: limits}, func(w *testkit.World) {
		formed(w)
		var learner, observer *testkit.Node
		until(w, "one joins with a replica, the other one without", time.Minute, func() error {
			learner, observer = w.Node(4), w.Node(5)
			if roleOf(learner) == consensus.RoleObserver {
				learner, observer = observer, learner
			}
			if a, b := roleOf(learner), roleOf(observer); a != consensus.RoleLearner || b != consensus.RoleObserver {
				return fmt.Errorf("their roles are %v and %v", a, b)
			}
			return nil
		})
		learner.Crash(testkit.KeepPageCache)
		awaitRole(w, observer, consensus.RoleLearner)
		learner.Restart()
		awaitRole(w, learner, consensus.RoleObserver)
		w.PutEventually(1, learner, "back", "yes", 5*time.Second)
	})
}

// manyNodes is the size of the cluster in TestScenarioManyNodes. 300 nodes take a minute of processor time.
var manyNodes = flag.Int("scenario.nodes", 65, "nodes of the cluster in TestScenarioManyNodes")

// A cluster may have more nodes than replicas of the metadata. All start at once, also if one of the first three is late, and all of them reach the keys of kinds.
func TestScenarioManyNodes(t *testing.T) {
	kind := adder(plus)
	s := testkit.Scenario{Nodes: *manyNodes, Kinds: []ringactor.Kind{kind}, Configure: joinThree, For: time.Millisecond, Setup: func(w *testkit.World) {
		late, connections := w.Node(3), 0
		late.Crash(testkit.LoseUnsynced)
		w.On(testkit.Match{Actor: actors.NameRouter, Message: &actors.PeerUp{}}, func(testkit.Event) { connections++ })
		w.RunFor(2 * time.Second)
		w.Require("nodes that wait connect to the first three only", connections <= 2*2**manyNodes, "%d nodes have %d connections", *manyNodes, connections)
		late.Restart()
		w.AwaitLeader(10 * time.Second)
		var observers []*testkit.Node
		until(w, "all nodes join", 5*time.Minute, func() error {
			observers = nil
			for _, n := range w.Nodes() {
				switch roleOf(n) {
				case consensus.RoleObserver:
					observers = append(observers, n)
				case consensus.RoleUnspecified:
					return fmt.Errorf("node %d has not joined", n.ID())
				}
			}
			return nil
		})
		w.Require("64 nodes have a replica of the metadata", len(observers) == max(*manyNodes-64, 0), "%d of %d nodes have none", len(observers), *manyNodes)
		for i, n := range append(observers, w.Node(1)) {
			addTo(w, n, kind, "a", 1, int64(i)+1)
		}
	}}
	if err := testkit.Find(s, 1); err != nil {
		t.Fatal(err)
	}
}

// Observers and replicas agree on every command, and on the state at the end, while nodes crash, pause and are cut off.
func TestObserversFollowUnderFaults(t *testing.T) {
	testkit.Run(t, testkit.Scenario{
		Nodes: 6, For: 20 * time.Second, Limits: node.Limits{MetadataReplicas: 3},
		Chaos: testkit.Plan{Crash: 4 * time.Second, Pause: 6 * time.Second, Partition: 8 * time.Second, Cut: 5 * time.Second, Wipe: 20 * time.Second, Transfer: 10 * time.Second},
		Configure: func(_ int, cfg *node.Config) {
			cfg.Peers = cfg.Peers[:3]
			cfg.Raft.SnapshotThreshold = 20
		},
		Workload: testkit.Workload{Clients: 6, Keys: 5, Rate: 20, Sessions: 2, Topics: 1},
		Setup: func(w *testkit.World) {
			w.Eventually("all replicas agree", 30*time.Second, testkit.SameIndexes)
			w.Eventually("all members see each other", 60*time.Second, testkit.AllSeeEachOther)
		},
	})
}

// Three nodes have a replica of the metadata. The fourth one has none, and reads and writes it all the same.
func Example_observer() {
	err := testkit.Find(testkit.Scenario{
		Nodes: 4, For: time.Second, Limits: node.Limits{MetadataReplicas: 3},
		Configure: joinThree,
		Setup: func(w *testkit.World) {
			w.AwaitLeader(10 * time.Second)
			w.PutEventually(1, w.Node(4), "greeting", "hello", 10*time.Second)
			fmt.Println(w.Node(4).Status().GetRole())
		},
	}, 1)
	fmt.Println(err)
	// Output:
	// ROLE_OBSERVER
	// <nil>
}
