// Package stopping tells the code below an HTTP handler that its server has begun to stop. The
// request's context can't say so, because ordinary requests must still finish. Only those that
// would wait without end must return.
package stopping

import (
	"context"
	"sync/atomic"
)

// Request is what a server attaches to the context of a request.
type Request struct {
	// Server ends when the server begins to stop.
	Server context.Context
	// EndsItself is set by a handler that ends its own stream then, and needs no cancellation.
	EndsItself atomic.Bool
}

// UntilStop returns a context that also ends when the server begins to stop.
func (r *Request) UntilStop(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	unwatch := context.AfterFunc(r.Server, cancel)
	return ctx, func() {
		unwatch()
		cancel()
	}
}

type key struct{}

// With returns a context that carries r.
func With(ctx context.Context, r *Request) context.Context { return context.WithValue(ctx, key{}, r) }

// Of returns the request that ctx belongs to, or nil.
func Of(ctx context.Context) *Request {
	r, _ := ctx.Value(key{}).(*Request)
	return r
}
