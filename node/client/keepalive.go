package client

import (
	"context"
	"encoding/json"
	"fmt"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

const (
	// keepAliveGatherTime is the longest that keep-alives wait for the request before them.
	keepAliveGatherTime = 20 * time.Millisecond
	// maxHedgeDelay is the longest that a keep-alive waits for a node before it also asks the next.
	maxHedgeDelay = time.Second
	minHedgeDelay = 50 * time.Millisecond
)

// renewal is the keep-alive of one lease.
type renewal struct {
	lease      uint64
	hedgeDelay time.Duration
}

func (c *Client) renew(ctx context.Context, lease uint64) (time.Duration, error) {
	r := renewal{lease: lease, hedgeDelay: maxHedgeDelay}
	if deadline, ok := ctx.Deadline(); ok {
		r.hedgeDelay = max(time.Until(deadline)/4, minHedgeDelay)
	}
	ttlMillis, failure := c.keepAlives.call(ctx, r)
	switch {
	case failure != nil:
		return 0, failure
	case ttlMillis == 0:
		return 0, &Error{Code: CodeLeaseEnded, Message: fmt.Sprintf("lease %d has ended, or never existed", lease)}
	}
	return time.Duration(ttlMillis) * time.Millisecond, nil
}

// keepAlive asks one node after the other, but waits only briefly before it asks the next too. So a
// silent node costs no lease, and a slow cluster still gets all the time that there is.
func (n *nodes) keepAlive(ctx context.Context, renewals []renewal) ([]int64, *Error) {
	leases, hedgeDelay := make([]uint64, len(renewals)), maxHedgeDelay
	for i, r := range renewals {
		leases[i], hedgeDelay = r.lease, min(hedgeDelay, r.hedgeDelay)
	}
	type result struct {
		index  int
		answer coordwire.KeptAlive
		err    *Error
	}
	r := prepare(Operations.KeepAllAlive(), &coordwire.KeepAlives{Leases: leases}, nil).call
	r.write = false                 // a lost keep-alive does no harm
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
			case got.err == nil:
				n.settle(first, got.index)
				n.polls.abandon(func(w waiter) bool { return w.node != got.index && (w.isPoll || w.node == first) })
				return got.answer.TTLMillis, nil
			case reported == nil || got.err.Code != CodeUnreachable:
				reported = got.err
			}
		}
	}
	return nil, reported
}

// polls are the requests that wait in the nodes. Their silence is normal, so only other requests
// notice that such a node is lost. A lock that was granted meanwhile would be held, but not used.
type polls struct {
	mu      sync.Mutex
	waiting map[*context.CancelFunc]waiter
}

// waiter describes a request that waits in a node.
type waiter struct {
	node   int // the index of its address
	isPoll bool
}

func (p *polls) add(w waiter, cancel context.CancelFunc) (remove func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.waiting == nil {
		p.waiting = map[*context.CancelFunc]waiter{}
	}
	p.waiting[&cancel] = w
	return func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.waiting, &cancel)
	}
}

// abandon ends the chosen requests. Their callers repeat them.
func (p *polls) abandon(chosen func(waiter) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for cancel, w := range p.waiting {
		if chosen(w) {
			(*cancel)()
		}
	}
}
