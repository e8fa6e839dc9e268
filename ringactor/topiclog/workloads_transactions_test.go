package topiclog_test

import (
	"context"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func init() {
	addWorkload("tiny-transactions", testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) { transacting(c, sheet, 200*time.Microsecond, false) })
	addWorkload("tiny-transactions-on-long-links", testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) { transacting(c, sheet, 30*time.Millisecond, false) })
	addWorkload("tiny-transactions-beside-a-long-one", testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) { transacting(c, sheet, 200*time.Microsecond, true) })
}

// transacting lets six producers commit single records while a reader follows them. The opposite is one large transaction that
// stays open in another topic, with a hundred readers waiting at it. They must not keep fetching it.
func transacting(c *cluster, sheet *workloads.Sheet, delay time.Duration, hasLongOne bool) {
	const producers, each = 6, 40
	c.create("orders", withRecords("true"))
	c.create("exports", withRecords("true"))
	long := c.newWriter(c.Node(1), "long")
	if hasLongOne {
		c.must(long.tryWrite(c.ctx, "exports", table(100, 1000, "")...))
		for i := range 100 {
			n := c.Node(1 + i%3)
			c.within(n, time.Minute, func(ctx context.Context, _ func()) {
				_, _ = c.logs(n).Fetch(ctx, "exports", 0, fromStart, 1<<20, time.Minute)
			})
		}
	}
	c.setLinks(100e6, delay)
	c.sleep(3 * time.Second)
	sent, committingSince, read := c.traffic(), map[string]time.Duration{}, 0
	c.within(c.Node(2), time.Minute, func(ctx context.Context, _ func()) {
		for e, err := range c.logs(c.Node(2)).Read(ctx, "orders", 0, fromStart) {
			if err == nil {
				sheet.Callers("reader").Add(nil, committingSince[string(e.Data)], c.Now())
				read++
			}
		}
	})
	for p := range producers {
		w := c.newWriter(c.Node(1+p%3), fmt.Sprint(p))
		c.within(w.node, time.Minute, func(ctx context.Context, _ func()) {
			for i := range each {
				text, began := fmt.Sprintf("%d=%d", p, i), c.Now()
				err := w.tryWrite(ctx, "orders", text)
				committingSince[text] = c.Now()
				if err == nil {
					err = w.tryEnd(ctx, true)
				}
				sheet.Callers("producers").Add(err, began, c.Now())
				_ = testkit.Sleep(ctx, 100*time.Millisecond)
			}
		})
	}
	c.await("the reader has all records", 50*time.Second, func() bool { return read == producers*each })
	sheet.Cost("bytes sent", float64(sent()))
}
