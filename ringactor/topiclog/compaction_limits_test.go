package topiclog_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestCompactedPagesHaveTheLimitOnHeaders(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", withReplicas(1, compactedWith()))
		n := c.leader("orders")
		for _, key := range []byte("aabcdefg") {
			_, err := c.logs(n).AppendRecords(c.ctx, "orders", 0, nil, topiclog.Record{Key: []byte{key}, Data: []byte{}, Headers: make([]topiclog.Header, 1<<16)})
			c.must(err)
		}
		c.sleep(10 * time.Second)
		page, err := c.logs(n).Fetch(c.ctx, "orders", 0, fromStart, storage.MaxBytes, 0)
		c.check(err == nil && len(page.Events) == 4 && page.Next.Offset == 5, "a page has %d events, and ends at %v; error %v", len(page.Events), page.Next, err)
		c.expect(n, "orders", fromStart, make([]string, 7)...)
	})
}

// The readers come one after the other, and each is slow to handle its first page.
func TestCompactedPagesShareTheMemoryOfTheirClient(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		const readers, limit = 200, 80 << 20 // the first readers keep the larger shares that they have got
		c.create("orders", compactedWith())
		n := c.follower("orders")
		c.putAndClean(n, table(10, 100_000, ""))
		c.sleep(10 * time.Second)
		held, done, releaseAt := 0, 0, c.Now()+time.Minute
		for range readers {
			n.Go("reader", func(ctx context.Context, _ *node.Node) error {
				held += firstPageBytes(ctx, c, n, releaseAt)
				done++
				return nil
			})
			c.sleep(100 * time.Millisecond)
		}
		c.await("the readers have ended", 2*time.Minute, func() bool { return done == readers })
		c.check(held > readers*100_000 && held < limit, "the readers have held %d MiB", held>>20)
	})
}

// firstPageBytes waits within a reader's first page. Its other events are those that then come without any delay.
func firstPageBytes(ctx context.Context, c *cluster, n *testkit.Node, until time.Duration) (bytes int) {
	for event, err := range c.logs(n).Read(ctx, "orders", 0, fromStart) {
		c.must(err)
		if bytes == 0 {
			_ = testkit.Sleep(ctx, until-c.Now())
			until = c.Now()
		}
		if err != nil || c.Now() > until {
			break
		}
		bytes += len(event.Data)
		if event.Behind == 0 {
			break
		}
	}
	return bytes
}

func TestCleanerLeavesHalfOfTheTimeToOthers(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", withReplicas(1, withRecords("true", "log.compact", "true")))
		n, values := c.leader("orders"), table(60, 100_000, "")
		for _, value := range values {
			c.put(n, value)
		}
		c.sleep(time.Minute)
		n.AppDisk().SetModel(testkit.AppDiskModel{Latency: testkit.Dist{Min: time.Millisecond}})
		began := c.Now()
		c.expect(n, "orders", fromStart, values...)
		reading := c.Now() - began

		var turns []time.Duration
		c.On(testkit.Match{Kind: "turn"}, func(e testkit.Event) {
			if strings.Contains(e.Actor, "cleaner") {
				turns = append(turns, c.Now())
			}
		})
		c.set("orders", "log.compact.max_lag", "1s")
		c.await("the cleaner has looked at the log", time.Minute, func() bool { return len(turns) >= 2 })
		looking := turns[1] - turns[0]
		c.check(looking > reading*3/2, "a reader takes %v, and the cleaner only %v", reading, looking)
	})
}

// Such a log starts at offset 0 again, with a gap in place of what was trimmed.
func TestCompactedLogFindsItsBaseAfterItHasLostItsState(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", withReplicas(1, compactedWith()))
		n, values := c.leader("orders"), table(20, 1000, "")
		c.putAndClean(n, values)
		c.crash(n)
		for _, name := range n.AppDisk().Names() {
			if strings.HasSuffix(name, ".head") || strings.HasSuffix(name, ".state") {
				n.AppDisk().SetContent(name, nil)
			}
		}
		c.restart(n)
		c.acceptLoss()
		c.sleep(time.Minute)
		c.expect(n, "orders", fromStart, values...)
	})
}

// None of these logs grows by the usual step before the disk would be full.
func TestCompactedLogsAreCleanedEarlyOnASmallDisk(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{Nodes: 1}, func(c *cluster) {
		const partitions = 12
		n, cfg := c.Node(1), withReplicas(1, withRecords("true", "log.compact", "true"))
		cfg.Partitions = partitions
		n.AppDisk().SetModel(testkit.AppDiskModel{Capacity: 250_000})
		c.create("orders", cfg)
		for i := range uint32(40 * partitions) {
			_, err := c.logs(n).AppendRecords(c.ctx, "orders", i%partitions, nil, topiclog.Record{Key: []byte("k"), Data: make([]byte, 1000)})
			c.must(err)
			c.sleep(100 * time.Millisecond)
		}
	})
}

func TestCompactedLogOnAFullDiskProposesNoRetention(t *testing.T) {
	simulate(t, testkit.Scenario{Nodes: 1}, func(c *cluster) {
		n := c.Node(1)
		n.AppDisk().SetModel(testkit.AppDiskModel{Capacity: 100_000})
		c.create("orders", withReplicas(1, compactedWith()))
		var err error
		for i := 0; err == nil; i++ {
			_, err = c.logs(n).AppendRecords(c.ctx, "orders", 0, nil, topiclog.Record{Key: []byte(label(i)), Data: make([]byte, 5000)})
		}
		c.check(strings.Contains(err.Error(), "add disk space") && !strings.Contains(err.Error(), "retention"), "the append gets %v", err)
	})
}
