package durable

import (
	"cmp"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/lowered"
)

// remindersAtOnce is how many reminders are delivered before the next ones are looked for.
const remindersAtOnce = 256

// reminders delivers the reminders that are due, as requests of the server itself. They are part of the state until the entry that removes them, so each takes effect once.
type reminders struct {
	alarm  actors.Alarm // for the next reminder
	queued int          // reminders that wait or are in flight
}

// alarm is the timer for the next reminder.
type alarm struct{ _ byte }

// setAlarm starts the timer for the reminder that is due first, if that is before the next renewal.
func (s *server) setAlarm(ctx actor.Context) {
	if s.head.Reminders() == 0 || s.reminders.queued > 0 || !s.isOpen() || !s.checkClock(ctx) {
		return
	}
	now := s.now()
	for _, relative := range [...]bool{false, true} {
		if next := s.head.nextDue(relative); next != nil {
			if wait := max(now.until(next.GetId()), 0); wait <= renewInterval.Milliseconds() {
				s.reminders.alarm.Set(ctx, s.env.Boot()+time.Duration(wait)*time.Millisecond, &alarm{})
			}
		}
	}
}

// queueReminders queues the reminders that are due, the earliest first.
func (s *server) queueReminders(ctx actor.Context) {
	s.reminders.alarm.Stop()
	if !s.isOpen() || s.reminders.queued > 0 || !s.checkClock(ctx) {
		return
	}
	now := s.now()
	s.clock.latest = max(s.clock.latest, now.wallMs)
	var ready []*Reminder
	atOnce := s.around.low.Int(lowered.RemindersAtOnce, remindersAtOnce)
	for _, relative := range [...]bool{false, true} {
		limit := len(ready) + atOnce
		for r := range s.head.remindersByTime(relative) {
			if now.until(r.GetId()) > 0 || len(ready) == limit {
				break
			}
			ready = append(ready, r)
		}
	}
	slices.SortFunc(ready, func(a, b *Reminder) int {
		return cmp.Or(cmp.Compare(now.until(a.Id), now.until(b.Id)), cmp.Compare(a.Id.Number, b.Id.Number))
	})
	for _, r := range ready[:min(len(ready), atOnce)] {
		s.order++
		s.reminders.queued++
		s.enqueue(&request{key: r.GetKey(), message: r.GetMessage(), reminder: r.GetId(), order: s.order})
	}
	s.fetch(ctx)
}

// reminded is called when a reminder was delivered.
func (s *server) reminded(r *request, reply *Reply) {
	s.reminders.queued--
	s.metrics.reminders.Add(1)
	s.review.noteReminder(r, reply)
	if failed := reply.GetFailed(); failed != nil {
		s.noteFailedReminder(r, failed)
	}
}
