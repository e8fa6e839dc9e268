package incoming

import (
	"context"
	"sync/atomic"
)

// Stop tells the code below an HTTP handler that its server has begun to stop. The request's context
// can't say so, because ordinary requests must still finish. Only those that would wait without end
// must return. A server attaches a Stop to the context of each request.
type Stop struct {
	// Server ends when the server begins to stop.
	Server context.Context
	// EndsItself is set by a handler that ends its own stream then, and needs no cancellation.
	EndsItself atomic.Bool
}

// UntilStop returns a context that also ends when the server begins to stop.
func (r *Stop) UntilStop(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	unwatch := context.AfterFunc(r.Server, cancel)
	return ctx, func() {
		unwatch()
		cancel()
	}
}

type key struct{}

// WithStop returns a context that carries r.
func WithStop(ctx context.Context, r *Stop) context.Context { return context.WithValue(ctx, key{}, r) }

// StopOf returns the Stop of the request that ctx belongs to, or nil.
func StopOf(ctx context.Context) *Stop {
	r, _ := ctx.Value(key{}).(*Stop)
	return r
}
