//go:build long

package scenarios_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// startAhead lets a node run once with its clock two hours ahead, and corrects the clock.
func startAhead(w *testkit.World, n *testkit.Node, meanwhile func()) {
	n.Crash(testkit.KeepPageCache)
	n.JumpClock(2 * time.Hour)
	n.Restart()
	awaitRegistered(w, n)
	meanwhile()
	n.JumpClock(-2 * time.Hour)
}

func awaitRegistered(w *testkit.World, n *testkit.Node) {
	w.Await("the node is registered", time.Minute, func(v testkit.View) error {
		if r := v.Table().Node(n.NodeID()); r.GetReplica() != n.Replica() || r.GetGeneration() != n.Disk().Generation() {
			return fmt.Errorf("it has generation %d, and the metadata has %v", n.Disk().Generation(), r)
		}
		return nil
	})
}

// The partition remembers the session of the old process, and the metadata its generation.
func TestScenarioNewDiskAfterAClockThatWasAhead(t *testing.T) {
	kind := adder(plus)
	for _, role := range []consensus.Role{consensus.RoleLearner, consensus.RoleObserver} {
		t.Run(role.String(), func(t *testing.T) {
			s := testkit.Scenario{Nodes: 4, Kinds: []ringactor.Kind{kind}, Configure: joinThree}
			if role == consensus.RoleObserver {
				s.Limits = node.Limits{MetadataReplicas: 3}
			}
			play(t, s, func(w *testkit.World) {
				formed(w)
				n := w.Node(4)
				awaitRole(w, n, role)
				startAhead(w, n, func() { addTo(w, n, kind, "a", 1, 1) })
				n.Wipe()
				for sum := range int64(2) { // the raised generation is durable
					n.Restart()
					awaitRegistered(w, n)
					addTo(w, n, kind, "a", 1, sum+2)
					n.Crash(testkit.LoseUnsynced)
				}
			})
		})
	}
}

// The backup has the generation of the node, and the session of its router.
func TestScenarioRestoreAfterAClockThatWasAhead(t *testing.T) {
	s := testkit.Scenario{For: 10 * time.Second, Workload: testkit.Workload{Sums: 3, Rate: 10, Backups: 3 * time.Second, Restore: true}}
	s.Setup = func(w *testkit.World) {
		formed(w)
		for _, n := range w.Nodes() {
			startAhead(w, n, func() {})
		}
	}
	if err := testkit.Find(s, 1); err != nil {
		t.Fatal(err)
	}
}
