package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

const (
	// retentionPause is the least time between two looks at what has expired.
	retentionPause = 5 * time.Second
	maxTrims       = 64
)

var errNoExpirer = errors.New("its storage doesn't implement storage.Expirer")

// retention is the part of a leader that moves the log's start, for the topic's settings and for callers of Trim. The
// followers take their start from the leader's.
type retention struct {
	l      *leader
	limits logsettings.Retention
	// dueAt is when something may have expired, and notBefore keeps the pause.
	dueAt, notBefore time.Duration
	trims            []*trim
}

// trim is a caller's request to remove the events before a cursor.
type trim struct {
	caller *actor.PID
	before topic.Position
	since  time.Duration
	// isDone means that the leader has removed them, and waits for its followers to reach start.
	isDone bool
	start  topic.Position
}

// onChange keeps all events if a setting is wrong.
func (rt *retention) onChange() {
	limits, err := logsettings.Parse(rt.l.Settings())
	if err != nil {
		limits = logsettings.Retention{}
		rt.l.node.warn("the retention of a topic is ignored", rt.l.Key().Topic, err)
	}
	if limits != rt.limits {
		rt.limits, rt.dueAt = limits, 0
	}
}

func (rt *retention) onGrowth() { rt.dueAt = 0 }

func (rt *retention) nextLook() time.Duration {
	if l := rt.l; rt.limits == (logsettings.Retention{}) || !l.known || l.isolated || l.superseded {
		return never
	}
	return max(rt.dueAt, rt.notBefore)
}

func (rt *retention) admit(ctx actor.Context, before topic.Position) {
	switch l := rt.l; {
	case before.Epoch > l.epoch:
		ctx.Respond(failure(partition.CodeNoLeader, "the cursor comes from a later leader than the one that this node knows"))
	case before.Offset > l.high:
		ctx.Respond(l.lost(l.committed(), "the log ends at offset %d", l.high))
	case len(rt.trims) >= maxTrims:
		l.node.refusals.Add(1)
		ctx.Respond(failure(partition.CodeBusy, "too many calls of Trim are waiting"))
	default:
		rt.trims = append(rt.trims, &trim{caller: ctx.Sender(), before: before, since: l.env.Boot()})
	}
}

func (rt *retention) advance(ctx actor.Context, now time.Duration) (wakeAt time.Duration) {
	if wakeAt = rt.nextLook(); wakeAt <= now { // it gets its turn at the storage
		wakeAt = now + retentionPause
	}
	rt.trims = slices.DeleteFunc(rt.trims, func(t *trim) bool {
		switch {
		case t.isDone && rt.l.feeds.haveStart(t.start):
			ctx.Send(t.caller, rt.l.answer())
		case now >= t.since+maxWait:
			ctx.Send(t.caller, failure(partition.CodeUnknownOutcome, "its replicas have not all removed the events within "+maxWait.String()))
		default:
			wakeAt = min(wakeAt, t.since+maxWait)
			return false
		}
		return true
	})
	return wakeAt
}

func (rt *retention) dismiss(ctx actor.Context) {
	for _, t := range rt.trims {
		ctx.Send(t.caller, failure(partition.CodeUnknownOutcome, "its leader has changed, and the events may be removed"))
	}
	rt.trims = nil
}

func (rt *retention) nextJob(actor.Context) *job {
	if i := slices.IndexFunc(rt.trims, func(t *trim) bool { return !t.isDone }); i >= 0 {
		return rt.trim(rt.trims[i])
	}
	if now := rt.l.env.Boot(); now >= rt.nextLook() {
		rt.dueAt, rt.notBefore = never, now+retentionPause
		return rt.expire()
	}
	return nil
}

func (rt *retention) trim(t *trim) *job {
	var parted *topic.Position
	l, before := rt.l, t.before
	refuse := func(ctx actor.Context, answer any) {
		if i := slices.Index(rt.trims, t); i >= 0 {
			rt.trims = slices.Delete(rt.trims, i, i+1)
			ctx.Send(t.caller, answer)
		}
	}
	return &job{
		pool: &l.node.writing,
		work: func(ctx context.Context, log storage.Log) (err error) {
			if start, _ := log.Bounds(); before.Epoch != 0 && before.Offset > start.Offset {
				parted, err = findCursor(ctx, log, before)
			}
			if err != nil || parted != nil {
				return err
			}
			return removeBefore(ctx, log, before.Offset)
		},
		then: func(ctx actor.Context) {
			if t.isDone, t.start = true, l.disk.start; parted != nil {
				refuse(ctx, l.parted(*parted))
			}
		},
		damaged: func(ctx actor.Context) { refuse(ctx, damagedAt(before.Offset)) },
	}
}

func (rt *retention) expire() *job {
	var before, next time.Time
	l, limits, high, name := rt.l, rt.limits, rt.l.high, rt.l.Key().Topic
	if limits.MaxAge > 0 {
		before = l.env.Now().Add(-limits.MaxAge)
	}
	return &job{
		pool: &l.node.writing,
		work: func(ctx context.Context, log storage.Log) (err error) {
			expirer, ok := log.(storage.Expirer)
			if !ok {
				l.node.warn("the retention of a topic is ignored", name, errNoExpirer)
				return nil
			}
			var offset uint64
			if offset, next, err = expirer.Expired(ctx, before, limits.MaxBytes); err != nil {
				return err
			}
			return removeBefore(ctx, log, min(offset, high))
		},
		then: func(actor.Context) {
			if !before.IsZero() && !next.IsZero() {
				rt.dueAt = min(rt.dueAt, l.env.Boot()+min(next.Sub(before), limits.MaxAge)+time.Millisecond)
			}
		},
		damaged: func(actor.Context) { rt.dueAt = 0 },
	}
}

// removeBefore removes the batches whose events all lie before an offset. The new start is always the end of a batch with
// events. If it were a later batch without, a reader at the same offset could no longer be told whether it has read this log's events.
func removeBefore(ctx context.Context, log storage.Log, offset uint64) error {
	start, cut := log.Bounds()
	if offset <= start.Offset {
		return nil
	}
	if offset < cut.Offset { // this reads only what stays, so that damage can be removed
		kept, err := log.Read(ctx, offset, 1)
		if err != nil {
			return err
		}
		if len(kept) == 0 || kept[0].Offset > offset {
			return fmt.Errorf("the storage has not returned the event at offset %d", offset)
		}
		cut = topic.Position{Epoch: kept[0].Epoch, Offset: kept[0].Offset}
	}
	for cut.Offset > start.Offset {
		earlier, err := log.EpochEnd(ctx, cut.Epoch-1)
		if err != nil {
			return err
		}
		if earlier.Offset < cut.Offset || earlier.Epoch >= cut.Epoch {
			return log.TruncateStart(ctx, cut)
		}
		cut = earlier
	}
	return nil
}
