//go:build long

package scenarios_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const placedKeys = 48

// whereabouts follows the actors of 48 keys and of a singleton, which get a message every 200 ms.
type whereabouts struct {
	w       *testkit.World
	rooms   ringactor.Kind
	visited map[string][]int // the nodes on which a key's actors have started; the singleton has the key ""
}

func (s *whereabouts) receive(ctx actor.Context) {
	if _, ok := ctx.Message().(*actor.Started); !ok {
		return
	}
	id, nodes := ringactor.IdentityOf(ctx), s.w.Nodes()
	here := nodes[slices.IndexFunc(nodes, func(n *testkit.Node) bool { return n.System() == ctx.ActorSystem() })].ID()
	s.visited[id.Key] = append(s.visited[id.Key], here)
}

func (s *whereabouts) touchAll() {
	s.w.After(200*time.Millisecond, s.touchAll)
	for _, n := range s.w.Nodes() {
		if n.Up() {
			for key := range placedKeys {
				n.System().Root.Send(s.rooms.PID(fmt.Sprint("room-", key)), wrapperspb.Bool(true))
			}
			return
		}
	}
}

// forgetMoves keeps only where each actor is now.
func (s *whereabouts) forgetMoves() {
	for key, nodes := range s.visited {
		s.visited[key] = nodes[len(nodes)-1:]
	}
}

func (s *whereabouts) requireEven(when string) {
	counts := make([]int, len(s.w.Nodes()))
	for index := range s.rooms.Partitions {
		if leader := leaderOf(s.w, s.rooms.Name, index); leader != nil {
			counts[leader.ID()-1]++
		}
	}
	s.w.Require("ordinary: the spread is even", slices.Max(counts)-slices.Min(counts) <= 1, "%s: %v", when, counts)
}

func playWhereabouts(t *testing.T, nodes int, script func(*testkit.World, *whereabouts)) {
	t.Helper()
	s := &whereabouts{}
	props := actor.PropsFromFunc(s.receive)
	rooms, singleton := ringactor.Actors("room", props), ringactor.Singleton("planner", props)
	scenario := testkit.Scenario{Nodes: nodes, Kinds: []ringactor.Kind{rooms, singleton}}
	scenario.Configure = func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" }
	play(t, scenario, func(w *testkit.World) {
		*s = whereabouts{w: w, rooms: rooms, visited: map[string][]int{}}
		s.touchAll()
		w.RunFor(45 * time.Second)
		w.Require("all actors run", len(s.visited) == placedKeys+1, "%d do", len(s.visited))
		script(w, s)
	})
}

// Nodes 4 and 5 join the cluster that the first three have formed, so they may come too late for the first placement.
func TestScenarioActorsOfANewClusterDontMove(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			playWhereabouts(t, nodes, func(w *testkit.World, s *whereabouts) {
				for key, visited := range s.visited {
					stays := len(visited) == 1 || len(visited) == 2 && visited[0] <= 3 && visited[1] > 3
					w.Require("ordinary: no actor moves without a reason", stays, "%q was on %v", key, visited)
				}
				s.requireEven("after the start")
			})
		})
	}
}

func TestScenarioJoinMovesActorsOnlyToTheNewNode(t *testing.T) {
	playWhereabouts(t, 3, func(w *testkit.World, s *whereabouts) {
		for range 2 {
			s.forgetMoves()
			joined := w.AddNode()
			joined.Restart()
			w.RunFor(45 * time.Second)
			for key, visited := range s.visited {
				isDirect := len(visited) == 1 || len(visited) == 2 && visited[1] == joined.ID()
				w.Require("ordinary: a join moves actors only to the new node", isDirect, "%q was on %v", key, visited)
			}
			s.requireEven("after a join")
		}
	})
}

func TestScenarioRollingRestartMovesActorsTwiceAtMost(t *testing.T) {
	for _, pause := range []time.Duration{3 * time.Second, 15 * time.Second} {
		t.Run(pause.String(), func(t *testing.T) {
			playWhereabouts(t, 3, func(w *testkit.World, s *whereabouts) {
				s.forgetMoves()
				for i, n := range w.Nodes() {
					w.RunFor(pause * time.Duration(min(i, 1)))
					n.Leave(20 * time.Second)
					w.RunUntil(func() bool { return !n.Up() }, 20*time.Second)
					n.Restart()
				}
				w.RunFor(10 * time.Second)
				s.requireEven("ten seconds after the last restart")
				w.RunFor(30 * time.Second)
				for key, visited := range s.visited {
					w.Require("ordinary: a rolling restart moves a key twice at most", len(visited) <= 3 || key == "",
						"%q was on %v", key, visited)
				}
			})
		})
	}
}

func TestScenarioSingletonStaysAfterAFailover(t *testing.T) {
	playWhereabouts(t, 3, func(w *testkit.World, s *whereabouts) {
		s.forgetMoves()
		first := w.Node(s.visited[""][0])
		first.Crash(testkit.KeepPageCache)
		w.RunFor(5 * time.Second)
		first.Restart()
		w.RunFor(time.Minute)
		w.Require("ordinary: no actor moves without a reason", len(s.visited[""]) == 2, "it was on %v", s.visited[""])
	})
}
