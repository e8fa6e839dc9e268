package loadshedding

import (
	"iter"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/priority"
)

const (
	// shareTurns is roughly how many recent turns count towards the share of a class.
	shareTurns = 64
	// Shares are fixed-point numbers, so that all processors compute the same order.
	allTurns = 1 << 16
	// meanWeight is the share that a turn of the mean length adds. maxWeight keeps one long turn from erasing all others.
	meanWeight, maxWeight = allTurns / shareTurns, allTurns / 2
	// lightShare is the most that a light class may use.
	lightShare = allTurns / 3
	// lightUntil is the part of the oldest waiter's timeout after which no class counts as light.
	lightUntil = allTurns * 7 / 8
)

// Order says who has the next turn in a queue whose callers have different timeouts. Its zero value is empty.
//
// Waiters are served in the order of their arrival, with two exceptions. The first waiter of a [Class] may go ahead if
// it is urgent, which means that its answer would otherwise take more than half of its timeout. It may also go ahead
// of more patient waiters if its class is light, which means that it has had little of the recent time. Among these
// and the oldest waiter, the class with the smallest share wins, so the classes share an overloaded queue equally.
//
// Serving the earliest deadline wouldn't do. Callers in a loop come back as soon as they are answered, and so take
// every turn that they are offered. For the same reason, the share that counts as light shrinks to nothing as the
// oldest waiter's deadline approaches.
type Order struct {
	// Line judges the waiters that Next returns.
	Line Line

	oldest, newest *Place
	classes        []*classQueue // those with waiters or recent turns
	promoted       classQueue
	next           *Place // what Next has chosen, until it is removed
	chosen         *classQueue
	count          int
	arrivals       uint64
	meanTurn       time.Duration
}

// classQueue contains the waiters of one class.
type classQueue struct {
	class   Class
	waiters priority.Queue[*Place]
	share   int64 // of the recent time
}

// A Place is the position of a waiter in an [Order].
type Place struct {
	priority.Slot
	// Waiter is what the place belongs to. Order doesn't look at it.
	Waiter any

	older, newer   *Place
	in             *classQueue // nil unless it waits
	since, timeout time.Duration
	arrival        uint64
}

// Before implements [priority.Element].
func (p *Place) Before(other *Place) bool { return p.arrival < other.arrival }

// Len returns the number of waiters.
func (o *Order) Len() int { return o.count }

// Add puts a waiter at the end. Its timeout counts from since, and never ends if it is 0.
func (o *Order) Add(p *Place, since, timeout time.Duration) {
	o.arrivals++
	o.count++
	p.since, p.timeout, p.arrival, p.older, p.newer = since, timeout, o.arrivals, o.newest, nil
	if o.newest == nil {
		o.oldest = p
	} else {
		o.newest.newer = p
	}
	o.newest, p.in = p, o.queueOf(ClassOf(timeout))
	p.in.waiters.Push(p)
}

func (o *Order) queueOf(class Class) *classQueue {
	for _, c := range o.classes {
		if c.class == class {
			return c
		}
	}
	c := &classQueue{class: class}
	o.classes = append(o.classes, c)
	return c
}

// Remove takes out a waiter, if it is there.
func (o *Order) Remove(p *Place) {
	if p.in == nil {
		return
	}
	p.in.waiters.Remove(p)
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
	p.older, p.newer, p.in, o.next = nil, nil, nil, nil
	o.count--
}

// Hasten gives a waiter another timeout, if that is in a lower class.
func (o *Order) Hasten(p *Place, timeout time.Duration) {
	if class := ClassOf(timeout); p.in != nil && class < p.in.class {
		p.timeout = timeout
		o.move(p, o.queueOf(class))
	}
}

// Promote puts a waiter before all others.
func (o *Order) Promote(p *Place) { o.move(p, &o.promoted) }

func (o *Order) move(p *Place, to *classQueue) {
	p.in.waiters.Remove(p)
	p.in, o.next = to, nil
	to.waiters.Push(p)
}

// Next returns the waiter whose turn it is, or nil. It keeps to its choice until a waiter is removed or moved forward.
func (o *Order) Next(now time.Duration) *Place {
	if o.oldest == nil {
		return nil
	}
	if o.next == nil {
		o.next = o.choose(now)
		o.chosen = o.queueOf(ClassOf(o.next.timeout))
	}
	o.Line.longestWait = now - o.oldest.since
	return o.next
}

func (o *Order) choose(now time.Duration) *Place {
	if o.promoted.waiters.Len() > 0 {
		return o.promoted.waiters.First()
	}
	best, light := o.oldest, int64(lightShare)
	if best.timeout > 0 {
		light = min(light, lightUntil-int64(allTurns*(now-best.since)/best.timeout))
	}
	for _, c := range o.classes {
		if c.waiters.Len() == 0 || c.share >= best.in.share {
			continue
		}
		if p := c.waiters.First(); c.share < light && o.isLeastPatient(p) || o.Line.isUrgent(now-p.since, p.timeout) {
			best = p
		}
	}
	return best
}

// isLeastPatient reports whether all who came before a waiter have longer timeouts.
func (o *Order) isLeastPatient(p *Place) bool {
	return !slices.ContainsFunc(o.classes, func(c *classQueue) bool {
		return c.class < p.in.class && c.waiters.Len() > 0 && c.waiters.First().Before(p)
	})
}

// Served counts a turn for the waiter that Next has returned last. A refusal isn't a turn, or a flood would use up
// the share of its class.
func (o *Order) Served() { o.addShare(meanWeight) }

// ServedFor is like Served, but the turn counts by its length. Otherwise a class with quick turns would get only as many
// as a class with slow ones, and so hardly any time.
func (o *Order) ServedFor(took time.Duration) {
	took = max(took, time.Microsecond) // a coarse clock may not have moved
	if o.meanTurn == 0 {
		o.meanTurn = took
	}
	o.meanTurn += (took - o.meanTurn) / shareTurns
	weight := int64(meanWeight * took / o.meanTurn)
	o.addShare(min(weight, maxWeight))
}

// addShare takes a part of all shares, and gives it to the chosen class.
func (o *Order) addShare(weight int64) {
	o.classes = slices.DeleteFunc(o.classes, func(c *classQueue) bool {
		return c != o.chosen && c.share < shareTurns && c.waiters.Len() == 0
	})
	for _, c := range o.classes {
		c.share -= c.share * weight / allTurns
		if c == o.chosen {
			c.share += weight
		}
	}
}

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
