package ringactor

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/ordinary"
)

// Await lets an actor of [Actors], [Singleton] or [PerPartition] do work that blocks, such as a [Request], a [Read] or
// a call of its database. It panics for any other actor.
//
//	var cart Cart
//	ringactor.Await(ctx, func(c context.Context, n ringactor.Node) (err error) {
//		cart, err = load.Request(c, n, key, token)
//		return err
//	}, func(err error) { a.cart = cart })
//
// Await returns at once, and work runs on another goroutine, where it must not use ctx. After it, then runs in the
// actor's turn, with the message and the sender that the actor has now. It may be nil. The actor gets no other message
// in between, except for Terminated, and a move waits for it. Unlike a call that blocks the actor itself, this also works
// in the test kit.
//
// On Stopping, work has the [StopTimeout] and then is not called. The next actor of the key, on any node, starts only
// after work has returned. If the actor panics or stops itself, then is not called either.
func Await(ctx actor.Context, work func(context.Context, Node) error, then func(error)) {
	n := NodeOfActor(ctx)
	if !ordinary.Await(ctx, func(ctx context.Context) error { return work(ctx, n) }, then) {
		panic("ringactor: Await needs an actor of Actors, Singleton or PerPartition: use actors.Go and NodeOfActor in others")
	}
}
