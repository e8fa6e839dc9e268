package e2e

import (
	"context"
	"testing"
	"time"
)

// BenchmarkBroadcast sends one request, which reaches a million keys through a thousand groups.
func BenchmarkBroadcast(b *testing.B) {
	const keys = 1_000_000
	c := startLarge(b, "-partitions", "1")
	j, began := largeJob{Keys: keys, Count: 1, Callers: 1}, time.Now()
	total := func(ctx context.Context, series string) (sum float64) {
		for _, m := range c.members {
			sum += m.metric(ctx, series)
		}
		return sum
	}
	var took time.Duration
	memory, _ := c.peaks(func() {
		c.do("broadcast", j)
		pace := time.NewTicker(time.Second)
		defer pace.Stop()
		for ; total(b.Context(), `rivven_durable_messages_total{kind="news",outcome="ok"}`) < keys; <-pace.C {
			if refused := total(b.Context(), `rivven_durable_messages_total{kind="news",outcome="refused"}`); refused > 0 || time.Since(began) > largeLimit {
				b.Fatalf("%.0f messages are refused after %v", refused, time.Since(began))
			}
		}
		took = time.Since(began)
	})
	c.until("each key has the message once", time.Minute, func(ctx context.Context) error {
		_, err := c.try(ctx, "received", j)
		return err
	})
	b.Logf("a broadcast to %d keys takes %.0f s, with at most %.0f MB of anonymous memory on a node", keys, took.Seconds(), memory/1e6)
}
