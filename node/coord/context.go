package coord

import (
	"context"

	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

// holderContext is the context of a lease or a lock. A timer may be late, so it also looks at the
// clock whenever it is asked.
type holderContext struct {
	context.Context
	cancel context.CancelCauseFunc
	lease  *Lease
}

func (l *Lease) newContext(parent context.Context) *holderContext {
	ctx, cancel := context.WithCancelCause(parent)
	return &holderContext{Context: ctx, cancel: cancel, lease: l}
}

func (c *holderContext) Err() error {
	if l := c.lease; c.Context.Err() == nil && l.Remaining() <= 0 {
		l.end(coordapi.Errorf(ErrLeaseEnded, "no keep-alive of lease %d was confirmed within %v", l.id, l.ttl))
		c.cancel(context.Cause(l.ctx.Context)) // another goroutine may not have got that far
	}
	return c.Context.Err()
}

func (c *holderContext) Done() <-chan struct{} {
	_ = c.Err()
	return c.Context.Done()
}
