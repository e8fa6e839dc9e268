// Package budget bounds the memory that Kafka's clients can make a node use, and recycles their buffers.
package budget

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/fairshare"
)

// The node's memory budget for Kafka's clients is 256 MiB, in four pools. See DESIGN.md for why they can't deadlock.
const (
	Requests = 64 << 20
	Batches  = 64 << 20
	Answers  = 96 << 20
	Ahead    = 32 << 20
	// Allowance is what one request and one answer of each connection may take outside the budget, so that a heartbeat
	// never waits for memory.
	Allowance = 16 << 10
)

// A Pool is a part of the memory budget. To rule out deadlocks, a request must hold nothing of a pool while it waits for it,
// unless that comes back without the request's help.
//
// Each user who waits has a queue, and the queue that has been granted the fewest bytes is next. So a user with one
// claim waits for about one claim of each other user, however many connections those have.
//
// A flood of large claims must not delay a quiet client, so they leave a sixteenth of the pool free, and the smallest waiter
// of a queue goes first. Nobody starves: once the oldest waiter has been overtaken by a quarter of the pool, only small
// claims pass it, and after half of the pool none do. A claim is small if it is at most 1/256 of the pool.
//
// Say that a pool of 1,600 bytes is full, and claims for 700, 160, 150, 140 and 170 arrive in this order. As memory comes back,
// 140, 150 and 160 are granted. They add up to more than 400, so the 700 is next, and the 170 has to wait for it.
type Pool struct {
	Capacity int
	inUse    actors.Gauge
	waits    actors.Counter

	mu     sync.Mutex
	used   int
	queues []*queue // none is empty
}

type queue struct {
	user      string
	waiters   []*waiter // the oldest first
	overtaken int
	// granted counts bytes. A new queue begins with the lowest count of the others, so that nobody saves up a lead.
	granted int64
}

func byGranted(a, b *queue) int { return cmp.Compare(a.granted, b.granted) }

type waiter struct {
	bytes   int
	granted chan struct{}
}

// NewPool returns an empty pool. The name is the label of its metrics.
func NewPool(name string, capacity int, metrics actors.Metrics) *Pool {
	return &Pool{
		Capacity: capacity,
		inUse:    metrics.Gauge("rivven_kafka_memory_bytes", "Memory that Kafka's clients use of the node's budget for them.", "pool", name),
		waits:    metrics.Counter("rivven_kafka_memory_waits_total", "Times that one of Kafka's clients found no room in the budget.", "pool", name),
	}
}

// Take waits for room, in the queue of the user of ctx. It fails only if ctx ends first.
func (p *Pool) Take(ctx context.Context, bytes int) error {
	p.mu.Lock()
	if p.takeAtOnce(bytes) {
		p.mu.Unlock()
		return nil
	}
	w := &waiter{bytes: bytes, granted: make(chan struct{})}
	q := p.queueOf(fairshare.UserOf(ctx))
	q.waiters = append(q.waiters, w)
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
	i := slices.Index(q.waiters, w)
	if i < 0 {
		return nil // it was granted meanwhile
	}
	p.remove(q, i)
	p.grant()
	return ctx.Err()
}

func (p *Pool) queueOf(user string) *queue {
	if i := slices.IndexFunc(p.queues, func(q *queue) bool { return q.user == user }); i >= 0 {
		return p.queues[i]
	}
	q := &queue{user: user}
	if len(p.queues) > 0 {
		q.granted = slices.MinFunc(p.queues, byGranted).granted
	}
	p.queues = append(p.queues, q)
	return q
}

func (p *Pool) remove(q *queue, i int) {
	q.waiters = slices.Delete(q.waiters, i, i+1)
	p.queues = slices.DeleteFunc(p.queues, func(q *queue) bool { return len(q.waiters) == 0 })
}

// TryTake takes room only if that needs no waiting.
func (p *Pool) TryTake(bytes int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.takeAtOnce(bytes) {
		p.waits.Add(1)
		return false
	}
	return true
}

// Adjust gives memory back if bytes is negative. Otherwise it counts memory that is in use already, even beyond the capacity.
func (p *Pool) Adjust(bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.add(bytes)
	p.grant()
}

// IsContended reports whether the pool is too small for its users.
func (p *Pool) IsContended() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queues) > 0 || p.used > p.Capacity
}

// Used returns the bytes that have been taken and not given back.
func (p *Pool) Used() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.used
}

// IsHalfFull tells users that might hold their memory for long to leave the rest to others.
func (p *Pool) IsHalfFull() bool { return p.Used() > p.Capacity/2 }

func (p *Pool) isSmall(bytes int) bool { return bytes <= p.Capacity/256 }

func (p *Pool) takeAtOnce(bytes int) bool {
	refuses := func(q *queue) bool { return !p.isSmall(bytes) || q.overtaken >= p.Capacity/2 }
	if !p.fits(bytes) || slices.ContainsFunc(p.queues, refuses) {
		return false
	}
	for _, q := range p.queues {
		q.overtaken += bytes
	}
	p.add(bytes)
	return true
}

func (p *Pool) fits(bytes int) bool {
	limit := p.Capacity
	if !p.isSmall(bytes) {
		limit -= p.Capacity / 16
	}
	return p.used+min(bytes, p.Capacity/2) <= limit // what is huge would otherwise wait until nobody else has anything
}

func (p *Pool) add(bytes int) {
	p.used += bytes
	p.inUse.Set(float64(p.used))
}

func (p *Pool) grant() {
	for len(p.queues) > 0 {
		q := slices.MinFunc(p.queues, byGranted)
		next := q.waiters[0]
		if q.overtaken < p.Capacity/4 {
			next = slices.MinFunc(q.waiters, func(a, b *waiter) int { return cmp.Compare(a.bytes, b.bytes) })
		}
		if !p.fits(next.bytes) {
			return
		}
		i := slices.Index(q.waiters, next)
		if i == 0 {
			q.overtaken = 0
		} else {
			q.overtaken += next.bytes
		}
		q.granted += int64(next.bytes)
		p.remove(q, i)
		p.add(next.bytes)
		close(next.granted)
	}
}

// An Account says how much of a pool one connection holds.
type Account struct {
	Pool *Pool
	Held atomic.Int64
}

// IsInTheWay reports whether others need the memory that the connection holds.
func (a *Account) IsInTheWay() bool { return a.Held.Load() > 0 && a.Pool.IsContended() }

// A Claim is the memory that one request holds in an account. It isn't safe for concurrent use.
type Claim struct {
	Account *Account
	Bytes   int
}

// Await replaces the claim with one of the given size. It gives back first, so it never waits while it holds memory.
func (c *Claim) Await(ctx context.Context, bytes int) error {
	c.Set(0)
	if err := c.Account.Pool.Take(ctx, bytes); err != nil {
		return err
	}
	c.note(bytes)
	return nil
}

// TryGrow makes the claim at least as large as bytes, if that takes no waiting.
func (c *Claim) TryGrow(bytes int) bool {
	if bytes <= c.Bytes {
		return true
	}
	if !c.Account.Pool.TryTake(bytes - c.Bytes) {
		return false
	}
	c.note(bytes)
	return true
}

// Set changes the claim to what is really in use, without waiting.
func (c *Claim) Set(bytes int) {
	if bytes != c.Bytes {
		c.Account.Pool.Adjust(bytes - c.Bytes)
		c.note(bytes)
	}
}

func (c *Claim) note(bytes int) {
	c.Account.Held.Add(int64(bytes - c.Bytes))
	c.Bytes = bytes
}
