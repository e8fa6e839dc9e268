package leader

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
)

// queue holds the requests that wait for their evaluation. The keys take turns, so a key with many requests delays
// another key by only one call of the handler, or by a few if that key's caller is more patient. The requests of a key
// keep their order, except as [overtaking] and [waiting.enqueueRepeat] describe.
type queue struct {
	shares
	byKey map[string]*keyQueue
	count int // waiting requests, except those of parked keys and those in aside
	// aside holds the requests that wait for a locked key. Other requests for the same key may overtake them.
	aside      map[string][]*request
	asideCount int
}

// keyQueue is the list of waiting requests for one key, in order of arrival.
type keyQueue struct {
	first *request
	last  *request
	count int
	took  time.Duration // how long the key's last call of the handler took

	// urgent is the last of the requests with the shortest timeout, give or take a quarter. The key waits with that timeout, so
	// that a patient request doesn't hold up an impatient one that comes after it.
	urgent *request

	// These fields are the key's place in the rotation of its class, and the time at which it got that place.
	place  loadshedding.Place
	ticket uint64
	since  time.Duration
	class  class

	// parked is set while the key's records are read from the disk, or its request is put off. It takes no turns meanwhile.
	parked bool
}

func (q *queue) push(r *request) { q.add(r, false) }

// add queues a request. If no other request waits for its key, park says whether the key is parked.
func (q *queue) add(r *request, park bool) *keyQueue {
	k := q.byKey[r.queueKey()]
	if k == nil {
		if q.byKey == nil {
			q.byKey = map[string]*keyQueue{}
		}
		k = &keyQueue{first: r, urgent: r, parked: park}
		q.byKey[r.queueKey()] = k
		if !park {
			q.pushKey(k)
		}
	} else {
		k.last.next = r
		q.noteUrgent(k, r)
	}
	k.last = r
	k.count++
	if !k.parked {
		q.count++
	}
	return k
}

// parkFirst takes the key whose turn it is out of the rotation, until unpark is called.
func (q *queue) parkFirst() *keyQueue {
	k := q.front()
	q.removeFront(k)
	k.parked = true
	q.count -= k.count
	return k
}

// unpark puts a parked key back into the rotation. It does nothing if the key isn't parked in this queue.
func (q *queue) unpark(k *keyQueue) {
	if k.parked && q.byKey[k.first.queueKey()] == k {
		k.parked = false
		q.count += k.count
		q.pushKey(k)
	}
}

// pop removes the next request, which is q.front().first. The queue must not be empty.
func (q *queue) pop() *request { return q.take(q.front(), false) }

// take removes the first request of the key in front. Unless the key keeps its turn, it goes to the back.
func (q *queue) take(k *keyQueue, keepsTurn bool) *request {
	r := k.first
	k.first, r.next = r.next, nil
	if k.urgent == r {
		k.urgent = k.first
	}
	k.count--
	q.count--
	switch {
	case k.count == 0:
		q.removeFront(k)
		k.last = nil
		delete(q.byKey, r.queueKey())
	case !keepsTurn:
		q.removeFront(k)
		q.pushKey(k)
	}
	return r
}

// setAside moves a key's first request to aside, where it waits for the lock. The key keeps its turn. A request
// that has come back from its router gets the place that its age gives it.
func (q *queue) setAside(k *keyQueue) {
	if q.aside == nil {
		q.aside = map[string][]*request{}
	}
	r := q.take(k, true)
	line := q.aside[r.Key]
	at := len(line)
	if r.wakes && !r.yields {
		at = 0
	}
	r.yields = false
	for at > 0 && r.isOlderThan(line[at-1]) {
		at--
	}
	q.aside[r.Key] = slices.Insert(line, at, r)
	q.asideCount++
}

// restore requeues the requests that waited for a key's lock, ahead of the key's other requests.
func (q *queue) restore(key string) {
	aside := q.aside[key]
	delete(q.aside, key)
	q.asideCount -= len(aside)
	for _, r := range slices.Backward(aside) {
		if k := q.byKey[key]; k != nil {
			q.pushFirst(k, r)
		} else {
			q.push(r)
		}
	}
}

func (q *queue) pushFirst(k *keyQueue, r *request) {
	r.next, k.first = k.first, r
	k.count++
	if !k.parked {
		q.count++
	}
}

func (q *queue) countOf(key string) int {
	if k := q.byKey[key]; k != nil {
		return k.count + len(q.aside[key])
	}
	return len(q.aside[key])
}

// putBack queues requests again, in the order of their arrival.
func (q *queue) putBack(requests []*request) {
	for _, r := range q.takeAll(requests) {
		q.push(r)
	}
}

// takeAll empties the queue. It returns the queued requests together with the given requests, in the
// order of their arrival.
func (q *queue) takeAll(requests []*request) []*request {
	for _, key := range slices.Sorted(maps.Keys(q.aside)) {
		q.restore(key)
	}
	for _, k := range inOrder(q.byKey) {
		q.unpark(k)
	}
	for q.count > 0 {
		requests = append(requests, q.pop())
	}
	slices.SortFunc(requests, func(a, b *request) int { return cmp.Compare(a.order, b.order) })
	return requests
}
