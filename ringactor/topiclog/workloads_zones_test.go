package topiclog_test

import (
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const zoneRoundTrip = 30 * time.Millisecond

func init() {
	addWorkload("zone-reads-many-partitions", testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) {
		readInAZone(c, sheet, 240)
	})
	addWorkload("zone-reads-one-partition", testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) {
		readInAZone(c, sheet, 1)
	})
}

// readInAZone reads a new event in each partition through one node, as a round of a Fetch request with client.rack
// does. Many partitions must take no more round trips than one, and one must pay nothing for that.
func readInAZone(c *cluster, sheet *workloads.Sheet, partitions int) {
	c.create("orders", topic.Config{Partitions: partitions})
	n, questions := c.follower("orders"), c.questionsAbout("orders")
	for p := range uint32(partitions) {
		_, err := c.logs(n).Append(c.ctx, "orders", p, make([]byte, 1000))
		c.must(err)
		questions[p].TakesHint = true
	}
	c.setLinks(1e9, zoneRoundTrip/2)
	c.sleep(5 * time.Second)
	sent, began := c.traffic(), c.Now()
	known := c.askLeaders(n, questions)
	asked := c.Now()
	for p, q := range questions {
		how := kafkabatch.Reading{MaxBytes: 1 << 20, NeedsEnd: true, StaysInZone: true}
		page, _, err := topiclog.RawOf(c.logs(n)).FetchWithin(c.ctx, known[p], q.Key, 0, how)
		c.check(err == nil && len(page.Events) == 1, "partition %d has %d events: %v", p, len(page.Events), err)
	}
	sheet.Callers("reader").Add(nil, began, c.Now())
	sheet.Cost("bytes sent", float64(sent()))
	c.check(asked-began < zoneRoundTrip*3/2, "the questions took %v", asked-began)
	c.check(c.Now()-began < zoneRoundTrip*3/2+time.Duration(partitions)*time.Millisecond, "all took %v", c.Now()-began)
}
