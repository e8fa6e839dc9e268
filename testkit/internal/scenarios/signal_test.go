//go:build long

package scenarios_test

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/remote"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// Where the machine of a node that was killed tells its peers so, they all begin to probe it at once rather than when it is its turn:
// within a period and a half each of them has missed a ping of its own. With nine members the turns of all would take up to nine.
func TestScenarioResetConnectionsAreProbedAtOnce(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 9}, func(w *testkit.World) {
		formed(w)
		together(w, 10*time.Second)
		w.RunFor(5 * time.Second)
		dead := w.Node(9)
		nobodyElseDies(w, dead)
		dead.Crash(testkit.KeepPageCache)
		dead.ResetConns()
		w.Await("somebody suspects it", 1500*time.Millisecond, func(v testkit.View) error {
			return seenAs(dead, membership.StateSuspect)(v)
		})
		dead.Restart()
		together(w, 10*time.Second)
	})
}

// Members that have nothing to say to each other hold no connection but those of probes: the mesh that forms with a cluster goes, but for
// the leader's.
func TestScenarioIdleMembersPart(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 9}, func(w *testkit.World) {
		formed(w)
		together(w, 20*time.Second)
		connected := func(n *testkit.Node) (count int) {
			answer, err := n.Ask(actors.NameRemote, &remote.GetStatus{}, time.Second)
			status, ok := answer.(*remote.Status)
			w.Require("the remote says how it is", ok, "%v", err)
			if !ok {
				return 0
			}
			for _, p := range status.Peers {
				if p.State == remote.PeerConnected {
					count++
				}
			}
			return count
		}
		w.RunFor(time.Minute)
		sum := 0
		for _, n := range w.Nodes() {
			sum += connected(n)
		}
		// The leader and each of its followers; now and then two synchronise.
		w.Require("the mesh is gone", sum <= 3*9, "%d of %d connections stand", sum, 9*8)
	})
}
