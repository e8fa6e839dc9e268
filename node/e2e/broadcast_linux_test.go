//go:build long

package e2e

import (
	"context"
	"testing"
	"time"
)

// broadcast sends one request that reaches so many keys, and waits until all broadcasts so far have
// reached theirs.
func (c *largeCluster) broadcast(keys, earlier int) {
	total := func(outcome string) (sum int) {
		for _, m := range c.members {
			sum += int(m.metric(c.t.Context(), `rivven_durable_messages_total{kind="news",outcome="`+outcome+`"}`))
		}
		return sum
	}
	began, pace := time.Now(), time.NewTicker(250*time.Millisecond)
	defer pace.Stop()
	c.do("broadcast", largeJob{Keys: keys, Count: 1, Callers: 1})
	for ; total("ok") < (earlier+1)*keys; <-pace.C {
		if refused := total("refused"); refused > 0 || time.Since(began) > largeLimit {
			c.t.Fatalf("%d messages are refused after %v", refused, time.Since(began))
		}
	}
}

func (c *largeCluster) awaitBroadcasts(keys, broadcasts int) {
	c.until("each key has each message once", time.Minute, func(ctx context.Context) error {
		_, err := c.try(ctx, "received", largeJob{Keys: keys, Broadcasts: broadcasts, Count: 1, Callers: 1})
		return err
	})
}

// BenchmarkBroadcast sends one request, which reaches a million keys through a thousand groups.
func BenchmarkBroadcast(b *testing.B) {
	const keys = 1_000_000
	c := startLarge(b, "-partitions", "1")
	began := time.Now()
	memory, _ := c.peaks(func() { c.broadcast(keys, 0) })
	b.Logf("a broadcast to %d keys takes %.0f s, with at most %.0f MB of anonymous memory on a node", keys, time.Since(began).Seconds(), memory/1e6)
	c.awaitBroadcasts(keys, 1)
}

// BenchmarkManyMessages sends ten million messages through the queues of one partition. Their
// tombstones must not make the later messages more expensive.
func BenchmarkManyMessages(b *testing.B) {
	const keys, million = 200_000, 1_000_000
	c, sent := startLarge(b, "-partitions", "1"), 0
	for i := range 10 {
		_, before := c.cost()
		memory, disk := c.peaks(func() {
			for range million / keys {
				c.broadcast(keys, sent)
				sent++
			}
		})
		_, after := c.cost()
		b.Logf("million %d: %.1f µs of processor time for a message, with at most %.0f MB of memory and %.0f MB of disk on a node",
			i+1, (after-before)/million, memory/1e6, disk/1e6)
	}
	c.awaitBroadcasts(keys, sent)
}
