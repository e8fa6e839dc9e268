package leader

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/reminders"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// maxReminderErrors and maxReminderError bound the errors of reminders that a leader keeps.
const (
	maxReminderErrors = 1024
	maxReminderError  = 512
)

// errorKey identifies a reminder across its attempts, so that its last error can be looked up.
type errorKey struct{ key, name, typeURL string }

func errorKeyOf(r *reminders.Reminder) errorKey {
	return errorKey{r.GetKey(), r.GetName(), r.GetMessage().GetTypeUrl()}
}

// faultLogInterval is the least time between two of a partition's log lines about the same sort of failure, such as panics.
const faultLogInterval = 30 * time.Second

func (f *findings) notePanic(h turn.Handled) {
	f.metrics.panics.Add(1)
	if count := f.panicLog.Add(f.env.Boot(), faultLogInterval); count > 0 {
		f.log.Error("the handler panicked", zap.String("key", h.Key), zap.String("fault", h.Failed.GetMessage()), zap.Int("count", count), zap.String("stack", h.Stack))
	}
}

func (f *findings) noteObserved(ctx actor.Context, observed turn.Observation) {
	switch o := observed.(type) {
	case turn.OddCron:
		f.noteOddCron(o)
	case turn.TurnLogged:
		f.metrics.linesDropped.Add(uint64(max(o.Dropped, 0)))
		writeLines(appLog(actors.Of(ctx), "turn"), o.Lines, slog.String("kind", f.p.Group.Kind), slog.String("key", o.Key))
	case turn.ErasureAdvanced:
		maps.DeleteFunc(f.reminderErrors, func(id errorKey, _ string) bool { return id.key == o.Key })
		if f.lastReminderKey == o.Key {
			f.lastReminder, f.lastReminderKey = "", ""
			f.review(ctx)
		}
	case turn.ErasureEnded:
		f.reportErasures(ctx)
		if o.IsOwn {
			f.metrics.keysErased.Add(1)
		}
	case turn.ReusedID:
		f.metrics.reusedIDs.Add(1)
	case turn.QueryFailed:
		f.noteFailedQuery(ctx, o)
	default:
		f.metrics.runs.report(o)
	}
}

func (f *findings) noteOddCron(odd turn.OddCron) {
	if count := f.cronLog.Add(f.env.Boot(), faultLogInterval); count > 0 {
		f.log.Warn("a cron expression has a step that is too large", zap.String("expression", odd.Expression), zap.String("effect", odd.Warning), zap.Int("count", count))
	}
}

func (f *findings) noteReminder(h turn.Handled) {
	f.metrics.reminders.Add(1)
	f.load.countReminder(h.Key)
	if h.Stack != "" {
		f.notePanic(h)
	}
	if h.Failed != nil && !h.Final {
		f.noteFailedReminder(h.Request, h.Failed)
	}
}

func (f *findings) noteFailedReminder(r *turn.Request, failed *partition.Failed) {
	f.metrics.remindersFailed.Add(1)
	id := errorKeyOf(r.Delivered)
	if _, known := f.reminderErrors[id]; f.reminderErrors == nil || !known && len(f.reminderErrors) == maxReminderErrors {
		f.reminderErrors = map[errorKey]string{}
	}
	f.reminderErrors[id] = protocol.Encodable(failed.GetMessage(), maxReminderError)
	f.lastReminderKey = r.Key
	f.lastReminder = fmt.Sprintf("last on %s for key %.100q: %.200q", r.Message.MessageName(), r.Key, failed.GetMessage())
	if errors.Is(failed.AsError(), partition.ErrOverBudget) {
		return // the node logs that once for all partitions
	}
	if count := f.reminderLog.Add(f.env.Boot(), faultLogInterval); count > 0 {
		f.log.Warn("the handler failed on a reminder, delivering it again later", zap.String("key", r.Key), zap.String("message", protocol.Bare(r.Message).GetTypeUrl()),
			zap.String("reason", failed.GetMessage()), zap.Int("count", count))
	}
}

func (f *findings) noteMessage(ctx actor.Context, h turn.Handled) {
	if h.Delivered != nil {
		f.noteReminder(h)
		return
	}
	f.metrics.messages.count(h.Failed, h.Final)
	f.load.countMessage(h.Key)
	if span := h.Trace.Span(); span != "" {
		actors.Of(ctx).Tracer().Record(span, "message "+string(h.Message.MessageName()), time.UnixMilli(h.Pending.GetSinceMs()), f.env.Now(),
			"rivven.kind", f.p.Group.Kind, "rivven.outcome", outcomeName(h.Failed, h.Final))
	}
	switch {
	case h.Failed == nil || h.Final:
	case h.Failed.GetCode() == partition.CodePanicked:
		f.notePanic(h)
	default:
		if count := f.messageLog.Add(f.env.Boot(), faultLogInterval); count > 0 {
			f.log.Warn("the handler failed on a message, delivering it again later", zap.String("key", h.Key),
				zap.String("message", protocol.Bare(h.Message).GetTypeUrl()), zap.String("reason", h.Failed.GetMessage()), zap.Int("count", count))
		}
	}
}
