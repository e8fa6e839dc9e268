package topiclog_test

import (
	"context"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func init() {
	addWorkload("small-steps-20-partitions", testkit.Scenario{Nodes: 1}, smallSteps{partitions: 20, maxRead: 21e6}.run)
	addWorkload("small-steps-100-partitions", testkit.Scenario{Nodes: 1}, smallSteps{partitions: 100, maxRead: 300e6}.run)
	addWorkload("small-steps-beside-samplers", testkit.Scenario{Nodes: 1}, smallSteps{partitions: 20, samples: 5, maxRead: 30e6}.run)
	addWorkload("small-steps-compressed", testkit.Scenario{}, compressedSteps)
	for _, idle := range []int{100, 1000} {
		addWorkload(fmt.Sprintf("reader-beside-%d-idle", idle), testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) { besideIdleReaders(c, sheet, idle) })
	}
	addWorkload("idle-readers-all-wake", testkit.Scenario{}, idleReadersWake)
}

// appendMegabyte appends a batch of 1,000 events, which begin with their numbers.
func (c *cluster) appendMegabyte(name string, partition uint32) {
	events := make([][]byte, 1000)
	for i := range events {
		events[i] = []byte(numbered(i, 1000))
	}
	_, err := c.logs(c.leader(name)).Append(c.ctx, name, partition, events...)
	c.must(err)
}

// fetchNumbered reads and checks a page of such batches, and returns the cursor after it.
func (c *cluster) fetchNumbered(into *workloads.Callers, n *testkit.Node, partition uint32, from topiclog.Cursor, maxBytes int) topiclog.Cursor {
	began := c.Now()
	page, err := c.logs(n).Fetch(c.ctx, "orders", partition, from, maxBytes, time.Second)
	into.Add(err, began, c.Now())
	c.check(len(page.Events) > 0 && len(page.Events)*1000 <= maxBytes, "%d events at %v; error %v", len(page.Events), from, err)
	for i, event := range page.Events {
		c.check(string(event.Data) == numbered((int(from.Offset)+i)%1000, 1000), "offset %d has %.10q", event.Offset, event.Data)
	}
	return page.Next
}

// smallSteps takes 64 KiB from each partition in turn. Before each round, others sample the first events of some
// further batches, and never come back for the rest.
type smallSteps struct{ partitions, samples, maxRead int }

func (s smallSteps) run(c *cluster, sheet *workloads.Sheet) {
	c.create("orders", topic.Config{Partitions: s.partitions, ReplicationFactor: 1})
	c.create("samples", topic.Config{Partitions: 1, ReplicationFactor: 1})
	for p := range uint32(s.partitions) {
		c.appendMegabyte("orders", p)
	}
	cursors := make([]topiclog.Cursor, s.partitions)
	var sampled topiclog.Cursor
	read := 0
	for done := 0; done < s.partitions && c.ctx.Err() == nil; {
		for range s.samples {
			c.appendMegabyte("samples", 0)
			page, err := c.logs(c.Node(1)).Fetch(c.ctx, "samples", 0, sampled, 1, 0)
			c.must(err)
			sampled = page.End
		}
		c.readBytes = 0
		done = 0
		for p, at := range cursors {
			if at.Offset == 1000 {
				done++
			} else {
				cursors[p] = c.fetchNumbered(sheet.Callers("reader"), c.Node(1), uint32(p), at, 64<<10)
			}
		}
		read += c.readBytes
	}
	c.check(read <= s.maxRead, "%d MB were read from the disk for %d MB", read/1e6, s.partitions)
	sheet.Cost("bytes read", float64(read))
}

// createCompressed fills a topic with one replica, and returns another node.
func (c *cluster) createCompressed(megabytes int) *testkit.Node {
	c.create("orders", topic.Config{Partitions: 1, ReplicationFactor: 1})
	c.set("orders", "log.compression", "s2")
	c.setLinks(1e9, time.Millisecond)
	c.sleep(time.Second)
	for range megabytes {
		c.appendMegabyte("orders", 0)
	}
	return c.outsider("orders")
}

func compressedSteps(c *cluster, sheet *workloads.Sheet) {
	n, sent := c.createCompressed(4), c.traffic()
	for at := fromStart; at.Offset < 4000 && c.ctx.Err() == nil; {
		at = c.fetchNumbered(sheet.Callers("reader"), n, 0, at, 64<<10)
	}
	c.check(sent() < 400e3, "%d bytes were sent", sent())
	sheet.Cost("bytes sent", float64(sent()))
}

// besideIdleReaders reads 32 MB with Read and with Fetch, first alone, and then while others of the same client wait for events.
func besideIdleReaders(c *cluster, sheet *workloads.Sheet, idle int) {
	c.create("alarms", topic.Config{Partitions: 1})
	n := c.createCompressed(32)
	measure := func(into *workloads.Callers) (took time.Duration, bytes, pages int) {
		began, sent := c.Now(), c.traffic()
		events, _, err := c.read(n, "orders", fromStart)
		c.check(len(events) == 32_000, "%d events; error %v", len(events), err)
		for at := fromStart; at.Offset < 32_000 && c.ctx.Err() == nil; pages++ {
			at = c.fetchNumbered(into, n, 0, at, storage.MaxBytes)
		}
		return c.Now() - began, sent(), pages
	}
	usual, usualBytes, _ := measure(&workloads.Callers{})
	for range idle {
		c.Go("idle reader", func(ctx context.Context) {
			_, _ = c.logs(n).Fetch(ctx, "alarms", 0, fromStart, storage.MaxBytes, 9*time.Second)
		})
	}
	c.sleep(time.Second)
	took, bytes, pages := measure(sheet.Callers("reader"))
	c.check(took < usual*11/10 && bytes < usualBytes*11/10 && pages == 32, "%d pages, %v and %d bytes, and alone 32, %v and %d", pages, took, bytes, usual, usualBytes)
	sheet.Cost("bytes sent", float64(bytes))

	c.Go("reader at the end", func(ctx context.Context) {
		page, err := c.logs(n).Fetch(ctx, "orders", 0, topiclog.Cursor{Offset: 32_000}, storage.MaxBytes, time.Second)
		c.check(len(page.Events) == 1000, "a new batch was cut after %d events; error %v", len(page.Events), err)
	})
	c.sleep(100 * time.Millisecond)
	c.appendMegabyte("orders", 0)
	c.sleep(time.Second)
}

// idleReadersWake gives 1,000 idle readers a large batch at once. Their pages must stay within the client's memory.
func idleReadersWake(c *cluster, sheet *workloads.Sheet) {
	n, done, held := c.createCompressed(0), 0, 0
	const idleFor = 11 * time.Second // each has asked again since the last of them came
	appended := c.Now() + idleFor
	for range 1000 {
		c.Go("reader", func(ctx context.Context) {
			page, err := c.logs(n).Fetch(ctx, "orders", 0, fromStart, storage.MaxBytes, time.Minute)
			c.check(len(page.Events) > 0, "no events; error %v", err)
			sheet.Callers("readers").Add(err, appended, c.Now())
			held += len(page.Events) * 1000
			done++
		})
	}
	c.sleep(idleFor)
	c.appendMegabyte("orders", 0)
	c.await("all have a page", time.Second, func() bool { return done == 1000 })
	c.check(held <= 64<<20, "the pages have %d MiB", held>>20)
	sheet.Cost("bytes in pages", float64(held))
}
