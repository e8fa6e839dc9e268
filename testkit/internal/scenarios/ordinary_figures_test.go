//go:build long

package scenarios_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// figuresOf returns the figures of a kind's first partition, and its actor for a key.
func figuresOf(
	w *testkit.World, n *testkit.Node, kind, key string,
) (first inspection.ActorPartition, found []inspection.ActiveKey) {
	ctx, running := context.Background(), n.Running()
	_, err := beginCall(w, func() (*emptypb.Empty, error) {
		handle, err := ringactor.InspectActors(ctx, running, kind)
		if err != nil {
			return nil, err
		}
		stats, err := handle.Stats(ctx)
		if err != nil {
			return nil, err
		}
		active, err := handle.Key(ctx, key)
		if err != nil {
			return nil, err
		}
		first, found = stats.Partitions[0], active.Keys
		return &emptypb.Empty{}, nil
	})()
	w.Require("the partitions answer", err == nil, "%v", err)
	return first, found
}

func TestScenarioFiguresOfOrdinaryActors(t *testing.T) {
	props := actor.PropsFromFunc(func(ctx actor.Context) {
		switch m, _ := ctx.Message().(*wrapperspb.StringValue); m.GetValue() {
		case "panic":
			panic("as ordered")
		case "stash":
			ctx.Stash()
			ctx.Stop(ctx.Self())
		}
	})
	rooms := ringactor.Actors("room", props, ringactor.Partitions(1))
	shards := ringactor.PerPartition("shard", 4, props)
	play(t, testkit.Scenario{Nodes: 3, Kinds: []ringactor.Kind{rooms, shards}, AllowPanics: true, Bubble: true}, func(w *testkit.World) {
		w.RunFor(5 * time.Second)
		owner := leaderOf(w, rooms.Name, 0)
		other := w.Node(owner.ID()%3 + 1)
		for key, order := range []string{"stay", "stay", "panic", "stash"} {
			other.System().Root.Send(rooms.PID(fmt.Sprint(key)), wrapperspb.String(order))
		}
		w.RunFor(time.Second)
		for range 2 { // asking starts no actor
			got, active := figuresOf(w, other, rooms.Name, "absent")
			w.Require("the rate is about right", got.MessagesPerSecond > 0.5 && got.MessagesPerSecond < 2, "%+v", got)
			got.MessagesPerSecond = 0
			want := inspection.ActorPartition{Node: owner.NodeID(), Keys: 3, Restarts: 1, DeadLetters: 1}
			w.Require("the figures are right", got == want && len(active) == 0, "%+v and %+v, want %+v", got, active, want)
		}
		_, active := figuresOf(w, other, rooms.Name, "1")
		w.Require("an active key is found", len(active) == 1 && active[0].Runs && active[0].Node == owner.NodeID(), "%+v", active)
		_, active = figuresOf(w, other, shards.Name, "any")
		isOwner := len(active) == 1 && active[0].Key == ringactor.PartitionKey(router.PartitionOf("any", 4))
		w.Require("a key leads to the actor of its partition", isOwner, "%+v", active)

		stop(w, owner)
		w.RunFor(2 * time.Second)
		got, _ := figuresOf(w, other, rooms.Name, "1")
		w.Require("a move is counted", got == inspection.ActorPartition{Node: got.Node, Moves: 1}, "%+v", got)
	})
}
