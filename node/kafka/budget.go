package kafka

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/actors"
)

// The node's memory budget for Kafka's clients is 256 MiB, in four pools. See DESIGN.md for why they can't deadlock.
const (
	requestsBudget = 64 << 20
	batchesBudget  = 64 << 20
	answersBudget  = 96 << 20
	aheadBudget    = 32 << 20
	// allowance is what one request and one answer of each connection may take outside the budget, so that a heartbeat
	// never waits for memory.
	allowance = 16 << 10
)

// A pool is a part of the memory budget. Whoever waits for a pool must hold nothing of it that it would give back only afterwards.
//
// A flood of large requests must not delay a quiet client, so they leave a sixteenth of the pool free, and the smallest waiter
// goes first. Nobody starves: once the oldest waiter has been overtaken by a quarter of the pool, only small claims
// pass it, and after half of the pool none do.
type pool struct {
	capacity int
	inUse    actors.Gauge
	waits    actors.Counter

	mu        sync.Mutex
	used      int
	waiters   []*waiter // the oldest first
	overtaken int
}

type waiter struct {
	bytes   int
	granted chan struct{}
}

func newPool(name string, capacity int, metrics actors.Metrics) *pool {
	return &pool{
		capacity: capacity,
		inUse:    metrics.Gauge("rivven_kafka_memory_bytes", "Memory that Kafka's clients use of the node's budget for them.", "pool", name),
		waits:    metrics.Counter("rivven_kafka_memory_waits_total", "Times that one of Kafka's clients found no room in the budget.", "pool", name),
	}
}

// take waits for room. It fails only if ctx ends first.
func (p *pool) take(ctx context.Context, bytes int) error {
	p.mu.Lock()
	if p.takeAtOnce(bytes) {
		p.mu.Unlock()
		return nil
	}
	w := &waiter{bytes: bytes, granted: make(chan struct{})}
	p.waiters = append(p.waiters, w)
	p.grant()
	p.mu.Unlock()
	p.waits.Add(1)

	select {
	case <-w.granted:
		return nil
	case <-ctx.Done():
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	i := slices.Index(p.waiters, w)
	if i < 0 {
		return nil // it was granted meanwhile
	}
	p.waiters = slices.Delete(p.waiters, i, i+1)
	p.grant()
	return ctx.Err()
}

// tryTake takes room only if that needs no waiting.
func (p *pool) tryTake(bytes int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.takeAtOnce(bytes) {
		p.waits.Add(1)
		return false
	}
	return true
}

// adjust gives memory back if bytes is negative. Otherwise it counts memory that is in use already, even beyond the capacity.
func (p *pool) adjust(bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.add(bytes)
	p.grant()
}

// isContended reports whether the pool is too small for its users.
func (p *pool) isContended() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.waiters) > 0 || p.used > p.capacity
}

// inUseNow returns the bytes that have been taken and not given back.
func (p *pool) inUseNow() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

func (p *pool) isHalfFull() bool { return p.inUseNow() > p.capacity/2 }

func (p *pool) isSmall(bytes int) bool { return bytes <= p.capacity/256 }

func (p *pool) takeAtOnce(bytes int) bool {
	mayPass := p.isSmall(bytes) && p.overtaken < p.capacity/2
	if !p.fits(bytes) || len(p.waiters) > 0 && !mayPass {
		return false
	}
	if len(p.waiters) > 0 {
		p.overtaken += bytes
	}
	p.add(bytes)
	return true
}

func (p *pool) fits(bytes int) bool {
	limit := p.capacity
	if !p.isSmall(bytes) {
		limit -= p.capacity / 16
	}
	return p.used+min(bytes, p.capacity/2) <= limit // what is huge would otherwise wait until nobody else has anything
}

func (p *pool) add(bytes int) {
	p.used += bytes
	p.inUse.Set(float64(p.used))
}

func (p *pool) grant() {
	for len(p.waiters) > 0 {
		next := p.waiters[0]
		if p.overtaken < p.capacity/4 {
			next = slices.MinFunc(p.waiters, func(a, b *waiter) int { return cmp.Compare(a.bytes, b.bytes) })
		}
		if !p.fits(next.bytes) {
			return
		}
		i := slices.Index(p.waiters, next)
		if i == 0 {
			p.overtaken = 0
		} else {
			p.overtaken += next.bytes
		}
		p.waiters = slices.Delete(p.waiters, i, i+1)
		p.add(next.bytes)
		close(next.granted)
	}
}

// An account says how much of a pool one connection holds.
type account struct {
	pool *pool
	held atomic.Int64
}

// isInTheWay reports whether others need the memory that the connection holds.
func (a *account) isInTheWay() bool { return a.held.Load() > 0 && a.pool.isContended() }

// A claim is the memory that one request holds in an account. It isn't safe for concurrent use.
type claim struct {
	account *account
	bytes   int
}

// await replaces the claim with one of the given size. It gives back first, so it never waits while it holds memory.
func (c *claim) await(ctx context.Context, bytes int) error {
	c.set(0)
	if err := c.account.pool.take(ctx, bytes); err != nil {
		return err
	}
	c.note(bytes)
	return nil
}

// tryGrow makes the claim at least as large as bytes, if that takes no waiting.
func (c *claim) tryGrow(bytes int) bool {
	if bytes <= c.bytes {
		return true
	}
	if !c.account.pool.tryTake(bytes - c.bytes) {
		return false
	}
	c.note(bytes)
	return true
}

// set changes the claim to what is really in use, without waiting.
func (c *claim) set(bytes int) {
	if bytes != c.bytes {
		c.account.pool.adjust(bytes - c.bytes)
		c.note(bytes)
	}
}

func (c *claim) note(bytes int) {
	c.account.held.Add(int64(bytes - c.bytes))
	c.bytes = bytes
}
