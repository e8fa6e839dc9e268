package durable

import (
	"errors"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// remindersAtOnce is how many reminders are delivered before the next ones are looked for.
const remindersAtOnce = 256

// reminders delivers the reminders that are due, as requests of the server itself. They are part of the state until the entry that removes them, so each takes effect once.
type reminders struct {
	alarm  *alarm // the timer for the next reminder
	queued int    // reminders that wait or are in flight
}

// alarm is the timer for the next reminder.
type alarm struct{ dueMs int64 }

// setAlarm starts the timer for the reminder that is due first.
func (s *server) setAlarm(ctx actor.Context) {
	next := s.head.nextDue()
	if !s.serving || s.reminders.queued > 0 || next == nil {
		return
	}
	dueMs := next.GetId().GetDueMs()
	if a := s.reminders.alarm; a != nil && a.dueMs <= dueMs {
		return
	}
	s.reminders.alarm = &alarm{dueMs: dueMs}
	s.env.After(time.UnixMilli(dueMs).Sub(s.env.Now()), ctx.Self(), s.reminders.alarm)
}

// deliverReminders queues the reminders that are due.
func (s *server) deliverReminders(ctx actor.Context) {
	s.reminders.alarm = nil
	now := s.env.Now().UnixMilli()
	for at, r := range s.head.reminders.All() {
		if at.timeMs > now || s.reminders.queued == remindersAtOnce {
			break
		}
		s.order++
		s.reminders.queued++
		s.waiting = append(s.waiting, &request{key: r.GetKey(), message: r.GetMessage(), reminder: r.GetId(), order: s.order})
	}
	s.setAlarm(ctx)
	s.flush(ctx)
}

// reminded is called when a reminder was delivered. No caller waits for its answer, so a failure is logged.
func (s *server) reminded(r *request, reply *Reply) {
	s.reminders.queued--
	s.metrics.reminders.Add(1)
	if failed := reply.GetFailed(); failed != nil {
		s.metrics.remindersFailed.Add(1)
		if errors.Is(failed.AsError(), partition.ErrOverBudget) {
			return // the node reports that once for all
		}
		s.log.Warn("the handler failed on a reminder, delivering it again later", zap.String("key", r.key), zap.String("message", r.message.GetTypeUrl()),
			zap.String("reason", failed.GetMessage()))
	}
}
