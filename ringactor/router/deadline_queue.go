package router

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/pacing/priority"
)

// deadlineQueue orders requests as [request.Before] does. The zero value is empty.
//
// Requests with the default timeout arrive in the order of their deadlines, so they stand in a linked list. Only the
// others need a heap. That matters for a burst of sends: thousands wait, and they are confirmed oldest first, which is
// the most expensive removal from a heap.
type deadlineQueue struct {
	heap       priority.Queue[*request]
	head, tail *request
}

// deadlinePlace is where a request is in a [deadlineQueue].
type deadlinePlace struct {
	priority.Slot
	earlier, later *request // its neighbours in the list
}

// Before orders requests by their deadlines, and then by their arrival.
func (q *request) Before(other *request) bool {
	return q.deadline < other.deadline || q.deadline == other.deadline && q.number < other.number
}

func (d *deadlineQueue) push(q *request) {
	switch {
	case q.deadline != q.arrived+DefaultTimeout, d.tail != nil && q.Before(d.tail):
		d.heap.Push(q)
		return
	case d.tail == nil:
		d.head = q
	default:
		d.tail.later = q
	}
	q.earlier = d.tail
	d.tail = q
}

func (d *deadlineQueue) isListed(q *request) bool { return q.earlier != nil || d.head == q }

func (d *deadlineQueue) contains(q *request) bool { return d.isListed(q) || d.heap.Contains(q) }

// remove takes a request out of the queue, if it is there.
func (d *deadlineQueue) remove(q *request) {
	if !d.isListed(q) {
		d.heap.Remove(q)
		return
	}
	if q.earlier == nil {
		d.head = q.later
	} else {
		q.earlier.later = q.later
	}
	if q.later == nil {
		d.tail = q.earlier
	} else {
		q.later.earlier = q.earlier
	}
	q.earlier, q.later = nil, nil
}

// first returns the request with the earliest deadline, or nil if there is none.
func (d *deadlineQueue) first() *request {
	if d.heap.Len() > 0 && (d.head == nil || d.heap.First().Before(d.head)) {
		return d.heap.First()
	}
	return d.head
}

// all returns a new slice with the requests, in no useful order.
func (d *deadlineQueue) all() []*request {
	all := slices.Clone(d.heap.All())
	for q := d.head; q != nil; q = q.later {
		all = append(all, q)
	}
	return all
}
