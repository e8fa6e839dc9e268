package router

import (
	"cmp"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/priority"
)

// deadlines holds all requests that are not answered yet. One timer serves them.
type deadlines struct {
	queue priority.Queue[*request]
	timer actors.Timer
	armed *deadlineReached // nil while no timer runs
}

// deadlineReached is the timer's message. One that is not the armed one is ignored.
type deadlineReached struct{ at time.Duration }

func (d *deadlines) add(ctx actor.Context, r *router, q *request) {
	d.queue.Push(q)
	d.arm(ctx, r)
}

// arm sets the timer to the first deadline. A timer that is too early stays, because most requests are answered long before their deadline.
func (d *deadlines) arm(ctx actor.Context, r *router) {
	if d.queue.Len() == 0 {
		return
	}
	first := d.queue.First().deadline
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
	all := slices.Clone(d.queue.All())
	slices.SortFunc(all, func(a, b *request) int { return cmp.Compare(a.number, b.number) })
	return all
}

func (r *router) onDeadline(ctx actor.Context, m *deadlineReached) {
	if m != r.deadlines.armed {
		return
	}
	r.deadlines.armed = nil
	now := r.env.Boot()
	for r.deadlines.queue.Len() > 0 && r.deadlines.queue.First().deadline <= now {
		q := r.deadlines.queue.First()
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
	if q.waiter != nil {
		r.endWait(ctx, q.waiter, nil)
	}
	if r.deadlines.queue.Contains(q) {
		q.sender = nil
		r.fail(ctx, q, "it was cancelled")
	}
}

// Before orders requests by their deadlines, and then by their arrival.
func (q *request) Before(other *request) bool {
	return q.deadline < other.deadline || q.deadline == other.deadline && q.number < other.number
}
