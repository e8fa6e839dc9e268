package router

import (
	"cmp"
	"container/heap"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// deadlines holds all requests that are not answered yet. One timer serves them.
type deadlines struct {
	queue requestHeap
	timer actors.Timer
	armed *deadlineReached // nil while no timer runs
}

// deadlineReached is the timer's message. One that is not the armed one is ignored.
type deadlineReached struct{ at time.Duration }

func (d *deadlines) add(ctx actor.Context, r *router, q *request) {
	heap.Push(&d.queue, q)
	d.arm(ctx, r)
}

func (d *deadlines) remove(q *request) { heap.Remove(&d.queue, q.heapIndex) }

// arm sets the timer to the first deadline. A timer that is too early stays, because most requests are answered long before their deadline.
func (d *deadlines) arm(ctx actor.Context, r *router) {
	if len(d.queue) == 0 {
		return
	}
	first := d.queue[0].deadline
	if d.armed != nil {
		if d.armed.at <= first {
			return
		}
		d.timer.Stop()
	}
	d.armed = &deadlineReached{first}
	d.timer = r.env.After(first-r.env.Boot(), ctx.Self(), d.armed)
}

// all returns the requests in the order of their arrival.
func (d *deadlines) all() []*request {
	all := slices.Clone(d.queue)
	slices.SortFunc(all, func(a, b *request) int { return cmp.Compare(a.number, b.number) })
	return all
}

func (r *router) onDeadline(ctx actor.Context, m *deadlineReached) {
	if m != r.deadlines.armed {
		return
	}
	r.deadlines.armed = nil
	now := r.env.Boot()
	for len(r.deadlines.queue) > 0 && r.deadlines.queue[0].deadline <= now {
		q := r.deadlines.queue[0]
		failure := q.unanswered(q.route.whyWaiting(q))
		failure.Reason = partition.ReasonDeadline
		r.finish(ctx, q, failure)
	}
	r.deadlines.arm(ctx, r)
}

// cancelled says that the caller of a request no longer waits.
type cancelled struct{ request *request }

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*cancelled) IgnoreDeadLetterLogging() {}

// onCancelled gives a request up, so that it is not sent from now on.
func (r *router) onCancelled(ctx actor.Context, q *request) {
	if open := r.deadlines.queue; q.heapIndex < len(open) && open[q.heapIndex] == q {
		q.sender = nil
		r.fail(ctx, q, "it was cancelled")
	}
}

// requestHeap is a heap for container/heap, with the first deadline on top.
type requestHeap []*request

func (h requestHeap) Len() int { return len(h) }

func (h requestHeap) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(h[i].deadline, h[j].deadline), cmp.Compare(h[i].number, h[j].number)) < 0
}

func (h requestHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].heapIndex, h[j].heapIndex = i, j
}

func (h *requestHeap) Push(x any) {
	q := x.(*request)
	q.heapIndex = len(*h)
	*h = append(*h, q)
}

func (h *requestHeap) Pop() any {
	last := len(*h) - 1
	q := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return q
}
