package coordapi

import (
	"context"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
)

// Runtime is the source of time and goroutines for package coord, so that a simulation can control
// them.
type Runtime interface {
	// Now reads a monotonic clock.
	Now() time.Duration
	// Sleep waits for d, and returns an error if ctx ends first.
	Sleep(ctx context.Context, d time.Duration) error
	// WithTimeout returns a context that also ends after d.
	WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc)
	// Go runs work in the background.
	Go(work func())
}

// RealTime is the Runtime of a process outside of simulations. Its clock is Go's monotonic one,
// which on some systems stops while the machine is suspended.
type RealTime struct{}

var processStart = time.Now()

// Now implements Runtime.
func (RealTime) Now() time.Duration { return time.Since(processStart) }

// Sleep implements Runtime.
func (RealTime) Sleep(ctx context.Context, d time.Duration) error {
	realtime.Sleep(ctx, d)
	return ctx.Err()
}

// WithTimeout implements Runtime.
func (RealTime) WithTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, d)
}

// Go implements Runtime.
func (RealTime) Go(work func()) { go work() }
