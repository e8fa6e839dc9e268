//go:build long

package e2e

import (
	"context"
	"flag"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var failoverKeys = flag.Int("e2e.failover-keys", 200_000, "the keys of 1 KiB that BenchmarkColdFailover has")

// BenchmarkColdFailover kills the leader of a partition while 64 callers update random keys, and measures
// the time until the next answer. In every second round, each page that a node's cache lacks takes 5 ms to
// read. Run it with -v -benchtime 1x.
func BenchmarkColdFailover(b *testing.B) {
	const rounds = 5
	c := startLarge(b, "-partitions", "1")
	c.do("fill", largeJob{Count: *failoverKeys, Callers: 512})
	delays := [...]time.Duration{0, 5 * time.Millisecond}
	var times [len(delays)][]time.Duration
	for range rounds {
		for i, delay := range delays {
			times[i] = append(times[i], c.failOver(delay).Round(time.Millisecond))
		}
	}
	for i, delay := range delays {
		slices.Sort(times[i])
		b.Logf("with %v for a read, the first answer comes %v after the kill (of %v)", delay, times[i][rounds/2], times[i])
	}
	c.noPanics()
}

func (c *largeCluster) leaderOfValues() int {
	api := c.members[0].client()
	node, err := api.Raft(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	name := node.Groups[slices.IndexFunc(node.Groups, func(name string) bool { return strings.HasPrefix(name, "value.") })]
	group, err := api.Group(name).Status(c.t.Context())
	if err != nil || group.Leader == 0 {
		c.t.Fatalf("%+v, %v", group, err)
	}
	return int(group.Leader) - 1
}

// failOver returns the time from the kill of the leader to the answer to a request that follows it.
func (c *largeCluster) failOver(readDelay time.Duration) time.Duration {
	for i := range c.members {
		c.do("delay", largeJob{Count: 1, Callers: 1, ReadDelay: readDelay, node: i})
	}
	c.do("update", largeJob{Keys: *failoverKeys, Count: 20_000, Callers: 64})
	leader := c.leaderOfValues()
	j := largeJob{Keys: *failoverKeys, Count: 1 << 40, Callers: 64, node: (leader + 1) % len(c.members)}
	ctx, cancel := context.WithCancel(c.t.Context())
	var load sync.WaitGroup
	load.Go(func() {
		if _, err := c.try(ctx, "update", j); ctx.Err() == nil {
			c.t.Errorf("an update fails: %v", err)
		}
	})
	one := largeJob{Keys: j.Keys, Count: 100, Callers: 1, node: j.node}
	c.do("update", one) // the load is running by its end
	c.members[leader].kill()
	began := time.Now()
	one.Count = 1
	c.do("update", one)
	took := time.Since(began)
	cancel()
	load.Wait()
	c.start(c.members[leader])
	c.waitForAll()
	return took
}
