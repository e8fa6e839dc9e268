package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/coordwire"
)

const (
	// gatherTime is the longest that keep-alives wait for the request before them.
	gatherTime = 20 * time.Millisecond
	// maxHedgeDelay is the longest that a keep-alive waits for a node before it also asks the next.
	maxHedgeDelay = time.Second
	minHedgeDelay = 50 * time.Millisecond
)

// keepAlives gathers the keep-alives that come while a request is on its way into the next request.
type keepAlives struct {
	nodes *nodes

	mu      sync.Mutex
	queue   []*renewal // not sent yet
	sending bool       // a goroutine empties the queue
}

// renewal is one request.
type renewal struct {
	ctx    context.Context // ends when no caller is left
	cancel context.CancelFunc

	// These are guarded by keepAlives.mu. Only callers changes once the renewal has left the queue.
	leases     []uint64
	hedgeDelay time.Duration
	callers    int

	done   chan struct{}
	answer coordwire.KeptAlive // once done is closed
	err    *Error
}

func (k *keepAlives) renew(ctx context.Context, lease uint64) (time.Duration, error) {
	r, index := k.join(ctx, lease)
	select {
	case <-r.done:
	case <-ctx.Done():
		k.leave(r)
		return 0, &Error{Code: CodeUnreachable, Message: fmt.Sprintf("no node confirmed the keep-alive of lease %d: %v", lease, ctx.Err()), Cause: ctx.Err()}
	}
	switch {
	case r.err != nil:
		return 0, r.err
	case r.answer.TTLMillis[index] == 0:
		return 0, &Error{Code: CodeLeaseEnded, Message: fmt.Sprintf("lease %d has ended, or never existed", lease)}
	}
	return time.Duration(r.answer.TTLMillis[index]) * time.Millisecond, nil
}

func (k *keepAlives) join(ctx context.Context, lease uint64) (r *renewal, index int) {
	hedgeDelay := maxHedgeDelay
	if deadline, ok := ctx.Deadline(); ok {
		hedgeDelay = max(time.Until(deadline)/4, minHedgeDelay)
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.queue) > 0 {
		r = k.queue[len(k.queue)-1]
	}
	if r == nil || len(r.leases) == coordwire.MaxKeepAlives || r.callers == 0 {
		r = &renewal{hedgeDelay: maxHedgeDelay, done: make(chan struct{})}
		r.ctx, r.cancel = context.WithCancel(context.WithoutCancel(ctx)) // AddHeaders may need its values
		k.queue = append(k.queue, r)
	}
	r.leases = append(r.leases, lease)
	r.hedgeDelay = min(r.hedgeDelay, hedgeDelay)
	r.callers++
	if !k.sending {
		k.sending = true
		go k.sendAll()
	}
	return r, len(r.leases) - 1
}

func (k *keepAlives) leave(r *renewal) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if r.callers--; r.callers == 0 {
		r.cancel()
	}
}

func (k *keepAlives) sendAll() {
	for {
		k.mu.Lock()
		queue := k.queue
		k.queue = nil
		k.sending = len(queue) > 0
		k.mu.Unlock()
		if len(queue) == 0 {
			return
		}
		for _, r := range queue {
			go func() {
				defer close(r.done)
				defer r.cancel()
				r.answer, r.err = k.nodes.keepAlive(r.ctx, r.leases, r.hedgeDelay)
			}()
		}
		select {
		case <-queue[0].done:
		case <-time.After(gatherTime):
		}
	}
}

// keepAlive asks one node after the other, but waits only for hedgeDelay before it asks the next
// too. So a silent node costs no lease, and a slow cluster still gets all the time that there is.
func (n *nodes) keepAlive(ctx context.Context, leases []uint64, hedgeDelay time.Duration) (coordwire.KeptAlive, *Error) {
	type result struct {
		index  int
		answer coordwire.KeptAlive
		err    *Error
	}
	r := call{method: http.MethodPost, path: "/v1/keepalive", body: coordwire.KeepAlives{Leases: leases}}
	body, _ := json.Marshal(r.body) // it has only numbers
	results := make(chan result, len(n.bases))
	first, asked := int(n.preferred.Load()), 0
	var reported *Error
	for answered := 0; answered < len(n.bases); {
		var hedge <-chan time.Time
		if asked < len(n.bases) {
			go func(out result) {
				out.err = n.attempt(ctx, out.index, r, body, &out.answer)
				results <- out
			}(result{index: (first + asked) % len(n.bases)})
			asked++
			hedge = time.After(hedgeDelay)
		}
		select {
		case <-hedge:
		case got := <-results:
			answered++
			switch {
			case got.err == nil && len(got.answer.TTLMillis) != len(leases):
				return got.answer, &Error{Code: CodeInvalid, Message: fmt.Sprintf("%s: the answer is none of this API", n.bases[got.index])}
			case got.err == nil:
				if got.index != first {
					n.preferred.Store(int64(got.index))
					n.polls.abandon(first)
				}
				return got.answer, nil
			case reported == nil || got.err.Code != CodeUnreachable:
				reported = got.err
			}
		}
	}
	return coordwire.KeptAlive{}, reported
}

// polls are the requests that wait in the nodes. Their silence is normal, so only the keep-alives
// notice that such a node is lost. A lock that was granted meanwhile would be held, but not used.
type polls struct {
	mu     sync.Mutex
	byNode map[*context.CancelFunc]int // the index of its address
}

func (p *polls) add(node int, cancel context.CancelFunc) (remove func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.byNode == nil {
		p.byNode = map[*context.CancelFunc]int{}
	}
	p.byNode[&cancel] = node
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.byNode, &cancel)
	}
}

// abandon ends the requests to a node. Their callers repeat them.
func (p *polls) abandon(node int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for cancel, at := range p.byNode {
		if at == node {
			(*cancel)()
		}
	}
}
