package topiclog_test

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func init() {
	addWorkload("journal-small-appends", testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) {
		syncs, _ := c.appendWithJournals(sheet, 6, 8)
		c.check(syncs < 1, "a replica syncs %.2f times for each append", syncs)
	})
	addWorkload("journal-large-appends", testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) {
		const size = 64 << 10
		_, bytes := c.appendWithJournals(sheet, 4, size)
		c.check(bytes < 1.1*size, "a replica writes %.0f bytes for each append", bytes)
	})
	addWorkload("journal-bursts-into-idle-logs", testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) {
		syncs := c.appendAfterPauses(sheet, 12)
		c.check(syncs < 2, "a replica syncs %.2f times for each append, from one idle time to the next", syncs)
	})
	addWorkload("journal-lone-idle-log", testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) {
		c.appendAfterPauses(sheet, 1)
	})
	addWorkload("journal-with-a-retention", testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) {
		c.useJournals()
		without := c.appendSteadily(sheet, "orders", nil)
		with := c.appendSteadily(sheet, "clicks", &topic.Settings{"log.max_age": "2s"})
		start, _, err := c.logs(c.Node(1)).Bounds(c.ctx, "clicks", 0)
		c.check(err == nil && start.Offset > 20, "the log starts at %v; error %v", start, err)
		c.check(with < 1.3*without, "a retention raises the syncs from %.0f to %.0f", without, with)
	})
}

// JournalSlot is only for clusters whose nodes never restart.
func (d countingDisk) JournalSlot() *atomic.Value { return d.c.journals[d.AppDisk] }

func (d countingDisk) AwaitJournal(ctx context.Context, holds func() bool) (err error) {
	for err == nil && !holds() {
		err = testkit.Sleep(ctx, 500*time.Microsecond)
	}
	return err
}

func (c *cluster) useJournals() {
	c.journals = map[*testkit.AppDisk]*atomic.Value{}
	for _, n := range c.Nodes() {
		c.journals[n.AppDisk()] = new(atomic.Value)
	}
}

// appendSteadily gives each partition of a new topic two small appends a second. It returns the syncs after a warm-up.
func (c *cluster) appendSteadily(sheet *workloads.Sheet, name string, settings *topic.Settings) (syncs float64) {
	const partitions = 6
	c.create(name, topic.Config{Partitions: partitions, Settings: settings})
	c.syncDelay = func(string) time.Duration { return 4 * time.Millisecond }
	for round := range 40 {
		if round == 10 {
			c.syncs = 0
		}
		var callers []func()
		for p := range uint32(partitions) {
			callers = append(callers, c.repeatFor(time.Millisecond, sheet.Callers(name), func(ctx context.Context) error {
				_, err := c.logs(c.Node(1)).Append(ctx, name, p, []byte("tea"))
				return err
			}))
		}
		for _, await := range callers {
			await()
		}
		c.sleep(500 * time.Millisecond)
	}
	syncs = float64(c.syncs)
	sheet.Cost("syncs for "+name, syncs)
	c.sleep(15 * time.Second) // the logs leave the journal
	return syncs
}

// appendAfterPauses appends to all partitions at once, whenever their logs have left the journal. It returns the syncs of
// a replica for an append.
func (c *cluster) appendAfterPauses(sheet *workloads.Sheet, partitions uint32) (syncs float64) {
	const bursts = 3
	c.useJournals()
	c.create("orders", topic.Config{Partitions: int(partitions)})
	c.warmProducer(c.Node(1), partitions)
	c.syncDelay = func(string) time.Duration { return 4 * time.Millisecond }
	c.sleep(15 * time.Second)
	c.syncs = 0
	for range bursts {
		var callers []func()
		for p := range partitions {
			callers = append(callers, c.repeatFor(time.Millisecond, sheet.Callers("appends"), func(ctx context.Context) error {
				_, err := c.logs(c.Node(1)).Append(ctx, "orders", p, []byte("tea"))
				return err
			}))
		}
		for _, await := range callers {
			await()
		}
		c.sleep(15 * time.Second)
	}
	syncs = float64(c.syncs) / float64(3*bursts*partitions)
	sheet.Cost("syncs of a replica for 1,000 appends", 1000*syncs)
	return syncs
}

// appendWithJournals gives each partition a caller, on disks with slow syncs. It returns what an append costs a replica.
func (c *cluster) appendWithJournals(sheet *workloads.Sheet, partitions, size int) (syncs, bytes float64) {
	c.useJournals()
	c.create("orders", topic.Config{Partitions: partitions})
	c.warmProducer(c.Node(1), uint32(partitions))
	c.syncDelay = func(string) time.Duration { return 4 * time.Millisecond }
	c.syncs, c.writtenBytes = 0, 0
	var copies float64
	var callers []func()
	for p := range uint32(partitions) {
		callers = append(callers, c.repeatFor(time.Second, sheet.Callers("appends"), func(ctx context.Context) error {
			copies += 3
			_, err := c.logs(c.Node(1)).Append(ctx, "orders", p, make([]byte, size))
			return err
		}))
	}
	for _, await := range callers {
		await()
	}
	syncs, bytes = float64(c.syncs)/copies, float64(c.writtenBytes)/copies
	sheet.Cost("syncs of a replica for 1,000 appends", 1000*syncs)
	return syncs, bytes
}
