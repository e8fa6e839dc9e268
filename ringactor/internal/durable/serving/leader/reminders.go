package leader

import (
	"cmp"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
)

// remindersAtOnce is how many due reminders are queued in one round. The handler is idle while the last of them are
// committed, so rounds are made larger if commits are slow.
const remindersAtOnce = 256

// reminderTimer queues the reminders that are due, as requests of the server itself.
type reminderTimer struct {
	*shared
	waiting  *waiting
	clock    *clock
	distance *distance

	alarm  actors.Alarm // for the next reminder
	queued int          // reminders that wait or are in flight
}

// remindersDue is the timer for the next reminder.
type remindersDue struct{ _ byte }

// setAlarm starts the timer for the reminder that is due first, if it is due within renewInterval.
func (t *reminderTimer) setAlarm(ctx actor.Context) {
	if reminders.Table.Len(t.head.Tx()) == 0 || t.queued > 0 || !t.isOpen() || !t.runsApp() || !t.clock.settle(ctx) {
		return
	}
	now := t.clock.now()
	for _, relative := range [...]bool{false, true} {
		if next := reminders.Next(t.head.Tx(), relative); next != nil {
			if wait := max(now.until(next.GetId()), 0); wait <= renewInterval.Milliseconds() {
				t.alarm.Set(ctx, t.env.Boot()+time.Duration(wait)*time.Millisecond, &remindersDue{})
			}
		}
	}
}

// queueDue queues the reminders that are due, the earliest first.
func (t *reminderTimer) queueDue(ctx actor.Context) {
	t.alarm.Stop()
	if !t.isOpen() || t.queued > 0 || !t.clock.settle(ctx) {
		return
	}
	now := t.clock.now()
	t.clock.latest = max(t.clock.latest, now.wallMs) // no turn may find that its reminder is early
	var ready []*reminders.Reminder
	least := t.p.Low.Int(lowered.RemindersAtOnce, remindersAtOnce)
	atOnce := least * t.distance.depth() / pipelineDepth
	for _, relative := range [...]bool{false, true} {
		count, bytes := 0, 0
		for r := range reminders.ByTime(t.head.Tx(), relative) {
			if count >= least && bytes >= windowBytes/2 {
				atOnce = count
			}
			if now.until(r.GetId()) > 0 || count == atOnce {
				break
			}
			ready = append(ready, r)
			count, bytes = count+1, bytes+len(r.GetKey())+len(r.GetMessage().GetValue())
		}
	}
	slices.SortFunc(ready, func(a, b *reminders.Reminder) int {
		return cmp.Or(cmp.Compare(now.until(a.Id), now.until(b.Id)), cmp.Compare(a.Id.Number, b.Id.Number))
	})
	for _, due := range ready[:min(len(ready), atOnce)] {
		r := &request{Request: turn.Request{Key: due.GetKey(), Message: due.GetMessage(), Reminder: due.GetId()}}
		r.done = func() { t.queued-- }
		t.queued++
		t.waiting.enqueue(r)
	}
	t.waiting.fetch(ctx)
}

func (t *reminderTimer) forgetInFlight() { t.alarm.Stop() }

func (t *reminderTimer) endTerm(actor.Context) { t.queued = 0 }
