package client

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"
)

// gatherer puts the calls that come together, or while a request is on its way, into the next request, because a
// request costs far more than an item in it. No call joins a request that was sent before it began.
type gatherer[In, Out any] struct {
	most int           // items of one request
	wait time.Duration // the longest that calls wait for the request before them; with 0, only simultaneous calls share one
	// send returns a result for each item, or an error for all.
	send func(ctx context.Context, items []In) ([]Out, *Error)

	mu      sync.Mutex
	queue   []*gathered[In, Out] // not sent yet
	sending bool                 // a goroutine empties the queue
}

// gathered is one request.
type gathered[In, Out any] struct {
	ctx    context.Context // ends when no caller is left, with the error of the last as its cause
	cancel context.CancelCauseFunc

	items   []In // guarded by gatherer.mu while it is in the queue
	callers int  // guarded by gatherer.mu

	done    chan struct{}
	results []Out // once done is closed
	err     *Error
}

func (g *gatherer[In, Out]) call(ctx context.Context, item In) (none Out, failure *Error) {
	r, index := g.join(ctx, item)
	select {
	case <-r.done:
		if r.err != nil {
			own := *r.err
			return none, &own
		}
		return r.results[index], nil
	case <-ctx.Done():
	}
	g.giveUp(ctx, r)
	return none, &Error{Code: CodeUnreachable, Message: fmt.Sprintf("no node has answered: %v", ctx.Err()), Cause: ctx.Err()}
}

// giveUp is for a caller whose context has ended.
func (g *gatherer[In, Out]) giveUp(ctx context.Context, r *gathered[In, Out]) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if r.callers--; r.callers == 0 {
		r.cancel(ctx.Err())
	}
}

func (g *gatherer[In, Out]) join(ctx context.Context, item In) (r *gathered[In, Out], index int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.queue) > 0 {
		r = g.queue[len(g.queue)-1]
	}
	if r == nil || len(r.items) == g.most || r.callers == 0 {
		r = &gathered[In, Out]{done: make(chan struct{})}
		r.ctx, r.cancel = context.WithCancelCause(context.WithoutCancel(ctx)) // AddHeaders may need its values
		g.queue = append(g.queue, r)
	}
	r.items = append(r.items, item)
	r.callers++
	if !g.sending {
		g.sending = true
		go g.sendAll()
	}
	return r, len(r.items) - 1
}

func (g *gatherer[In, Out]) sendAll() {
	for {
		if g.wait == 0 {
			runtime.Gosched() // callers that are ready to run join first
		}
		g.mu.Lock()
		queue := g.queue
		g.queue = nil
		g.sending = len(queue) > 0
		g.mu.Unlock()
		if len(queue) == 0 {
			return
		}
		for _, r := range queue {
			go g.complete(r)
		}
		if g.wait == 0 {
			continue
		}
		select {
		case <-queue[0].done:
		case <-time.After(g.wait):
		}
	}
}

func (g *gatherer[In, Out]) complete(r *gathered[In, Out]) {
	defer close(r.done)
	defer r.cancel(nil)
	if r.results, r.err = g.send(r.ctx, r.items); r.err == nil && len(r.results) != len(r.items) {
		r.err = &Error{Code: CodeInvalid, Message: fmt.Sprintf("the answer is none of this API: it has %d results for %d items", len(r.results), len(r.items))}
	}
}
