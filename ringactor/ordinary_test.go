package ringactor_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

var idle = actor.PropsFromFunc(func(actor.Context) {})

func ExampleActors() {
	greeters := ringactor.Actors("greeter", actor.PropsFromFunc(func(ctx actor.Context) {
		if name, ok := ctx.Message().(*wrapperspb.StringValue); ok {
			ctx.Respond(wrapperspb.String(ringactor.IdentityOf(ctx).Key + " greets " + name.GetValue()))
		}
	}))
	fmt.Println(greeters.PID("door-1").Address)
	// Output: ring/greeter
}

func TestWrongOrdinaryKindsAreRefused(t *testing.T) {
	run := func(context.Context, ringactor.Node, uint64) error { return nil }
	for want, kind := range map[string]ringactor.Kind{
		"":                        ringactor.Actors("a", idle),
		"are nil":                 ringactor.Actors("a", nil),
		"function are nil":        ringactor.SingletonFunc("a", nil),
		"2 partitions, want 1":    ringactor.SingletonFunc("a", run, ringactor.Partitions(2)),
		"allows -1 actors":        ringactor.Actors("a", idle, ringactor.MaxActors(-1)),
		"want a durable kind":     ringactor.Actors("a", idle, ringactor.OutboxLimit(1)),
		"options for ordinary ac": ringactor.Durable[*wrapperspb.Int64Value]("a", nil, ringactor.IdleTimeout(1)),
	} {
		_, err := ringactor.Props(ringactor.Config{NodeID: 1, Kinds: []ringactor.Kind{kind}})
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestPublishNeedsANode(t *testing.T) {
	if err := ringactor.Publish(actor.NewActorSystem(), "a", wrapperspb.Int64(1)); !errors.Is(err, ringactor.ErrUnavailable) {
		t.Error(err)
	}
}
