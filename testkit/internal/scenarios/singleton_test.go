//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// singletonRun is one call of a singleton's function.
type singletonRun struct {
	node         *testkit.Node
	token        uint64
	began, ended time.Duration
}

// singletonRuns records them, and requires that their tokens rise.
type singletonRuns struct {
	world *testkit.World
	kind  ringactor.Kind
	all   []*singletonRun
	fail  int // so many further calls fail at once
}

func (s *singletonRuns) run(ctx context.Context, n ringactor.Node, token uint64) error {
	w := s.world
	run := &singletonRun{token: token, began: w.Now()}
	for _, candidate := range w.Nodes() {
		if candidate.Up() && candidate.System() == n.System() {
			run.node = candidate
		}
	}
	if len(s.all) > 0 {
		last := s.all[len(s.all)-1]
		w.Require("singleton: tokens rise", token > last.token, "%d after %d", token, last.token)
	}
	s.all = append(s.all, run)
	defer func() { run.ended = w.Now() }()
	if s.fail > 0 {
		s.fail--
		return errors.New("as asked")
	}
	<-ctx.Done()
	return nil
}

// next calls disturb, and waits for the next call of the function.
func (s *singletonRuns) next(limit time.Duration, disturb func()) *singletonRun {
	before := len(s.all)
	disturb()
	s.world.Await("singleton: it runs", limit, func(testkit.View) error {
		if len(s.all) == before {
			return fmt.Errorf("there is no run after %d", before)
		}
		return nil
	})
	if len(s.all) == before {
		return &singletonRun{node: s.world.Node(1)}
	}
	return s.all[before]
}

// playSingleton runs a script once the singleton's group is quiesced, with the default timeouts.
func playSingleton(t *testing.T, nodes int, script func(w *testkit.World, s *singletonRuns, first *singletonRun)) {
	t.Helper()
	s := &singletonRuns{}
	s.kind = ringactor.SingletonFunc("only", s.run)
	defaults := func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" }
	play(t, testkit.Scenario{Nodes: nodes, Kinds: []ringactor.Kind{s.kind}, Configure: defaults}, func(w *testkit.World) {
		*s = singletonRuns{world: w, kind: s.kind}
		s.next(30*time.Second, func() {})
		w.Await("the kind is placed", 30*time.Second, placed(s.kind, w.Nodes()...))
		w.RunFor(3 * time.Second)
		script(w, s, s.all[len(s.all)-1])
	})
}

func TestScenarioSingletonIsHandedOver(t *testing.T) {
	playSingleton(t, 3, func(w *testkit.World, s *singletonRuns, first *singletonRun) {
		second := s.next(time.Second, func() { first.node.Leave(20 * time.Second) })
		w.Require("a node that stops ends it before the next begins", first.ended != 0 && first.ended <= second.began, "%+v, %+v", first, second)
		w.RunFor(5 * time.Second)
		first.node.Restart()
		w.RunFor(5 * time.Second)
		third := s.next(5*time.Second, func() {
			generation := w.View().Table().Node(second.node.NodeID()).GetGeneration()
			proposeThrough(w, second.node, &metadata.UpdateNode{NodeId: second.node.NodeID(), Generation: generation, Drain: new(true)})
		})
		w.RunFor(100 * time.Millisecond)
		w.Require("a node that drains gives it up", third.node != second.node && second.ended != 0, "%+v, %+v", second, third)
	})
}

// The node leads the metadata, too, and no request makes another one notice its end.
func TestScenarioSingletonAfterAKill(t *testing.T) {
	playSingleton(t, 3, func(w *testkit.World, s *singletonRuns, first *singletonRun) {
		lead(w, first.node)
		w.RunFor(3*time.Second + time.Duration(w.Rand("kill").IntN(1000))*time.Millisecond)
		s.next(time.Second, func() { first.node.Crash(testkit.KeepPageCache) })
	})
}

func TestScenarioSingletonIsCutOff(t *testing.T) {
	playSingleton(t, 3, func(w *testkit.World, s *singletonRuns, first *singletonRun) {
		w.Require("the group is quiesced", status(first.node, s.kind, w).GetQuiesced(), "it isn't")
		cut := w.Now()
		second := s.next(4*time.Second, func() { w.Net().Isolate(first.node.ID()) })
		w.RunFor(cut + 5*time.Second - w.Now())
		w.Require("singleton: a cut-off one ends", first.ended != 0, "it still runs")
		w.Net().ClearFaults()
		w.RunFor(5 * time.Second)
		s.next(8*time.Second, func() { second.node.Pause(8 * time.Second) })
		w.Await("singleton: a paused one ends", 9*time.Second, func(testkit.View) error {
			if second.ended == 0 {
				return errors.New("it still runs")
			}
			return nil
		})
	})
}

// The partition's next leader doesn't reach that of the metadata.
func TestScenarioSingletonGetsItsTokenThroughAnotherNode(t *testing.T) {
	playSingleton(t, 5, func(w *testkit.World, s *singletonRuns, _ *singletonRun) {
		move(w, s.kind, 1, 2, 3)
		lead(w, w.Node(5))
		w.RunFor(time.Second)
		current := s.all[len(s.all)-1]
		s.fail = 1
		s.next(2*time.Second, func() { current.node.Leave(20 * time.Second) })
		failed := s.all[len(s.all)-1]
		again := s.next(10*time.Second, func() {
			w.Net().Cut(failed.node.ID(), 5)
			w.Net().Cut(5, failed.node.ID())
		})
		w.Require("one that has failed runs again after a pause", again.node == failed.node && again.began-failed.ended >= time.Second, "%+v, %+v", failed, again)
		w.Net().ClearFaults()
	})
}

// Both make a group whose terms begin again, and the clocks are wrong.
func TestScenarioSingletonTokensRiseAfterRepairAndDeletion(t *testing.T) {
	playSingleton(t, 5, func(w *testkit.World, s *singletonRuns, _ *singletonRun) {
		for _, n := range w.Nodes() {
			n.JumpClock(-time.Hour)
		}
		last := s.all[len(s.all)-1]
		s.next(20*time.Second, func() {
			proposeThrough(w, w.Node(1), &metadata.DeleteKind{Name: s.kind.Name, Id: w.View().Table().Kind(s.kind.Name).GetId()})
		})
		w.Await("the kind is placed again", 30*time.Second, placed(s.kind, w.Nodes()...))
		w.Require("that of the deleted kind has ended", last.ended != 0, "it still runs")
		move(w, s.kind, 3, 4, 5)
		w.RunFor(time.Second)
		w.Node(4).Wipe()
		w.Node(5).Wipe()
		w.RunFor(10 * time.Second)
		s.next(20*time.Second, func() {
			until(w, "the partition is repaired", time.Minute, func() error { return repairThrough(w.Node(1), 4, 5).Err })
		})
	})
}

func TestScenarioSingletonTokensRiseAfterARestore(t *testing.T) {
	s := &singletonRuns{}
	s.kind = ringactor.SingletonFunc("only", s.run)
	testkit.Run(t, testkit.Scenario{
		Kinds: []ringactor.Kind{s.kind}, For: 20 * time.Second, Workload: testkit.Workload{Backups: 3 * time.Second, Restore: true},
		Setup: func(w *testkit.World) {
			*s = singletonRuns{world: w, kind: s.kind, fail: 4} // each takes a token
			w.On(testkit.Match{Kind: "restore"}, func(testkit.Event) {
				before := len(s.all)
				w.After(20*time.Second, func() { w.Require("it runs after the restore", len(s.all) > before, "it doesn't") })
			})
		},
	})
}

func TestScenarioSingletonActor(t *testing.T) {
	var starts int
	kind := ringactor.Singleton("only", actor.PropsFromFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *actor.Started:
			starts++
		case *wrapperspb.StringValue:
			ctx.Stop(ctx.Self())
		case *wrapperspb.Int64Value:
			ctx.Respond(wrapperspb.Int64(int64(ringactor.IdentityOf(ctx).Token)))
		}
	}))
	function := ringactor.SingletonFunc("function", func(ctx context.Context, _ ringactor.Node, _ uint64) error {
		<-ctx.Done()
		return nil
	})
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{kind, function}}, func(w *testkit.World) {
		starts = 0
		w.RunFor(20 * time.Second)
		w.Require("it starts without a message", starts > 0, "it has not")
		starts = 1
		from := w.Node(2)
		first := send(w, from, kind, "any", wrapperspb.Int64(0))
		answered(w, first)
		from.System().Root.Send(kind.PID(""), wrapperspb.String("stop"))
		second, err := ringactor.Request[*wrapperspb.Int64Value](t.Context(), from, kind, "", wrapperspb.Int64(0))
		w.Require("the next one gets the message, and another token", first.sum > 0 && second.GetValue() > first.sum && starts == 2, "%+v, %v, %v", first, second, err)
		_, err = ringactor.Request[*wrapperspb.Int64Value](t.Context(), from, function, "", wrapperspb.Int64(0))
		w.Require("a function takes no messages", errors.Is(err, ringactor.ErrInvalid), "%v", err)
	})
}
