package harness

import (
	"context"
	"errors"
	"sync"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// An activity may call the harness that runs it. The functions here let the harness allow that, and
// still make all other callers wait.

type lockKey struct{}

// WithLock returns a context for [Local.Advance] with the lock that its caller holds. Advance releases
// the lock while an activity runs.
func WithLock(ctx context.Context, held sync.Locker) context.Context {
	return context.WithValue(ctx, lockKey{}, held)
}

// IsFromActivity reports whether a call to the harness comes from one of its own activities. That is so if ctx carries
// the lock from [WithLock], or if the caller is on the goroutine of an activity.
func IsFromActivity(ctx context.Context, lock sync.Locker) bool {
	return ctx.Value(lockKey{}) == lock || turn.IsOnActivityGoroutine()
}

func (l *Local) runActivity(ctx context.Context, k *Kind, it *messages.Pending) {
	l.countStart(k, it)
	attempt := l.newAttempt(ctx, k, it)
	var outcome turn.Outcome
	a := l.addAttempt(ctx, k, it, k.Settings.ActivityFor(it).Timeout, func(ctx context.Context) { outcome = turn.RunActivity(ctx, attempt) })
	a.progressTimeout = k.Settings.ActivityFor(it).ProgressTimeout
	a.conclude = func() {
		if errors.Is(context.Cause(a.ctx), errStalled) {
			outcome = outcome.Stalled(a.progressTimeout)
		}
		k.Commit(func(b *turn.Batch) {
			b.Work.NoteLateReturn(it.GetKey(), attempt.LateReport(outcome))
			if !outcome.Lost {
				b.Work.Conclude(&turn.Request{}, it, outcome)
			}
		})
	}
	l.proceed(a)
}

// attemptOf returns an activity's attempt that is running or sleeping, or nil.
func (l *Local) attemptOf(it *messages.Pending) *localAttempt {
	for _, a := range l.attempts {
		if a.activity.GetId() == it.GetId() && a.activity.GetNumber() == it.GetNumber() {
			return a
		}
	}
	return nil
}

func (l *Local) newAttempt(ctx context.Context, k *Kind, it *messages.Pending) *turn.Attempt {
	held, isLocked := ctx.Value(lockKey{}).(sync.Locker)
	waited := messages.AwaitedFor(k.State.Tx(), it)
	a := &turn.Attempt{Kind: k.Group.Kind, Node: 1, Settings: &k.Settings, Activity: it, Progress: waited.GetProgress(), Test: &l.test, TimeLeft: waited.TimeLeft(l.nowMs)}
	a.Send = func(ctx context.Context, report *protocol.Report) error {
		if isLocked {
			held.Lock()
			defer held.Unlock()
		}
		if err := ctx.Err(); err != nil {
			return err
		}
		if running := l.attemptOf(it); running != nil {
			running.reportedMs = l.nowMs
		}
		if failed := l.Request(a.Kind, it.GetKey(), consensus.Pack(report), nil).GetFailed(); failed != nil {
			return failed.AsError()
		}
		return nil
	}
	return a
}
