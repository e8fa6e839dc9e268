package router

import (
	"cmp"
	"slices"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// deadlines holds all requests that are not answered yet. One timer serves them.
type deadlines struct {
	queue deadlineQueue
	alarm actors.Alarm
}

// deadlineReached is the alarm's message.
type deadlineReached struct{}

func (d *deadlines) add(ctx actor.Context, q *request) {
	d.queue.push(q)
	d.arm(ctx)
}

// arm sets the alarm to the first deadline. One that is too early stays, because most requests are answered long before their deadline.
func (d *deadlines) arm(ctx actor.Context) {
	if first := d.queue.first(); first != nil {
		d.alarm.Set(ctx, first.deadline, &deadlineReached{})
	}
}

// all returns the requests in the order of their arrival.
func (d *deadlines) all() []*request {
	all := d.queue.all()
	slices.SortFunc(all, func(a, b *request) int { return cmp.Compare(a.number, b.number) })
	return all
}

func (r *router) onDeadline(ctx actor.Context) {
	r.deadlines.alarm.Stop()
	now := r.env.Boot()
	for q := r.deadlines.queue.first(); q != nil && q.deadline <= now; q = r.deadlines.queue.first() {
		failure := q.unanswered(q.route.whyWaiting(q))
		failure.Reason = partition.ReasonDeadline
		r.finish(ctx, q, failure)
	}
	r.deadlines.arm(ctx)
}

// cancelled says that the caller of a request no longer waits.
type cancelled struct{ request *request }

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*cancelled) IgnoreDeadLetterLogging() {}

// onCancelled gives a request up, so that it is not sent from now on.
func (r *router) onCancelled(ctx actor.Context, q *request) {
	q.isCancelled = true
	if q.waiter != nil {
		r.endWait(ctx, q.waiter, nil)
	}
	if r.deadlines.queue.contains(q) {
		q.sender, q.content = nil, nil // its caller knows, so it is no dead letter
		r.fail(ctx, q, "it was cancelled")
	}
}
