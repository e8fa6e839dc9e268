//go:build long

package scenarios_test

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// repeatsHunt loses the answers to a burst of requests, and then the leader. The router repeats them all
// at once, and the answers that the next leader remembers are together larger than a frame.
func repeatsHunt() testkit.Scenario {
	const requests, answerBytes = 50, 100_000
	turns := 0
	kind := ringactor.Durable("talker", func(_ *ringactor.Turn, count *wrapperspb.Int64Value, m proto.Message) (proto.Message, error) {
		if _, short := m.(*wrapperspb.Int64Value); short {
			return count, nil
		}
		turns++
		count.Value++
		return wrapperspb.Bytes(make([]byte, answerBytes)), nil
	}, ringactor.Partitions(1))
	return testkit.Scenario{For: time.Millisecond, Kinds: []ringactor.Kind{kind}, Setup: func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", time.Minute, placed(kind, w.Nodes()...))
		addTo(w, w.Node(1), kind, "k", 0, 0)
		leader := w.NodeOf(status(w.Node(1), kind, w).GetLeader().GetReplica())
		caller := w.NodesWithout(leader)[0]
		addTo(w, caller, kind, "k", 0, 0) // its router knows the leader

		w.Net().Cut(leader.ID(), caller.ID()) // it misses the entries too, so it can't be the next leader
		turns = 0
		arrived := 0
		_, err := caller.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if _, started := ctx.Message().(*actor.Started); !started {
				return
			}
			for range requests {
				actors.Ask(ctx, kind.PID("k"), &ringactor.Call{Message: wrapperspb.Bool(true), Timeout: time.Minute}, time.Minute, func(res any, err error) {
					if answer, _ := partition.Reply[*wrapperspb.BytesValue](res, err); len(answer.GetValue()) == answerBytes {
						arrived++
					}
				})
			}
		}), "burst")
		w.RunFor(100 * time.Millisecond) // soon the router would reach the leader through the third node
		w.Require("the answers are lost", err == nil && turns == requests && arrived == 0, "%d turns, %d answers: %v", turns, arrived, err)
		leader.Crash(testkit.KeepPageCache)
		w.Await("remembered answers arrive", 20*time.Second, func(testkit.View) error {
			if arrived < requests {
				return fmt.Errorf("%d of %d answers with %d bytes each have arrived", arrived, requests, answerBytes)
			}
			return nil
		})
		addTo(w, caller, kind, "k", 0, requests)
		w.Net().ClearFaults()
		leader.Restart()
	}}
}
