package harness

import (
	"context"
	"errors"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
)

// An attempt that takes virtual time is a coroutine. While it sleeps the Local goes on with other work, and resumes
// the attempt when the clock reaches its time or its context ends.

var errForeignSleep = errors.New("in a harness, only the goroutine of an activity's function can sleep")

// localAttempt is an attempt from its start until its function returns.
type localAttempt struct {
	kind     *Kind
	activity *messages.Pending
	ctx      context.Context
	cancel   context.CancelCauseFunc
	// conclude records the outcome, after the activity's function has returned.
	conclude func()

	// resume runs the function until it sleeps or returns, and reports whether it sleeps.
	resume     func() bool
	stop       func()
	yield      func(struct{}) bool
	sleepCtx   context.Context // nil until it sleeps
	wakeMs     int64
	deadlineMs int64

	progressTimeout time.Duration
	reportedMs      int64
}

var errStalled = errors.New("the attempt has reported no progress")

// stallsMs returns when the attempt's context ends unless it reports progress.
func (a *localAttempt) stallsMs() int64 {
	if a.progressTimeout == 0 {
		return a.deadlineMs
	}
	return min(a.deadlineMs, a.reportedMs+a.progressTimeout.Milliseconds())
}

// timedContext reports a timeout in virtual time as package context would.
type timedContext struct{ context.Context }

func (c timedContext) Err() error {
	err := c.Context.Err()
	if err != nil && errors.Is(context.Cause(c.Context), context.DeadlineExceeded) {
		return context.DeadlineExceeded
	}
	return err
}

// AllowSleep lets the attempts of a Local take virtual time. Call it after [ReportTo]. The function that it returns
// ends the attempts that still sleep.
func AllowSleep(l *Local) (stop func()) {
	l.test.Sleep, l.test.Go = l.sleep, l.goBeside
	return func() {
		for _, a := range slices.Clone(l.attempts) {
			l.running = a
			a.cancel(nil)
			a.stop()
		}
		l.attempts, l.running = nil, nil
	}
}

// addAttempt registers an attempt that is due at once.
func (l *Local) addAttempt(ctx context.Context, k *Kind, it *messages.Pending, timeout time.Duration, work func(context.Context)) *localAttempt {
	a := &localAttempt{kind: k, activity: it, conclude: func() {}, wakeMs: l.nowMs, reportedMs: l.nowMs, deadlineMs: l.nowMs + timeout.Milliseconds()}
	a.ctx, a.cancel = context.WithCancelCause(ctx)
	l.attempts = append(l.attempts, a)
	if l.test.Sleep == nil {
		a.resume = func() bool {
			work(a.ctx)
			return false
		}
		return a
	}
	next, stop := iter.Pull(func(yield func(struct{}) bool) {
		a.yield = yield
		work(boundary.WithSleep(timedContext{a.ctx}, l.sleep))
	})
	a.stop, a.resume = stop, func() bool {
		_, sleeps := next()
		return sleeps
	}
	return a
}

// goBeside starts an extra attempt, with which a test simulates one that is still running on a former leader. It is tied
// to no stored activity, so only its timeout cancels it.
func (l *Local) goBeside(timeout time.Duration, work func(context.Context)) {
	l.addAttempt(context.WithoutCancel(l.running.ctx), l.running.kind, nil, timeout, work)
}

func (l *Local) sleep(ctx context.Context, d time.Duration) error {
	if !turn.IsOnActivityGoroutine() {
		return errForeignSleep
	}
	a := l.running
	a.sleepCtx, a.wakeMs = ctx, l.nowMs+(min(d, 1<<62)+time.Millisecond-1).Milliseconds()
	for ctx.Err() == nil && l.nowMs < a.wakeMs {
		goesOn := a.yield(struct{}{})
		if !goesOn {
			return context.Canceled
		}
	}
	return ctx.Err()
}

// dueMs returns when an attempt has to be resumed.
func (a *localAttempt) dueMs(nowMs int64) int64 {
	switch {
	case a.sleepCtx != nil && a.sleepCtx.Err() != nil:
		return nowMs
	case a.ctx.Err() != nil:
		return a.wakeMs
	}
	return min(a.wakeMs, a.stallsMs())
}

// proceed runs an attempt until it sleeps or returns.
func (l *Local) proceed(a *localAttempt) {
	if a.sleepCtx != nil && l.nowMs >= a.deadlineMs {
		a.cancel(context.DeadlineExceeded)
	} else if a.sleepCtx != nil && l.nowMs >= a.stallsMs() {
		a.cancel(errStalled)
	}
	sleeps := l.resumeUnlocked(a)
	if !sleeps {
		a.conclude()
	}
}

func (l *Local) resumeUnlocked(a *localAttempt) (sleeps bool) {
	l.running = a
	defer func() {
		l.running = nil
		if !sleeps {
			a.cancel(nil)
			l.attempts = slices.DeleteFunc(l.attempts, func(other *localAttempt) bool { return other == a })
		}
	}()
	if held, isLocked := a.ctx.Value(lockKey{}).(sync.Locker); isLocked {
		held.Unlock()
		defer held.Lock()
	}
	return a.resume()
}
