package leader

import (
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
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
	// A hastened turn serves a patient caller, so it doesn't use up the share of the impatient ones. But only maxUncounted
	// in a row are free, which leaves turns for the patient callers of other keys.
	maxUncounted = 2
	// A key with more than hotAbove waiting requests gets no free turns, because it would take them all the time.
	hotAbove = 8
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

// rotation lists the keys of a class. A key gets a new place after each of its turns, so keys whose
// requests have the same timeout take turns.
type rotation struct {
	loadshedding.Order
	used      time.Duration
	uncounted int // hastened turns in a row
}

// keyAt returns the key that has a place in a rotation.
func keyAt(p *loadshedding.Place) *keyQueue {
	return p.Waiter.(*keyQueue) //nolint:forcetypeassert // pushKey has set it
}

// front returns the key whose turn it is. There must be one.
func (s *shares) front() *keyQueue {
	next := &s.byClass[0]
	for i := 1; i < len(s.byClass); i++ {
		if c := &s.byClass[i]; c.Len() > 0 && (next.Len() == 0 || c.precedes(next)) {
			next = c
		}
	}
	return keyAt(next.Next(s.now))
}

func (c *rotation) precedes(other *rotation) bool {
	if (c.used - other.used).Abs() > maxLead {
		return c.used < other.used
	}
	return keyAt(c.Oldest()).ticket < keyAt(other.Oldest()).ticket
}

func (s *shares) pushKey(k *keyQueue) {
	s.tickets++
	k.class, k.ticket, k.since, k.place.Waiter = k.first.class, s.tickets, max(s.now, k.first.arrived), k
	s.byClass[k.class].Add(&k.place, k.first.began(), k.timeout())
}

// timeout returns the key's timeout in its rotation. Accepted work has none.
func (k *keyQueue) timeout() time.Duration {
	if k.class == acceptedWork {
		return 0
	}
	return k.urgent.wholeTimeout()
}

// isHastened reports whether the key's first request owes its place to a less patient one closely behind it.
func (k *keyQueue) isHastened() bool {
	return k.count <= hotAbove && loadshedding.ClassOf(k.timeout()) < loadshedding.ClassOf(k.first.wholeTimeout())
}

// noteUrgent moves a key forward if its new last request has a shorter timeout than the others.
func (s *shares) noteUrgent(k *keyQueue, r *request) {
	if shortest := k.urgent.wholeTimeout(); r.timeout > 0 && (shortest == 0 || r.wholeTimeout() <= shortest+shortest/4) {
		k.urgent = r
		s.byClass[k.class].Hasten(&k.place, k.timeout())
	}
}

// removeFront removes the key that front has returned.
func (s *shares) removeFront(k *keyQueue) { s.byClass[k.class].Remove(&k.place) }

// charge adds the time of a turn that has just ended to its class. A turn that has blocked counts for at most a second.
func (s *shares) charge(to class, wasHastened bool, took, now time.Duration) {
	took = min(took, time.Second)
	if c := &s.byClass[to]; wasHastened && c.uncounted < maxUncounted {
		c.uncounted++
	} else {
		c.uncounted = 0
		c.ServedFor(took)
	}
	before := s.byClass[to].used
	s.byClass[to].used, s.now = before+took, now
	for i := range s.byClass {
		s.byClass[i].used = max(s.byClass[i].used, before-maxCredit)
	}
}
