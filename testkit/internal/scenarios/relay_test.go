//go:build long

package scenarios_test

import (
	"context"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// playCutLink runs a script with the leader of a kind's partition and another node. cut cuts the
// link between them.
func playCutLink(t *testing.T, kind ringactor.Kind, script func(w *testkit.World, from, leader *testkit.Node, cut func())) {
	t.Helper()
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{kind}, Bubble: true}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		leader := leaderOf(w, kind.Name, 0)
		from := w.NodesWithout(leader)[0]
		script(w, from, leader, func() {
			w.Net().Cut(from.ID(), leader.ID())
			w.Net().Cut(leader.ID(), from.ID())
		})
		w.Net().ClearFaults()
	})
}

// Requests are in flight when the link fails and when it returns.
func TestScenarioCutLinkKeepsOnceAndOrder(t *testing.T) {
	playCutLink(t, callSums, func(w *testkit.World, from, leader *testkit.Node, cut func()) {
		const requests = 200
		answered := 0
		caller, err := from.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if want, ok := ctx.Message().(int64); ok {
				actors.Ask(ctx, callSums.PID("a"), wrapperspb.Int64(1), 3*time.Second, func(res any, err error) {
					sum, err := partition.Reply[*wrapperspb.Int64Value](res, err)
					w.Require("each request counts once, in order", sum.GetValue() == want, "request %d got %v, %v", want, sum, err)
					answered++
				})
			}
		}), "caller")
		w.Require("the caller starts", err == nil, "%v", err)
		w.After(time.Second, func() { w.Net().Cut(leader.ID(), from.ID()) }) // effects without answers
		w.After(2*time.Second, cut)
		w.After(14*time.Second, w.Net().ClearFaults)
		for i := range int64(requests) {
			from.System().Root.Send(caller, i+1)
			w.RunFor(100 * time.Millisecond)
		}
		w.RunFor(3 * time.Second)
		w.Require("all are answered", answered == requests, "%d", answered)
	})
}

// The node reaches neither the leader of the partition nor that of the metadata, which has changed.
func TestScenarioCutLinkAtTheStart(t *testing.T) {
	playCutLink(t, callSums, func(w *testkit.World, from, leader *testkit.Node, cut func()) {
		lead(w, leader)
		cut()
		from.Crash(testkit.KeepPageCache)
		w.PutEventually(0, leader, "missed", "yes", 5*time.Second)
		from.Restart()
		w.RunFor(2 * time.Second)
		sum, err := beginSum(context.Background(), w, from, "a", wrapperspb.Int64(1))()
		w.Require("the request is served", sum.GetValue() == 1, "%v, %v", sum, err)
	})
}

// As many calls as there are replicas fail together. Once a replica is found, calls are quick.
func TestScenarioCutLinkOfAMachine(t *testing.T) {
	playCutLink(t, oddMachines, func(w *testkit.World, from, _ *testkit.Node, cut func()) {
		type number = *wrapperspb.Int64Value
		cut()
		timeout := 10 * time.Second
		for round := range int64(6) {
			ctx, cancel := context.WithTimeout(context.Background(), timeout)
			var ends []func() (number, error)
			for range 3 {
				ends = append(ends, beginCall(w, func() (number, error) {
					return ringactor.Apply[number](ctx, from.Running(), oddMachines, "", wrapperspb.Int64(1))
				}))
			}
			for _, end := range ends {
				_, err := end()
				w.Require("the command is applied", err == nil, "round %d: %v", round, err)
			}
			sum, err := beginCall(w, func() (number, error) {
				return ringactor.Read[number](ctx, from.Running(), oddMachines, "", wrapperspb.Int64(0))
			})()
			cancel()
			w.Require("each counts once", sum.GetValue() == 3*(round+1), "round %d: %v, %v", round, sum, err)
			timeout = time.Second
			w.RunFor(3 * time.Second)
		}
	})
}
