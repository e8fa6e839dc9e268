package durable

import (
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// Causes of findings, as package node/client names them.
const (
	causeHandlerBlocked   = "handler_blocked"
	causeRemindersFailing = "reminders_failing"
)

// faultLogInterval is the least time between two log lines of a partition about one sort of fault.
const faultLogInterval = 30 * time.Second

// faults tells operators about the failures of a handler.
type faults struct {
	panics       logLimit
	reminders    logLimit
	messages     logLimit
	activities   logLimit
	lastReminder string // describes the last failure of a reminder
	reported     bool   // the status has a finding about reminders
}

// logLimit limits the rate of a log message.
type logLimit struct {
	next  time.Duration
	count int
}

// add counts an event. It returns for how many a line is to be logged now, which is mostly 0.
func (l *logLimit) add(now time.Duration) int {
	l.count++
	if now < l.next {
		return 0
	}
	count := l.count
	*l = logLimit{next: now + faultLogInterval}
	return count
}

func (s *server) notePanic(r *request, failed *partition.Failed) {
	s.metrics.panics.Add(1)
	if count := s.faults.panics.add(s.env.Boot()); count > 0 {
		s.log.Error("the handler panicked", zap.String("key", r.key), zap.String("fault", failed.GetMessage()), zap.Int("count", count), zap.String("stack", r.stack))
	}
}

func (s *server) noteFailedReminder(r *request, failed *partition.Failed) {
	s.metrics.remindersFailed.Add(1)
	s.faults.lastReminder = fmt.Sprintf("last on %s for key %.100q: %.200q", r.message.MessageName(), r.key, failed.GetMessage())
	if errors.Is(failed.AsError(), partition.ErrOverBudget) {
		return // the node logs that once for all
	}
	if count := s.faults.reminders.add(s.env.Boot()); count > 0 {
		s.log.Warn("the handler failed on a reminder, delivering it again later", zap.String("key", r.key), zap.String("message", r.message.GetTypeUrl()),
			zap.String("reason", failed.GetMessage()), zap.Int("count", count))
	}
}

// reportReminders keeps a finding in the status while this node leads and reminders that have
// failed wait for another attempt.
func (s *server) reportReminders(ctx actor.Context) {
	problem := actors.Problem{Cause: causeRemindersFailing, Group: s.name}
	failing := s.head.failing > 0
	if failing {
		problem.Message = fmt.Sprintf("the handler has failed on %d reminders", s.head.failing)
		problem.Private = s.faults.lastReminder
		problem.NextStep = fmt.Sprintf(`deploy a handler that accepts them, which is tried within five minutes, or give them up with "rivven-node kinds drop %s --place reminders"`, s.cfg.Group.Kind)
	}
	if failing || s.faults.reported {
		actors.ReportProblem(ctx.ActorSystem(), problem)
	}
	s.faults.reported = failing
}
