package topiclog_test

import (
	"context"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func init() {
	addWorkload("producer-keyed", testkit.Scenario{}, keyedProducer)
	addWorkload("producer-far-away", testkit.Scenario{}, farProducers)
	addWorkload("producer-beside-slow-partition", testkit.Scenario{}, producerBesideSlowPartition)
}

// warmProducer returns a producer whose node already knows the ends of the partitions.
func (c *cluster) warmProducer(n *testkit.Node, partitions uint32) *topiclog.Producer {
	p := c.logs(n).Producer("orders")
	for i := range partitions {
		c.must(p.Send(i, nil, nil))
	}
	c.must(p.Flush(c.ctx))
	return p
}

// sendTimed sends an event of some size, and notes when it has its outcome.
func (c *cluster) sendTimed(callers *workloads.Callers, p *topiclog.Producer, partition uint32, size int) {
	began := c.Now()
	c.must(p.Send(partition, make([]byte, size), func(_ topiclog.Cursor, err error) { callers.Add(err, began, c.Now()) }))
}

// keyedProducer spreads 2,000 small events a second over a topic. They must share their batches.
func keyedProducer(c *cluster, sheet *workloads.Sheet) {
	const partitions, events = 8, 2000
	c.create("orders", topic.Config{Partitions: partitions})
	c.setLinks(0, 3*time.Millisecond)
	p, random := c.warmProducer(c.Node(1), partitions), rand.New(rand.NewPCG(1, 2))
	sent, syncs := c.traffic(), c.syncs
	for range events {
		c.sendTimed(sheet.Callers("events"), p, random.Uint32N(partitions), 16)
		c.sleep(time.Second / events)
	}
	c.must(p.Flush(c.ctx))
	sheet.Cost("bytes sent", float64(sent()))
	sheet.Cost("syncs", float64(c.syncs-syncs))
}

// farProducers shows what it costs that small batches wait, if all nodes are a round trip of 80 ms apart. A write takes two round
// trips, one to the leader and one to its followers. Only callers whose small events overlap may need longer.
func farProducers(c *cluster, sheet *workloads.Sheet) {
	const oneWrite = 200 * time.Millisecond
	c.create("orders", topic.Config{Partitions: 1})
	c.setLinks(0, 40*time.Millisecond)
	p := c.warmProducer(c.follower("orders"), 1)
	stream := func(name string, count, size int, gap time.Duration) {
		for range count {
			c.sendTimed(sheet.Callers(name), p, 0, size)
			c.sleep(gap)
		}
		began := c.Now()
		c.must(p.Flush(c.ctx))
		c.check(count > 5 || c.Now()-began < oneWrite, "%s: the flush took %v", name, c.Now()-began)
	}
	stream("lone events", 10, 100, oneWrite)
	stream("20 small events a second", 60, 100, 50*time.Millisecond)
	stream("500 small events a second", 1000, 100, 2*time.Millisecond)
	stream("20 large events a second", 40, 64<<10, 50*time.Millisecond)
	stream("a burst and a flush", 5, 100, time.Millisecond)

	var callers []func()
	for range 16 {
		callers = append(callers, c.repeatFor(2*time.Second, sheet.Callers("16 callers of Produce"), func(ctx context.Context) error {
			return p.Produce(ctx, topiclog.Record{Data: []byte("tea")})
		}))
		c.sleep(10 * time.Millisecond)
	}
	for _, await := range callers {
		await()
	}
}

// producerBesideSlowPartition is what waves could harm: a quick caller shares its producer with one whose partition is slow.
func producerBesideSlowPartition(c *cluster, sheet *workloads.Sheet) {
	c.create("orders", topic.Config{Partitions: 2})
	p := c.warmProducer(c.Node(1), 2)
	c.syncDelay = func(name string) time.Duration {
		if strings.Contains(name, "-1.") {
			return 30 * time.Millisecond
		}
		return 0
	}
	start := func(name string, partition uint32) (await func()) {
		return c.repeatFor(time.Second, sheet.Callers(name), func(ctx context.Context) error {
			return p.Produce(ctx, topiclog.Record{Partition: partition, Data: []byte("tea")})
		})
	}
	start("quick, alone", 0)()
	awaitSlow := start("slow", 1)
	start("quick, beside slow", 0)()
	awaitSlow()
}

// repeatFor starts a caller that makes one call after the other.
func (c *cluster) repeatFor(length time.Duration, callers *workloads.Callers, call func(context.Context) error) (await func()) {
	isDone := false
	c.Go("caller", func(ctx context.Context) {
		for until := c.Now() + length; c.Now() < until; {
			began := c.Now()
			err := call(ctx)
			callers.Add(err, began, c.Now())
		}
		isDone = true
	})
	return func() { c.await("the caller is done", time.Minute, func() bool { return isDone }) }
}
