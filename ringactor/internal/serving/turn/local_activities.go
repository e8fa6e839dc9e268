package turn

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/awaited"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/wire/protocol"
)

// An activity may call the harness that runs it. The functions here let the harness allow that, and
// still make all other callers wait.

type lockKey struct{}

// WithLock returns a context for [Local.Advance] with the lock that its caller holds. Advance releases
// the lock while an activity runs.
func WithLock(ctx context.Context, held sync.Locker) context.Context {
	return context.WithValue(ctx, lockKey{}, held)
}

// IsFromActivity reports whether a call comes from an activity that was run with the lock: it has the
// activity's context, or is on the goroutine of an activity.
func IsFromActivity(ctx context.Context, lock sync.Locker) bool {
	return ctx.Value(lockKey{}) == lock || isOnActivityGoroutine()
}

func isOnActivityGoroutine() bool {
	var callers [1024]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers[:])])
	for more := true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if strings.HasSuffix(frame.Function, "/turn.RunActivity") || strings.HasSuffix(frame.Function, "/turn.callActivity") ||
			strings.HasSuffix(frame.Function, "/turn.straggle") {
			return true
		}
	}
	return false
}

func (l *Local) runActivity(ctx context.Context, k *localKind, it *messages.Pending) {
	l.countStart(k, it)
	attempt := l.newAttempt(ctx, k, it)
	var outcome Outcome
	a := l.addAttempt(ctx, k, it, k.Settings.ActivityFor(it).Timeout, func(ctx context.Context) { outcome = RunActivity(ctx, attempt) })
	a.progressTimeout = k.Settings.ActivityFor(it).ProgressTimeout
	a.conclude = func() {
		if errors.Is(context.Cause(a.ctx), errStalled) {
			outcome = outcome.Stalled(a.progressTimeout)
		}
		l.commit(k, func(b *Batch) {
			b.Work.NoteLateReturn(it.GetKey(), attempt.LateReport(outcome))
			if !outcome.Lost {
				b.Work.Conclude(&Request{}, it, outcome)
			}
		})
	}
	l.proceed(a)
}

// attemptOf returns the attempt of an activity that has not returned, or nil.
func (l *Local) attemptOf(it *messages.Pending) *localAttempt {
	for _, a := range l.attempts {
		if a.activity.GetId() == it.GetId() && a.activity.GetNumber() == it.GetNumber() {
			return a
		}
	}
	return nil
}

func (r localRunner) Running(it *messages.Pending) Running {
	if a := r.l.attemptOf(it); a != nil {
		return Running{Left: a.kind.Settings.ActivityFor(it).Timeout}
	}
	return Running{}
}

func (l *Local) newAttempt(ctx context.Context, k *localKind, it *messages.Pending) *Attempt {
	held, isLocked := ctx.Value(lockKey{}).(sync.Locker)
	waited := awaited.For(k.state.Tx(), it)
	a := &Attempt{Kind: k.Group.Kind, Node: 1, Settings: &k.Settings, Activity: it, Progress: waited.GetProgress(), Test: &l.test, TimeLeft: waited.TimeLeft(l.nowMs)}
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
