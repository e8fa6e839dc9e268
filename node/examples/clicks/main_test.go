//go:build long

package main

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// customers has a button for each key. Such an actor moves away from a node that is cut off, so it never hears that its click has failed.
var customers = ringactor.Actors("customer", actor.PropsFromFunc(func(ctx actor.Context) {
	if m, ok := ctx.Message().(*wrapperspb.StringValue); ok {
		ctx.Send(ctx.Self(), click{m.Value})
		ctx.Respond(&emptypb.Empty{})
		return
	}
	button(ctx)
}))

func TestButtonsWorkAgainAfterALongCut(t *testing.T) {
	await.Medium(t)
	const count = 30
	var world *testkit.World
	files := topiclog.FilesOn(func(h topic.Host) storage.Disk { return world.Node(int(h.Node)).AppDisk() })
	do := func(what string, task func(context.Context, *node.Node) error) {
		result := errors.New("it is still running")
		world.Node(1).Go(what, func(ctx context.Context, n *node.Node) error {
			result = task(ctx, n)
			return nil
		})
		world.Await(what, time.Minute, func(testkit.View) error { return result })
	}
	clickAll := func(on *testkit.Node) {
		for i := range count {
			on.Go("a customer clicks", func(ctx context.Context, n *node.Node) error {
				user := fmt.Sprint("user ", i)
				_, _ = ringactor.Request[*emptypb.Empty](ctx, n, customers, user, wrapperspb.String(user)) // the log shows what has arrived
				return nil
			})
		}
	}
	stored := func() (total uint64) {
		do("the clicks are counted", func(ctx context.Context, n *node.Node) error {
			for number := range uint32(16) {
				_, end, err := topiclog.NewClient(n).Bounds(ctx, "clicks", number)
				if err != nil {
					return err
				}
				total += end.Offset
			}
			return nil
		})
		return total
	}
	testkit.Run(t, testkit.Scenario{
		For:       time.Millisecond,
		Kinds:     []ringactor.Kind{topiclog.Topics("*", files), customers},
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" },
		Setup: func(w *testkit.World) {
			world = w
			w.RunFor(15 * time.Second)
			do("the topic is created", func(ctx context.Context, n *node.Node) error {
				return n.Topics().Ensure(ctx, "clicks", topic.Config{Partitions: 16})
			})
			clickAll(w.Node(3))
			w.RunFor(time.Minute)
			w.Net().Isolate(3)
			clickAll(w.Node(3))
			w.RunFor(150 * time.Second)
			w.Net().ClearFaults()
			w.RunFor(3 * time.Minute)
			before := stored()
			clickAll(w.Node(1))
			w.RunFor(10 * time.Second)
			got := stored() - before
			w.Require("each customer's click is stored", got == count, "%d of %d are stored", got, count)
		},
	})
}
