//go:build long

package e2e

import (
	"context"
	"testing"
	"time"
)

// BenchmarkSleepingRuns starts a million runs that sleep for a month, and restarts the nodes. They are a few
// more than the reminders that an app may have in a partition.
func BenchmarkSleepingRuns(b *testing.B) {
	const runs = 1_001_000
	c := startLarge(b, "-partitions", "1")
	asleep := func(ctx context.Context) error {
		_, err := c.try(ctx, "asleep", largeJob{Keys: runs, Count: 1000, Callers: 8})
		return err
	}
	phase := func(name string, f func()) {
		began := time.Now()
		memory, disk := c.peaks(f)
		b.Logf("%s takes %.0f s, with at most %.0f MB of anonymous memory and %.0f MB of disk on a node", name, time.Since(began).Seconds(), memory/1e6, disk/1e6)
	}
	phase("starting the runs", func() { c.do("start", largeJob{Count: runs, Callers: 256}) })
	for _, m := range c.members {
		m.kill()
		c.start(m)
	}
	phase("asking for their status after a restart", func() { c.until("they sleep", largeLimit, asleep) })
}
