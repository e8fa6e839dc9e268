package readindex

import (
	"encoding/binary"
	"slices"
)

// requestsMax is how many read indexes a replica requests at a time.
const requestsMax = 8

// contextBytes is the size of a request's context: the instance, and the number of the request.
const contextBytes = 16

// Queue has the reads that wait. R identifies a read for the caller.
//
// A read may use the index of any request that was made after it had arrived. Requests are numbered, and each read
// remembers only the first such number. So asking again costs no memory, and never cancels an answer that is on its way.
type Queue[R any] struct {
	instance, counter uint64
	count             int        // of all reads
	queued            []*read[R] // they wait for a request
	requested         []*read[R] // they wait for an answer, in the order of their first requests
	confirmed         []*read[R] // they wait for entries
	requests          []request  // that are neither answered nor overdue
}

type read[R any] struct {
	value        R
	needsEntries bool
	firstRequest uint64
	index        uint64
	deadline     uint64
}

// request asks the leader for a read index.
type request struct {
	number uint64
	retry  uint64 // when it is overdue
}

// Reset removes all reads. instance is a number that no earlier start of this replica had.
func (q *Queue[R]) Reset(instance uint64) { *q = Queue[R]{instance: instance} }

// Len returns the number of reads.
func (q *Queue[R]) Len() int { return q.count }

// Add adds a read. If it needs no entries, it only asks for the read index.
func (q *Queue[R]) Add(value R, needsEntries bool, deadline uint64) {
	q.count++
	q.queued = append(q.queued, &read[R]{value: value, needsEntries: needsEntries, deadline: deadline})
}

// CanRequest reports whether reads wait for a request, and another request is allowed.
func (q *Queue[R]) CanRequest() bool {
	allOverdue := len(q.requested) > 0 && len(q.requests) == 0
	return allOverdue || len(q.queued) > 0 && len(q.requests) < requestsMax
}

// Request returns the context of a request for all reads that wait for one. If it isn't confirmed, they are requested again from the time retry on. A context is
// never used twice, not even by a later start of this replica, because a late answer to an earlier request would be stale for newer reads.
func (q *Queue[R]) Request(retry uint64) []byte {
	q.counter++
	context := make([]byte, contextBytes)
	binary.BigEndian.PutUint64(context, q.instance)
	binary.BigEndian.PutUint64(context[8:], q.counter)
	q.requests = append(q.requests, request{number: q.counter, retry: retry})
	for _, r := range q.queued {
		r.firstRequest = q.counter
	}
	q.requested = append(q.requested, q.queued...)
	q.queued = nil
	return context
}

// numberOf returns the number of a request, or 0 if this start of the replica has not made it.
func (q *Queue[R]) numberOf(context []byte) uint64 {
	if len(context) != contextBytes || binary.BigEndian.Uint64(context) != q.instance {
		return 0
	}
	if number := binary.BigEndian.Uint64(context[8:]); number <= q.counter {
		return number
	}
	return 0
}

// Confirm gives an index to all reads that arrived before a request. It removes and returns those that can be answered now. applying is the last entry that
// the state machine has. known is false if nothing waits for this request, for example because a later one was answered first.
func (q *Queue[R]) Confirm(context []byte, index, applying uint64) (due []R, known bool) {
	number := q.numberOf(context)
	covered := 0
	for covered < len(q.requested) && q.requested[covered].firstRequest <= number {
		covered++
	}
	known = covered > 0 || len(q.requests) > 0 && q.requests[0].number <= number
	q.requests = slices.DeleteFunc(q.requests, func(r request) bool { return r.number <= number })
	for _, r := range q.requested[:covered] {
		r.index = index
		if r.needsEntries && r.index > applying {
			q.confirmed = append(q.confirmed, r)
			continue
		}
		q.count--
		due = append(due, r.value)
	}
	q.requested = slices.Delete(q.requested, 0, covered)
	return due, known
}

// EntriesApplying removes and returns the confirmed reads whose entries the state machine has by now.
func (q *Queue[R]) EntriesApplying(applying uint64) (due []R) {
	q.confirmed = slices.DeleteFunc(q.confirmed, func(r *read[R]) bool {
		if r.index > applying {
			return false
		}
		q.count--
		due = append(due, r.value)
		return true
	})
	return due
}

// Expire removes and returns the reads whose deadline is over. Overdue requests make room for new ones, but their answers still count.
func (q *Queue[R]) Expire(now uint64) (expired []R) {
	if q.count == 0 {
		return nil
	}
	late := func(r *read[R]) bool {
		if now < r.deadline {
			return false
		}
		q.count--
		expired = append(expired, r.value)
		return true
	}
	q.queued = slices.DeleteFunc(q.queued, late)
	q.confirmed = slices.DeleteFunc(q.confirmed, late)
	q.requested = slices.DeleteFunc(q.requested, late)
	q.requests = slices.DeleteFunc(q.requests, func(r request) bool { return now >= r.retry || len(q.requested) == 0 })
	return expired
}

// RequestAgain makes all requests overdue, so that a new leader is asked at once.
func (q *Queue[R]) RequestAgain() {
	q.requests = nil
}

// Clear removes and returns all reads.
func (q *Queue[R]) Clear() []R {
	reads := slices.Concat(q.queued, q.confirmed, q.requested)
	*q = Queue[R]{instance: q.instance, counter: q.counter}
	values := make([]R, len(reads))
	for i, r := range reads {
		values[i] = r.value
	}
	return values
}
