//go:build long

package scenarios_test

import (
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/testkit"
)

// A node that was cut off for so long that everybody calls it dead, and it everybody else, is back soon after the network is: Raft goes on
// sending to its members, and a node that reaches one peer again tries the others.
func TestScenarioReturnAfterALongCut(t *testing.T) {
	play(t, testkit.Scenario{}, func(w *testkit.World) {
		formed(w)
		for range 4 {
			together(w, 10*time.Second)
			leader := w.AwaitLeader(10 * time.Second)
			others := w.NodesWithout(leader)
			w.Net().Isolate(leader.ID())
			w.RunFor(25 * time.Second)
			next := w.AwaitLeader(10*time.Second, others[0].ID(), others[1].ID())
			w.PutEventually(1, next, "while it is away", "1", 5*time.Second)
			w.Net().ClearFaults()
			w.Await("it follows soon after the network is back", 3*time.Second, testkit.SameIndexes)
		}
	})
}

// Who watches an actor of a node that is killed learns it with the membership's verdict, and not when the connection's idle time is over.
func TestScenarioWatcherOfAKilledNode(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 5}, func(w *testkit.World) {
		formed(w)
		together(w, 10*time.Second)
		watcher, target := w.ProbeOn(w.Node(1), "watcher"), w.ProbeOn(w.Node(2), "target")
		watcher.Watch(actor.NewPID(w.Node(2).Address(), target.PID().GetId()))
		w.RunFor(time.Second)
		dead := false
		w.On(testkit.Match{Kind: "declared dead"}, func(e testkit.Event) { dead = dead || e.Node == 2 && e.From == 1 })
		w.Node(2).Crash(testkit.KeepPageCache)
		w.Require("node 1 calls node 2 dead", w.RunUntil(func() bool { return dead }, 20*time.Second), "not within 20 s")
		testkit.ExpectMsg[*actor.Terminated](watcher, 10*time.Millisecond)
		w.Node(2).Restart()
	})
}
