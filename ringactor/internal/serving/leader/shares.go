package leader

import (
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// class is a sort of request that has its own share of the leader's time.
type class uint8

const (
	// acceptedWork is all that the cluster has promised to do, and what operators ask for. It is never refused for
	// having waited too long.
	acceptedWork class = iota
	newRequests
	// queries read indexes or ranges of keys.
	queries
	classes
)

// queriesKey is the name under which queries wait. It is no valid UTF-8, so no key has it.
const queriesKey = "\xff"

const (
	// A class that has used maxLead more time than another class lets the other go first.
	maxLead = timeSlice / 2
	// maxCredit bounds the time that a class saves up while it has nothing to do.
	maxCredit = 2 * timeSlice
)

func classOf(q *protocol.Request, ofRuntime bool) class {
	switch m := q.GetMessage(); {
	case ofRuntime && protocol.IsQuery(m):
		return queries
	case ofRuntime, protocol.IsAwaitReply(m), protocol.IsReport(m), protocol.IsForKey(m):
		return acceptedWork
	}
	return newRequests
}

// queueKey returns the name of the keyQueue in which a request waits.
func (r *request) queueKey() string { return r.class.queueKey(r.Key) }

func (c class) queueKey(key string) string {
	if c == queries {
		return queriesKey
	}
	return key
}

// shares decides which key has the next turn. A key waits in the class of its first request. The
// classes get equal time while they all have work, however many keys each has.
type shares struct {
	byClass [classes]rotation
	tickets uint64
	now     time.Duration // when the present turn began
}

// rotation lists the keys of a class in the order of their next turns.
type rotation struct {
	first, last *keyQueue
	used        time.Duration
}

// front returns the key whose turn it is, or nil.
func (s *shares) front() *keyQueue {
	next := &s.byClass[0]
	for i := 1; i < len(s.byClass); i++ {
		if c := &s.byClass[i]; c.first != nil && (next.first == nil || c.precedes(next)) {
			next = c
		}
	}
	return next.first
}

func (c *rotation) precedes(other *rotation) bool {
	if (c.used - other.used).Abs() > maxLead {
		return c.used < other.used
	}
	return c.first.ticket < other.first.ticket
}

// promote moves the keys for which chosen returns true to the front of the rotation.
func (c *rotation) promote(chosen func(*keyQueue) bool) {
	for before := c.first; before != nil && before.next != nil; {
		k := before.next
		if !chosen(k) {
			before = k
			continue
		}
		before.next, k.next, c.first = k.next, c.first, k
		if c.last == k {
			c.last = before
		}
	}
}

func (s *shares) pushKey(k *keyQueue) {
	s.tickets++
	k.class, k.ticket, k.since = k.first.class, s.tickets, max(s.now, k.first.arrived)
	c := &s.byClass[k.class]
	if c.first == nil {
		c.first = k
	} else {
		c.last.next = k
	}
	c.last = k
}

// removeFront removes the key that front has returned.
func (s *shares) removeFront(k *keyQueue) { s.byClass[k.class].first, k.next = k.next, nil }

// charge adds the time of a turn that has just ended to its class. A turn that has blocked counts for at most a second.
func (s *shares) charge(to class, took, now time.Duration) {
	before := s.byClass[to].used
	s.byClass[to].used, s.now = before+min(took, time.Second), now
	for i := range s.byClass {
		s.byClass[i].used = max(s.byClass[i].used, before-maxCredit)
	}
}
