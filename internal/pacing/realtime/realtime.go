// Package realtime waits by the machine's clock. Simulated code must not use it: see live.Sleep and actors.Env.
package realtime

import (
	"context"
	"time"
)

// Sleep waits for d, and reports whether that time has passed before ctx has ended.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
