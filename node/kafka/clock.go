package kafka

import (
	"context"
	"time"
)

// A clock counts the time since a server has started. It is monotonic, and its readings fit into an atomic.
type clock struct{ began time.Time }

// newClock returns a clock that starts now.
func newClock() clock { return clock{time.Now()} }

// now is never 0, so 0 can stand for "never".
func (c clock) now() time.Duration { return time.Since(c.began) + 1 }

// sleep reports whether the time has passed before ctx has ended.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
