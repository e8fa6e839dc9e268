//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	topics "github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func spawnOn(w *testkit.World, n *testkit.Node, name string, receive actor.ReceiveFunc) {
	_, err := n.Spawn(actor.PropsFromFunc(receive), name)
	w.Require("an actor of the app starts", err == nil, "%v", err)
}

// Whatever a started node hands out can be used at once.
func TestScenarioNodeIsUsedBeforeItIsReady(t *testing.T) {
	echo := ringactor.Actors("echo", actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.StringValue); ok {
			ctx.Respond(m)
		}
	}))
	got := map[string]bool{}
	onStart := func(w *testkit.World, n *testkit.Node) {
		running := n.Running()
		w.Require("OnStart comes before the join", running.ClusterID() == "", "node %d has joined", n.ID())
		spawnOn(w, n, "app", func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case *actor.Started:
				ctx.Watch(running.Swim())
				ctx.Request(running.Swim(), &membership.Subscribe{})
				ctx.Request(running.Swim(), &membership.GetMembers{})
				ctx.Request(running.Swim(), &membership.UpdateTags{Tags: map[string]string{"role": "feed"}})
				ctx.Request(running.Group(), &consensus.Subscribe{LeaderOnly: true})
				ctx.Request(running.Group(), &consensus.GetStatus{})
				ctx.Request(running.PartitionManager(), &partition.ListTopics{})
				ctx.Request(echo.PID("key"), wrapperspb.String("hello"))
				_, err := topics.Subscribe(ctx, "*")
				w.Require("an actor subscribes", err == nil && ringactor.Subscribe(ctx, "news") == nil, "%v", err)
			case *actor.DeadLetterResponse, *actor.Terminated, *partition.Failed:
				w.Fail("a started node can be used at once", "node %d answers %T %v", n.ID(), m, m)
			default:
				got[fmt.Sprintf("%d %T", n.ID(), m)] = true
			}
		})
	}
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{echo}, OnStart: onStart}, func(w *testkit.World) {
		clear(got)
		w.Await("a started node can be used at once", 10*time.Second, func(testkit.View) error {
			for _, n := range w.Nodes() {
				for _, want := range []any{
					&membership.Snapshot{}, &membership.Members{}, &membership.TagsUpdated{}, &consensus.LeaderChanged{}, &consensus.Status{},
					&partition.Topics{}, &wrapperspb.StringValue{}, &topics.Assignments{}, &ringactor.Subscribed{},
				} {
					if !got[fmt.Sprintf("%d %T", n.ID(), want)] {
						return fmt.Errorf("node %d has no %T", n.ID(), want)
					}
				}
			}
			return nil
		})
	})
}

// After an event, the node's queries show at least that change.
func TestScenarioQueriesFollowEvents(t *testing.T) {
	onStart := func(w *testkit.World, n *testkit.Node) {
		running, view := n.Running(), membership.View{}
		spawnOn(w, n, "app", func(ctx actor.Context) {
			if _, ok := ctx.Message().(*actor.Started); ok {
				membership.Follow(ctx)
				_, _ = topics.Subscribe(ctx, "*")
			}
			if a, ok := ctx.Message().(*topics.Assignments); ok {
				n.Go("describe", func(c context.Context, _ *node.Node) error { return showsTopics(c, w, running, a.Topics) })
				a.Next(ctx)
			}
			// The script waits between its changes, so no later one can be in the ring yet.
			if m := view.Apply(ctx.Message()); m != nil {
				isOnRing := false
				for i := range 100 {
					owner, _ := running.KeyOwner(fmt.Sprint(i))
					isOnRing = isOnRing || owner.GetNodeId() == m.GetNodeId()
				}
				w.Require("KeyOwner shows the change of an event", isOnRing == m.Up(), "after %T %v on node %d", ctx.Message(), m, n.ID())
			}
		})
	}
	play(t, testkit.Scenario{Nodes: 4, OnStart: onStart}, func(w *testkit.World) {
		w.Await("all nodes have joined", time.Minute, testkit.AllSeeEachOther)
		for i := range 8 {
			err := w.Node(1).Running().Topics().Ensure(t.Context(), fmt.Sprint("topic-", i), topics.Config{Partitions: 4})
			w.Require("a topic is created", err == nil, "%v", err)
			n := w.Node(2 + i%3)
			n.Leave(10 * time.Second)
			w.RunFor(12 * time.Second)
			n.Restart()
			w.RunFor(5 * time.Second)
		}
	})
}

// showsTopics requires that a node describes topics, and their leaders, at least as a subscriber has heard of them.
func showsTopics(ctx context.Context, w *testkit.World, n *node.Node, heard []topics.Description) error {
	for _, want := range heard {
		got, err := n.Topics().Describe(ctx, want.Name)
		w.Require("Describe shows the topic of an event", !errors.Is(err, partition.ErrNotFound), "%v", err)
		for i := 0; err == nil && i < len(want.Partitions); i++ {
			w.Require("Describe shows the leader of an event", got.Partitions[i].Epoch >= want.Partitions[i].Epoch, "%+v after %+v", got, want)
		}
	}
	return nil
}

// Middleware for tenants and tracing relies on headers, in both directions.
func TestScenarioHeadersReachOrdinaryActors(t *testing.T) {
	withHeader := func(message any, sender *actor.PID, value string) *actor.MessageEnvelope {
		envelope := &actor.MessageEnvelope{Message: message, Sender: sender}
		envelope.SetHeader("tenant", value)
		return envelope
	}
	props := actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.StringValue); ok {
			ctx.Send(ctx.Sender(), withHeader(m, nil, m.GetValue()+ctx.MessageHeader().Get("tenant")))
		}
	})
	// The actor answers with the request's text and its header, joined into one header.
	largest := strings.Repeat("x", 64<<10-48-len("tenant"))
	cases := []struct {
		prefix, tenant, want string
		failure              partition.Code
	}{
		{prefix: "of ", tenant: "acme", want: "of acme"},
		{prefix: "of ", tenant: "\xff", want: "of \xff"},
		{tenant: largest, want: largest},
		{prefix: "of ", tenant: largest + "x", failure: partition.CodeTooLarge},
		{prefix: "x", tenant: largest, failure: partition.CodeUnknownOutcome}, // the reply has too many
	}
	kinds := []ringactor.Kind{ringactor.Actors("keyed", props), ringactor.Singleton("single", props), ringactor.PerPartition("each", 3, props)}
	play(t, testkit.Scenario{Kinds: kinds}, func(w *testkit.World) {
		w.Await("all nodes have joined", time.Minute, testkit.AllSeeEachOther)
		for _, n := range w.Nodes() {
			for _, k := range kinds {
				for i, c := range cases {
					var answer any
					var header string
					spawnOn(w, n, fmt.Sprint(k.Name, i), func(ctx actor.Context) {
						switch ctx.Message().(type) {
						case *actor.Started:
							ctx.Send(k.PID("key"), withHeader(wrapperspb.String(c.prefix), ctx.Self(), c.tenant))
						case *wrapperspb.StringValue:
							answer = ctx.Message()
							if headers := ctx.MessageHeader(); headers != nil {
								header = headers.Get("tenant")
							}
						case *partition.Failed:
							answer = ctx.Message()
						}
					})
					w.RunUntil(func() bool { return answer != nil }, 15*time.Second)
					failure, _ := answer.(*partition.Failed)
					ok := answer != nil && header == c.want && failure.GetCode() == c.failure
					w.Require("headers arrive, or the message is refused", ok, "%s answers %v with the header %.20q", k.Name, answer, header)
				}
			}
		}
	})
}
