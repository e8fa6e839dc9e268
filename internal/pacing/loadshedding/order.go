package loadshedding

import (
	"iter"
	"math"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/priority"
)

// oldestEvery is how often the caller that has waited longest goes first: once in this many turns.
const oldestEvery = 4

// Order says who has the next turn in a queue whose callers have different timeouts. Its zero value is empty.
//
// In the order of arrival, patient callers could keep the queue so long that impatient ones never get an answer. In the
// order of deadlines, a flood of impatient callers would hold up the patient ones until their time is nearly over. So most
// turns go to the earliest deadline, and the others to the longest wait. With equal timeouts, the two orders are the same.
type Order struct {
	oldest, newest *Place
	byDeadline     priority.Queue[*Place]
	turns          int
	arrivals       uint64
}

// A Place is the position of a waiter in an [Order].
type Place struct {
	priority.Slot
	// Waiter is what the place belongs to. Order doesn't look at it.
	Waiter any

	older, newer *Place
	deadline     time.Duration
	arrival      uint64
}

// Before implements [priority.Element].
func (p *Place) Before(other *Place) bool {
	return p.deadline < other.deadline || p.deadline == other.deadline && p.arrival < other.arrival
}

// Deadline returns the end of a wait that begins at a time. A timeout of 0 never ends.
func Deadline(since, timeout time.Duration) time.Duration {
	if timeout == 0 {
		return math.MaxInt64
	}
	return since + timeout
}

// Len returns the number of waiters.
func (o *Order) Len() int { return o.byDeadline.Len() }

// Add puts a waiter at the end.
func (o *Order) Add(p *Place, deadline time.Duration) {
	o.arrivals++
	p.deadline, p.arrival, p.older, p.newer = deadline, o.arrivals, o.newest, nil
	if o.newest == nil {
		o.oldest = p
	} else {
		o.newest.newer = p
	}
	o.newest = p
	o.byDeadline.Push(p)
}

// Remove takes out a waiter, if it is there.
func (o *Order) Remove(p *Place) {
	if !o.byDeadline.Contains(p) {
		return
	}
	o.byDeadline.Remove(p)
	if p.older == nil {
		o.oldest = p.newer
	} else {
		p.older.newer = p.newer
	}
	if p.newer == nil {
		o.newest = p.older
	} else {
		p.newer.older = p.older
	}
	p.older, p.newer = nil, nil
}

// Hasten gives a waiter another deadline, if that is earlier.
func (o *Order) Hasten(p *Place, deadline time.Duration) {
	if deadline < p.deadline {
		p.deadline = deadline
		o.byDeadline.Fix(p)
	}
}

// Promote puts a waiter before all others.
func (o *Order) Promote(p *Place) {
	o.Hasten(p, math.MinInt64)
}

// Next returns the waiter whose turn it is, or nil.
func (o *Order) Next() *Place {
	if o.oldest == nil {
		return nil
	}
	if first := o.byDeadline.First(); o.turns%oldestEvery != 0 || first.deadline == math.MinInt64 {
		return first
	}
	return o.oldest
}

// Served counts a turn. A refusal isn't one, or a flood would use up the turns of its order.
func (o *Order) Served() { o.turns++ }

// Oldest returns the waiter that came first, or nil.
func (o *Order) Oldest() *Place { return o.oldest }

// All returns the waiters in the order of their arrival. None may be added or removed meanwhile.
func (o *Order) All() iter.Seq[*Place] {
	return func(yield func(*Place) bool) {
		for p := o.oldest; p != nil && yield(p); p = p.newer {
			continue
		}
	}
}
