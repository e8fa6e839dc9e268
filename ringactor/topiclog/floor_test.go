package topiclog_test

import (
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const batchEvents, deletedEvents = 10_000, 9000

// appendOneBatch returns the events that are left after deleteInsideBatch.
func (c *cluster) appendOneBatch() (kept []string) {
	events := make([]string, batchEvents)
	for i := range events {
		events[i] = label(i)
	}
	c.append(c.leader("orders"), "orders", events...)
	return events[deletedEvents:]
}

func (c *cluster) deleteInsideBatch() {
	start, err := c.logs(c.leader("orders")).Trim(c.ctx, "orders", 0, topiclog.Cursor{Offset: deletedEvents})
	c.check(err == nil && start.Offset == deletedEvents, "the trim lets the log start at %v; error %v", start, err)
}

// expectFloor tries each way to read a log.
func (c *cluster) expectFloor(n *testkit.Node, kept []string) {
	logs := c.logs(n)
	start, _, err := logs.Bounds(c.ctx, "orders", 0)
	c.check(err == nil && start.Offset == deletedEvents, "node %d says that the log starts at %v; error %v", n.ID(), start, err)
	for _, from := range []topiclog.Cursor{fromStart, start} {
		events, _, err := c.read(n, "orders", from)
		c.check(err == nil && slices.Equal(events, kept), "node %d reads %d events from %v; error %v", n.ID(), len(events), from, err)
	}
	c.expectLost(n, "orders", topiclog.Cursor{Offset: deletedEvents - 1}, deletedEvents)
	at, err := logs.Seek(c.ctx, "orders", 0, time.UnixMilli(1))
	c.check(err == nil && at == start, "node %d finds the oldest time at %v; error %v", n.ID(), at, err)
	found, err := topiclog.RawOf(logs).FindTime(c.ctx, "orders", 0, 1)
	c.check(err == nil && found != nil && found.Offset == deletedEvents, "node %d finds the oldest record at %v; error %v", n.ID(), found, err)
}

func TestEventsThatAreDeletedInsideABatchStayDeleted(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		c.append(c.Node(1), "orders", "so that the next batch has another epoch than the log's start")
		c.elect("orders", c.follower("orders"))
		events := make([]string, batchEvents-1)
		for i := range events {
			events[i] = label(i + 1)
		}
		c.append(c.Node(1), "orders", events...)
		kept := events[deletedEvents-1:]
		c.deleteInsideBatch()

		old := c.leader("orders")
		c.now(func() { old.Crash(testkit.LoseUnsynced) })
		for _, n := range c.NodesWithout(old) {
			c.expectFloor(n, kept)
		}
		c.now(func() {
			for _, n := range c.NodesWithout(old) {
				n.Crash(testkit.LoseUnsynced)
			}
		})
		c.restart(c.Nodes()...)
		c.awaitInSync("orders", time.Minute)
		for _, n := range c.Nodes() {
			c.expectFloor(n, kept)
		}
	})
}

func TestReplicaThatHasMissedADeletionInsideABatchLearnsOfIt(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		kept := c.appendOneBatch()
		late := c.follower("orders")
		c.crash(late)
		c.deleteInsideBatch()
		c.restart(late)
		c.awaitInSync("orders", time.Minute)
		c.sleep(5 * time.Second) // until it knows that it is in sync, and what is safe
		others := c.NodesWithout(late)
		c.now(func() {
			for _, n := range others {
				n.Crash(testkit.KeepPageCache)
			}
		})
		page, err := c.logs(late).Fetch(c.ctx, "orders", 0, fromStart, 1, 0) // only its own copy can serve this
		c.check(err == nil && string(page.Events[0].Data) == kept[0], "the copy begins at %v; error %v", page.Start, err)
	})
}
