package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/loadshedding"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
)

// isOverload reports whether a partition has refused the request. Every other node would pass it to the same leader.
func (e *Error) isOverload() bool { return e.Code == CodeBusy && e.Reason == loadshedding.Reason }

// askedPause is the cause of an error whose answer may have the header Retry-After.
type askedPause time.Duration

func (p askedPause) Error() string { return "retry after " + time.Duration(p).String() }

func pauseIn(h http.Header) askedPause {
	seconds, _ := strconv.ParseUint(h.Get("Retry-After"), 10, 16) // 0 if it is missing
	return askedPause(time.Duration(seconds) * time.Second)       //nolint:gosec // 16 bits
}

// RetryAfter returns the pause that an overloaded partition or a proxy's rate limit has asked for, and otherwise 0.
func (e *Error) RetryAfter() time.Duration {
	pause, _ := errors.AsType[askedPause](e.Cause)
	return time.Duration(pause)
}

// throttle returns the pause that a proxy has asked for.
func (e *Error) throttle() time.Duration {
	if e.Status != http.StatusTooManyRequests {
		return 0
	}
	return e.RetryAfter()
}

// outwait pauses after an overload, and reports whether the request is to be repeated. It returns at once
// if the client's budget or the time that is left doesn't allow that.
func (n *nodes) outwait(ctx context.Context, overload *Error, left time.Duration) bool {
	pause := max(overload.RetryAfter(), callPauses.Min)
	pause += rand.N(pause / 4) //nolint:gosec // so that those who were refused together don't return together
	if pause >= left || !n.retries.Take() {
		return false
	}
	return realtime.Sleep(ctx, pause)
}
