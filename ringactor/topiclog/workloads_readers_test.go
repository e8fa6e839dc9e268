package topiclog_test

import (
	"context"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func init() {
	addWorkload("polling-one-partition", testkit.Scenario{Nodes: 4}, func(c *cluster, sheet *workloads.Sheet) { pollingReaders(c, sheet, 1) })
	addWorkload("polling-ten-partitions", testkit.Scenario{Nodes: 4}, func(c *cluster, sheet *workloads.Sheet) { pollingReaders(c, sheet, 10) })
	addWorkload("writer-beside-old-readers", testkit.Scenario{}, writerBesideOldReaders)
}

// pollingReaders lets ten readers poll idle logs until a large event arrives. Their abandoned reads must not get it too.
func pollingReaders(c *cluster, sheet *workloads.Sheet, partitions uint32) {
	c.create("orders", topic.Config{Partitions: int(partitions), ReplicationFactor: map[uint32]int{1: 3, 10: 1}[partitions]})
	leader, n, done := c.leader("orders"), c.outsider("orders"), 0
	for p := uint32(1); p < partitions; p++ {
		c.must(c.topics().Reassign(c.ctx, "orders", p, []uint64{leader.NodeID()}))
	}
	c.setLinks(100e6, 200*time.Microsecond)
	var appended time.Duration
	var poll func(p uint32)
	poll = func(p uint32) {
		c.within(n, 500*time.Millisecond, func(ctx context.Context, _ func()) {
			for _, err := range c.logs(n).Read(ctx, "orders", p, fromStart) {
				if err == nil {
					sheet.Callers("readers").Add(nil, appended, c.Now())
					done++
					return
				}
			}
			poll(p)
		})
	}
	for i := range uint32(10) {
		poll(i % partitions)
		c.sleep(50 * time.Millisecond)
	}
	c.sleep(15 * time.Second)
	sent := c.traffic()
	appended = c.Now()
	for p := range partitions {
		_, err := c.logs(leader).Append(c.ctx, "orders", p, make([]byte, 1e6))
		c.must(err)
	}
	c.await("all have the event", 3*time.Second, func() bool { return done == 10 })
	c.sleep(5 * time.Second)
	c.check(sent() <= 15e6, "%d bytes were sent", sent())
	sheet.Cost("bytes sent", float64(sent()))
}

// writerBesideOldReaders lets sixteen readers of old events fill the link that another topic's appends need.
func writerBesideOldReaders(c *cluster, sheet *workloads.Sheet) {
	c.create("archives", topic.Config{Partitions: 1, ReplicationFactor: 1})
	c.create("orders", topic.Config{Partitions: 1})
	leader, n, done := c.leader("archives"), c.outsider("archives"), 0
	c.elect("orders", leader)
	c.fill(leader, "archives", 1, 16)
	c.setLinks(100e6, 5*time.Millisecond)
	usual, began := c.medianWrite(n, "orders", func(count int) bool { return count < 10 }), c.Now()
	for range 16 {
		c.Go("reader", func(ctx context.Context) {
			for event, err := range c.logs(n).Read(ctx, "archives", 0, fromStart) {
				if c.must(err); event.Behind == 0 {
					break
				}
			}
			sheet.Callers("readers").Add(nil, began, c.Now())
			done++
		})
	}
	during := c.recordWrites(sheet.Callers("writer"), n, "orders", func(int) bool { return done < 16 })
	c.check(during < usual+60*time.Millisecond, "writes take %v, and usually %v", during, usual)
	c.check(c.Now()-began < 7*time.Second, "the readers took %v for what the link carries in 5.4 s", c.Now()-began)
}
