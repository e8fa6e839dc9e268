package topiclog_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// An idle table gets two values just as the cleaner begins. They are younger than the minimum lag at the trim, so all
// three values of k stay.
func TestRecordsThatArriveDuringAPassAreYoung(t *testing.T) {
	simulate(t, testkit.Scenario{Nodes: 1}, func(c *cluster) {
		config := compactedWith("log.compact.min_lag", "10m", "log.compact.max_lag", "10m")
		c.create("orders", withReplicas(1, config))
		n := c.Node(1)
		c.put(n, "k=1", "x=1", "x=2")
		c.sleep(9 * time.Minute)
		n.AppDisk().SetModel(testkit.AppDiskModel{Latency: testkit.Dist{Min: 20 * time.Millisecond}})
		hasWritten := false
		c.On(testkit.Match{Kind: "turn"}, func(e testkit.Event) {
			if !hasWritten && strings.Contains(e.Actor, "cleaner") {
				hasWritten = true
				n.Go("producer", func(ctx context.Context, _ *node.Node) error {
					_, err := c.logs(n).AppendRecords(ctx, "orders", 0, nil, keyed("k=2", "k=3")...)
					return err
				})
			}
		})
		c.sleep(4 * time.Minute)
		c.expect(n, "orders", fromStart, "k=1", "x=2", "k=2", "k=3")
	})
}

func TestSeekFindsACleanedRecordByItsExactTime(t *testing.T) {
	simulate(t, testkit.Scenario{Nodes: 1}, func(c *cluster) {
		c.create("orders", withReplicas(1, compactedWith()))
		n := c.Node(1)
		c.put(n, "a=1", "a=2")
		c.sleep(100 * time.Millisecond)
		c.put(n, "b=1")
		c.sleep(10 * time.Second)
		c.expect(n, "orders", fromStart, "a=2", "b=1")
		page, err := c.logs(n).Fetch(c.ctx, "orders", 0, fromStart, 1<<20, 0)
		c.must(err)
		for _, e := range page.Events {
			at, err := c.logs(n).Seek(c.ctx, "orders", 0, e.Time)
			c.check(err == nil && at.Offset == e.Offset, "the time of offset %d leads to %v: %v", e.Offset, at, err)
		}
	})
}
