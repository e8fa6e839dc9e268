//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

// leaderOf returns the node that leads a partition of a kind.
func leaderOf(w *testkit.World, kind string, index uint32) *testkit.Node {
	var leader *testkit.Node
	until(w, "the partition has a leader", 20*time.Second, func() error {
		status, err := consensus.Reply[*consensus.Status](askPartition(w, kind, index, &consensus.GetStatus{}), nil)
		if leader = w.NodeOf(status.GetLeader().GetReplica()); leader == nil {
			return fmt.Errorf("none in %v, %w", status, err)
		}
		return nil
	})
	return leader
}

// Callers of a durable key see a short pause when its leader crashes, and no error. Their requests are counted once and in order.
func TestScenarioLeaderOfAKeyCrashes(t *testing.T) {
	visits := ringactor.Durable("visits", func(_ *ringactor.Turn, n *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
		n.Value++
		return n, nil
	}, ringactor.Partitions(1))
	play(t, testkit.Scenario{Nodes: 4, Kinds: []ringactor.Kind{visits}}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(visits, w.Nodes()...))
		leader := leaderOf(w, visits.Name, 0)
		from := w.NodesWithout(leader)[0]
		const requests = 300
		var pause time.Duration
		answered := int64(0)
		caller, err := from.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			if ctx.Message() != "visit" {
				return
			}
			began := w.Now()
			actors.Ask(ctx, visits.PID("user-42"), wrapperspb.String("hello"), time.Minute, func(res any, err error) {
				count, err := partition.Reply[*wrapperspb.Int64Value](res, err)
				answered++
				w.Require("each visit counts once", err == nil && count.GetValue() == answered, "visit %d got %v, %v", answered, count, err)
				pause = max(pause, w.Now()-began)
			})
		}), "caller")
		w.Require("the caller starts", err == nil, "%v", err)
		for i := range requests {
			w.After(time.Duration(i)*10*time.Millisecond, func() { from.System().Root.Send(caller, "visit") })
		}
		w.After(time.Second, func() { leader.Crash(testkit.KeepPageCache) })
		w.Await("all visits are answered", time.Minute, func(testkit.View) error {
			if answered < requests {
				return fmt.Errorf("%d of %d", answered, requests)
			}
			return nil
		})
		w.Require("the pause is short", pause < time.Second, "%v", pause)
	})
}

// Commands for a replicated state machine are applied once, although the leaders that got them crash.
func TestScenarioApplyWhileLeadersCrash(t *testing.T) {
	kind := ringactor.Machine("sum", func() consensus.Machine { return &stage.Counter{} })
	play(t, testkit.Scenario{Nodes: 4, Kinds: []ringactor.Kind{kind}, Bubble: true}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		from := w.NodesWithout(leaderOf(w, kind.Name, 0))[0]
		certain, unknown, ended := int64(0), int64(0), 0
		const callers, commands = 3, 40
		results := make(chan error, callers*commands)
		for range callers {
			go func() {
				for range commands {
					_, err := ringactor.Apply[*wrapperspb.Int64Value](context.Background(), from.Running(), kind, "", wrapperspb.Int64(1))
					results <- err
				}
			}()
		}
		for ended < callers*commands && w.Failure() == nil {
			w.RunFor(50 * time.Millisecond)
			for len(results) > 0 {
				switch err := <-results; {
				case err == nil:
					certain++
				case errors.Is(err, partition.ErrUnknownOutcome):
					unknown++
				}
				if ended++; ended%40 == 20 {
					if leader := leaderOf(w, kind.Name, 0); leader != from {
						leader.Crash(testkit.KeepPageCache)
						w.After(2*time.Second, leader.Restart)
					}
				}
			}
		}
		answer, err := consensus.Reply[*wrapperspb.Int64Value](askPartition(w, kind.Name, 0, consensus.NewQuery(wrapperspb.Int64(0))), nil)
		w.Require("each command is applied once", err == nil && certain > 0 && answer.GetValue() >= certain && answer.GetValue() <= certain+unknown,
			"the sum is %v after %d commands, and %d with an unknown outcome: %v", answer, certain, unknown, err)
	})
}
