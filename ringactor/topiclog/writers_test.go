package topiclog_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// stamped appends one event to "orders" through its leader.
func (c *cluster) stamped(stamp topiclog.Stamp, event string) topiclog.Cursor {
	at, err := c.logs(c.leader("orders")).AppendStamped(c.ctx, "orders", 0, stamp, []byte(event))
	c.check(err == nil, "writer %d, sequence %d: %v", stamp.Writer, stamp.Sequence, err)
	return at
}

func (c *cluster) expectRepeat(stamp topiclog.Stamp, want topiclog.Cursor) {
	at := c.stamped(stamp, "again")
	c.check(at == want, "the repeat of writer %d is at %v, want %v", stamp.Writer, at, want)
}

func (c *cluster) appendMiB(count int) (last topiclog.Cursor) {
	for i := range count {
		last = c.append(c.leader("orders"), "orders", numbered(i, storage.MaxBytes-1))
	}
	return last
}

func (c *cluster) trimThrough(last topiclog.Cursor) {
	_, err := c.logs(c.leader("orders")).Trim(c.ctx, "orders", 0, topiclog.Cursor{Offset: last.Offset + 1})
	c.must(err)
}

// removeThrough waits until the events have left the files too, where a small trim lets them linger.
func (c *cluster) removeThrough(last topiclog.Cursor) {
	c.trimThrough(last)
	c.sleep(5 * time.Minute)
}

func (c *cluster) restartInSync(nodes ...*testkit.Node) {
	c.restart(nodes...)
	c.sleep(10 * time.Second)
	c.awaitInSync("orders", time.Minute)
}

// Each change is followed by a writer that has been idle since before the others wrote.
func TestIdleWritersOutlastWhatOthersWrite(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		var last topiclog.Cursor
		replaceLeader := func() {
			n := c.follower("orders")
			c.now(n.WipeAppDisk)
			c.restartInSync(n)
			c.elect("orders", n)
		}
		changes := []func(){
			func() { c.elect("orders", c.follower("orders")) },
			func() { c.restartInSync(c.Nodes()...) },
			func() { c.trimThrough(last); c.restartInSync(c.Nodes()...) },
			replaceLeader,
		}
		var cursors []topiclog.Cursor
		for writer := range uint64(len(changes)) {
			cursors = append(cursors, c.stamped(topiclog.Stamp{Writer: writer}, "tea"))
		}
		last = c.appendMiB(40)
		for writer, change := range changes {
			change()
			c.stamped(topiclog.Stamp{Writer: uint64(writer), Sequence: 1, Follows: new(uint64(0))}, "milk")
			c.expectRepeat(topiclog.Stamp{Writer: uint64(writer)}, cursors[writer])
		}
	})
}

func TestProducerOutlastsAnAbsenceAcrossAnElection(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1, ReplicationFactor: 2})
		away, leader := c.outsider("orders"), c.leader("orders")
		producer := c.logs(away).Producer("orders")
		c.must(errors.Join(producer.Send(0, []byte("tea"), nil), producer.Flush(c.ctx)))
		leader.AppDisk().SetModel(testkit.AppDiskModel{Stalled: true})
		var at topiclog.Cursor
		outcome := errors.New("no outcome")
		c.must(producer.Send(0, []byte("milk"), func(cursor topiclog.Cursor, err error) { at, outcome = cursor, err }))
		c.sleep(50 * time.Millisecond)
		c.now(func() { c.Net().Isolate(away.ID()) })
		c.now(away.ResetConns)
		leader.AppDisk().SetModel(testkit.AppDiskModel{})
		for range 8 {
			c.appendMiB(6)
			c.sleep(time.Second)
		}
		next := c.NodesWithout(away, leader)[0]
		c.must(leader.Running().Topics().Elect(c.ctx, "orders", 0, topic.Election{Node: next.NodeID()}))
		c.sleep(time.Second)
		c.now(c.Net().ClearFaults)
		c.must(producer.Flush(c.ctx))
		c.check(outcome == nil && at.Offset == 1, "the event is at %v; error %v", at, outcome)
		c.must(errors.Join(producer.Send(0, []byte("jam"), nil), producer.Flush(c.ctx)))
	})
}

// 10,000 activities append once each, 40 MiB in all.
func TestNewWriterCausesNoSearch(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1, ReplicationFactor: 2})
		c.stamped(chained(0), "tea")
		c.stamped(chained(1), "tea")
		n, done := c.leader("orders"), 0
		for task := range uint64(100) {
			c.Go("activities", func(ctx context.Context) {
				for i := range uint64(100) {
					_, err := c.logs(n).AppendStamped(ctx, "orders", 0, topiclog.Stamp{Writer: 100 + 100*task + i}, make([]byte, 4200))
					c.must(err)
				}
				done++
			})
		}
		c.await("all are stored", 5*time.Minute, func() bool { return done == 100 })
		c.elect("orders", c.NodesWithout(n, c.outsider("orders"))[0])
		c.sleep(time.Second)
		c.readBytes = 0
		c.stamped(topiclog.Stamp{Writer: 8}, "milk")
		c.check(c.readBytes < 500<<10, "a new writer has caused reads of %d bytes", c.readBytes)
		c.stamped(chained(2), "tea")
	})
}

func TestDamageInAllCopiesBlocksNoNewWriter(t *testing.T) {
	for _, damage := range []func(*testkit.Node){
		func(n *testkit.Node) { flip(n, "<damaged>") },
		func(n *testkit.Node) { removeFiles(n, "01.seg") },
	} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create("orders", topic.Config{Partitions: 1})
			c.appendMany("orders", 5)
			first := c.stamped(topiclog.Stamp{Writer: 1}, "<damaged>")
			c.appendMany("orders", 10)
			for _, n := range c.Nodes() {
				damage(n)
			}
			_, _, err := c.read(c.Node(1), "orders", fromStart)
			c.check(errors.Is(err, partition.ErrUnavailable), "reading the gap: %v", err)
			c.elect("orders", c.follower("orders"))
			c.stamped(topiclog.Stamp{Writer: 2}, "tea")

			n := c.follower("orders") // its new copy has the gap, and never sees the stamp
			c.now(n.WipeAppDisk)
			c.restartInSync(c.Nodes()...)
			c.elect("orders", n)
			c.stamped(topiclog.Stamp{Writer: 3}, "tea")
			c.expectRepeat(topiclog.Stamp{Writer: 1}, first)
		})
	}
}

func TestDamagedTableIsRebuiltOrFetched(t *testing.T) {
	for _, tc := range []struct {
		copies   int
		suffixes []string
	}{{1, []string{".state", ".0.writers"}}, {1, []string{".writers"}}, {3, []string{".state", ".writers"}}} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			c.create("orders", topic.Config{Partitions: 1, ReplicationFactor: tc.copies})
			first, n := c.stamped(topiclog.Stamp{Writer: 1}, "tea"), c.leader("orders")
			c.removeThrough(first)
			c.crash(n)
			for _, name := range n.AppDisk().Names() {
				if slices.ContainsFunc(tc.suffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) }) {
					flipByte(n, name, len(n.AppDisk().Content(name))-1)
				}
			}
			c.restartInSync(n)
			c.elect("orders", n)
			c.expectRepeat(topiclog.Stamp{Writer: 1}, first)
			c.stamped(topiclog.Stamp{Writer: 2}, "milk")
		})
	}
}

func TestOlderStampsAreStillSearched(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		var cursors []topiclog.Cursor
		for sequence := range uint64(20) {
			cursors = append(cursors, c.stamped(chained(sequence), "tea"))
		}
		c.elect("orders", c.follower("orders"))
		c.expectRepeat(chained(3), cursors[3])
		c.trimThrough(cursors[19])
		_, err := c.logs(c.Node(1)).AppendStamped(c.ctx, "orders", 0, chained(3), []byte("tea"))
		c.check(errors.Is(err, partition.ErrUnknownOutcome), "a repeat that nothing remembers: %v", err)
	})
}

func TestTruncatedAppendIsNoRepeat(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		c.stamped(chained(0), "tea")
		n, other := c.leader("orders"), c.follower("orders")
		c.now(func() { c.Net().Isolate(n.ID()) })
		c.call(n, time.Second, func(ctx context.Context) {
			_, err := c.logs(n).AppendStamped(ctx, "orders", 0, chained(1), []byte("milk"))
			c.check(err != nil && stores(n, "milk"), "only the leader should have the event; error %v", err)
		})
		c.append(other, "orders", "jam")
		c.now(c.Net().ClearFaults)
		c.sleep(10 * time.Second)
		c.awaitInSync("orders", time.Minute)
		c.elect("orders", n)
		c.stamped(chained(1), "milk")
		c.expect(n, "orders", fromStart, "tea", "jam", "milk")
	})
}
