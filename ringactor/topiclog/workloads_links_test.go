package topiclog_test

import (
	"context"
	"errors"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func init() {
	add := func(name string, l fullLink, script func(*fullLink)) {
		addWorkload(name, testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) { l.run(c, sheet.Callers, script) })
	}
	const ms, s = time.Millisecond, time.Second
	add("reader-beside-producer", fullLink{mbit: 50, roundTrip: 20 * ms, lasts: 6 * s}, (*fullLink).readerKeepsUp)
	add("new-replica-beside-producer", fullLink{mbit: 50, roundTrip: 20 * ms, lasts: 6 * s}, (*fullLink).newReplicaCatchesUp)
	add("quiet-beside-producer", fullLink{mbit: 40, roundTrip: 20 * ms, loss: 0.001, lasts: 15 * s}, (*fullLink).quietTopicStaysQuick)
	add("overload-at-leader", fullLink{mbit: 20, roundTrip: 20 * ms, lasts: 15 * s}, func(l *fullLink) { l.overload(l.Node(1)) })
	add("overload-at-client", fullLink{mbit: 20, roundTrip: 20 * ms, lasts: 15 * s}, func(l *fullLink) { l.overload(l.Node(2)) })
	add("burst-that-fits", fullLink{mbit: 20, roundTrip: 20 * ms}, (*fullLink).burstFits)
	add("batch-longer-than-lag", fullLink{mbit: 1, roundTrip: 20 * ms}, (*fullLink).longBatch)
	add("lone-producer", fullLink{mbit: 50, roundTrip: 80 * ms, lasts: 6 * s}, (*fullLink).loneProducer)
}

// warmUp is the time in which the windows open. Rates are measured after it.
const warmUp = 2 * time.Second

// fullLink is a cluster whose links are narrow, and which the topic "imports" fills for some time.
type fullLink struct {
	*cluster
	callers          func(name string) *workloads.Callers
	mbit             int
	roundTrip, lasts time.Duration
	loss             float64

	hasEnded bool
	// imported counts the bytes that were acknowledged to producers.
	imported int
}

func (l fullLink) run(c *cluster, callers func(string) *workloads.Callers, script func(*fullLink)) {
	l.cluster, l.callers = c, callers
	model := c.Net().Model()
	model.Loss = l.loss
	c.now(func() { c.Net().SetModel(model) })
	c.setLinks(l.mbit*1e6, l.roundTrip/2)
	script(&l)
	l.hasEnded = true
}

// carries returns the bytes that a link carries in some time.
func (l *fullLink) carries(d time.Duration) int { return int(float64(l.mbit) * 1e6 / 8 * d.Seconds()) }

// createOnFirst creates a topic whose partitions node 1 leads.
func (l *fullLink) createOnFirst(name string, partitions, replicas int) {
	l.create(name, topic.Config{Partitions: partitions, ReplicationFactor: replicas})
	for p := range uint32(partitions) {
		if replicas == 1 {
			l.must(l.topics().Reassign(l.ctx, name, p, []uint64{1}))
		} else {
			l.must(l.topics().Elect(l.ctx, name, p, topic.Election{Node: 1}))
		}
		l.await("node 1 leads", time.Minute, func() bool {
			record := l.View().Table().Partition(name, p)
			return record.Leader == 1 && len(record.Replicas) == replicas
		})
	}
	l.awaitInSync(name, time.Minute)
}

// flood lets a producer write as fast as it can.
func (l *fullLink) flood(n *testkit.Node, partitions uint32) {
	producer, event, began := l.logs(n).Producer("imports"), make([]byte, 16_000), l.Now()
	l.Go("producer", func(ctx context.Context) {
		for i := uint32(0); !l.hasEnded && ctx.Err() == nil; i++ {
			_ = producer.SendWait(ctx, i%partitions, event, func(_ topiclog.Cursor, err error) {
				if !l.hasEnded {
					l.must(err)
					l.imported += len(event)
					l.callers("producer").Add(err, began, l.Now())
				}
			})
		}
	})
}

// stayInSync fails if a replica leaves its set from now on.
func (l *fullLink) stayInSync(names ...string) {
	l.Go("in sync", func(ctx context.Context) {
		for !l.hasEnded && testkit.Sleep(ctx, 20*time.Millisecond) == nil {
			for _, name := range names {
				l.check(l.isInSync(name), "a healthy replica of %s has left its set", name)
			}
		}
	})
}

// writeAFifth appends a fifth of what a link carries to "orders" on node 1, in fifty events a second.
func (l *fullLink) writeAFifth() (writtenAt *[]time.Duration) {
	writtenAt = new([]time.Duration)
	producer, event := l.logs(l.Node(1)).Producer("orders"), make([]byte, l.carries(20*time.Millisecond)/5)
	l.Go("writer", func(ctx context.Context) {
		for !l.hasEnded && testkit.Sleep(ctx, 20*time.Millisecond) == nil {
			*writtenAt = append(*writtenAt, l.Now())
			l.must(producer.Send(0, event, nil))
		}
	})
	return writtenAt
}

// readerKeepsUp begins behind, so it reads old pages as well as fresh ones.
func (l *fullLink) readerKeepsUp() {
	l.createOnFirst("imports", 4, 3)
	l.createOnFirst("orders", 1, 1)
	l.flood(l.Node(1), 4)
	writtenAt, read := l.writeAFifth(), 0
	l.sleep(l.lasts / 4)
	behind := len(*writtenAt)
	l.Go("reader", func(ctx context.Context) {
		for _, err := range l.logs(l.Node(2)).Read(ctx, "orders", 0, fromStart) {
			if err != nil || l.hasEnded {
				return
			}
			l.callers("reader").Add(nil, (*writtenAt)[read], l.Now())
			read++
		}
	})
	l.sleep(l.lasts)
	l.check(len(*writtenAt)-read < behind/2, "the reader began %d events behind, and has read %d of %d", behind, read, len(*writtenAt))
}

func (l *fullLink) newReplicaCatchesUp() {
	l.createOnFirst("imports", 4, 3)
	l.createOnFirst("orders", 1, 1)
	l.flood(l.Node(1), 4)
	l.writeAFifth()
	l.sleep(l.lasts / 4)
	began := l.Now()
	l.must(l.topics().Update(l.ctx, "orders", topic.Update{ReplicationFactor: 2, MinInSync: 1}))
	l.await("the new replica is in sync", l.lasts+2*time.Second, func() bool { return len(l.View().Table().Partition("orders", 0).Isr) == 2 })
	l.callers("replica").Add(nil, began, l.Now())
}

// quietTopicStaysQuick fills all links in both directions, and the quiet appends share the producer's way to the leader.
func (l *fullLink) quietTopicStaysQuick() {
	l.create("imports", topic.Config{Partitions: 16})
	l.createOnFirst("orders", 1, 3)
	n := l.Node(2)
	usual := l.medianWrite(n, "orders", func(count int) bool { return count < 5 })
	l.flood(n, 16)
	l.stayInSync("imports", "orders")
	until := l.Now() + l.lasts
	during := l.recordWrites(l.callers("quiet"), n, "orders", func(int) bool { return l.Now() < until })
	l.check(during <= usual+100*time.Millisecond+2*l.roundTrip, "quiet appends take %v, and usually %v", during, usual)
}

// overload offers one and a half times what a link carries, from callers with two seconds.
func (l *fullLink) overload(n *testkit.Node) {
	partitions := max(4, l.mbit/40) // enough that the link is the limit, and not the disks
	l.createOnFirst("imports", partitions, 3)
	l.stayInSync("imports")
	event, acknowledged, busy, stored := make([]byte, 64<<10), 0, 0, 0
	count := l.carries(l.lasts) * 3 / 2 / len(event)
	first, last, sinceFirst := l.Now()+warmUp, l.Now(), 0
	for i := range count {
		l.within(n, 2*time.Second, func(ctx context.Context, _ func()) {
			began := l.Now()
			_, err := l.logs(n).Append(ctx, "imports", uint32(i%partitions), event)
			l.callers("callers").Add(err, began, l.Now())
			if err == nil {
				acknowledged++
				last = l.Now()
				if last > first {
					sinceFirst++
				}
			} else if errors.Is(err, partition.ErrBusy) {
				busy++
			}
		})
		l.sleep(l.lasts / time.Duration(count))
	}
	l.sleep(2 * time.Second)
	ended := l.Now()
	for p := range uint32(partitions) {
		at, err := l.logs(n).Append(l.ctx, "imports", p, []byte("tea"))
		l.must(err)
		stored += int(at.Offset)
	}
	l.check(acknowledged >= stored*8/10 && busy > 0 && stored+busy <= count, "of %d appends, %d are stored, %d acknowledged and %d busy", count, stored, acknowledged, busy)
	l.check(sinceFirst*len(event) >= l.carries(last-first)*8/10, "%d appends were acknowledged in %v", sinceFirst, last-first)
	l.check(l.Now()-ended < time.Duration(partitions)*time.Second/4, "the next appends took %v", l.Now()-ended)
}

// burstFits is the opposite of overload: the link is full for three seconds, but the callers have five.
func (l *fullLink) burstFits() {
	l.createOnFirst("imports", 1, 3)
	for _, n := range l.Nodes()[:2] {
		const size = 64 << 10
		b := burst{from: n, count: l.carries(3*time.Second) / size, size: size, timeout: 5 * time.Second}
		l.await("all are answered", 6*time.Second, l.send(b, l.callers("callers")))
	}
}

// longBatch takes the link longer than a follower may lag.
func (l *fullLink) longBatch() {
	l.createOnFirst("imports", 1, 3)
	l.stayInSync("imports")
	began := l.Now()
	l.append(l.Node(1), "imports", numbered(1, 800_000))
	l.callers("caller").Add(nil, began, l.Now())
	l.sleep(time.Second)
}

func (l *fullLink) loneProducer() {
	partitions := max(8, l.mbit/40)
	l.createOnFirst("imports", partitions, 3)
	l.flood(l.Node(2), uint32(partitions))
	l.sleep(warmUp)
	before := l.imported
	l.sleep(l.lasts)
	// A simulated stream pauses after each message that exceeds its window, which costs a short, wide link 11 %.
	l.check(l.imported-before >= l.carries(l.lasts)*85/100, "the producer has stored %d bytes, and the link carries %d", l.imported-before, l.carries(l.lasts))
}

func init() { addWorkload("elections-while-catching-up", testkit.Scenario{}, electionsWhileCatchingUp) }

// electionsWhileCatchingUp moves the leadership while a follower catches up. What the old leader has read ahead must not take up the link.
func electionsWhileCatchingUp(c *cluster, sheet *workloads.Sheet) {
	const batches, missed = 48, 48 << 18
	c.create("orders", topic.Config{Partitions: 1})
	c.elect("orders", c.Node(1))
	c.crash(c.Node(3))
	c.fill(c.Node(1), "orders", 1, batches)
	c.setLinks(20e6, time.Millisecond)
	sent := c.traffic()
	c.restart(c.Node(3))
	for i, leader := range []int{2, 1} {
		c.await("the node is copying", time.Minute, func() bool { return sent() > (i+1)*missed/4 })
		c.elect("orders", c.Node(leader))
	}
	c.awaitInSync("orders", time.Minute)
	c.sleep(5 * time.Second)
	c.check(sent() < missed*115/100, "the nodes have sent %d bytes for %d", sent(), missed)
	sheet.Cost("bytes sent", float64(sent()))
}
