package topiclog_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func (c *cluster) giveJournals() {
	c.journals = map[*testkit.AppDisk]*atomic.Value{}
	for _, n := range c.Nodes() {
		c.journals[n.AppDisk()] = new(atomic.Value)
	}
}

// On each node, the sync of a commit fails after other logs have added their records to it. The power is cut at the first
// acknowledgement that follows, and the segments are slow, so no log gets the time to make up for a false one.
func TestFailedSharedCommitAcknowledgesNothing(t *testing.T) {
	const partitions = 8
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.giveJournals()
		c.create("orders", topic.Config{Partitions: partitions})
		var acknowledged [partitions][]string
		appendToAll := func(event string) {
			for p := range uint32(partitions) {
				c.within(c.Node(1), time.Minute, func(ctx context.Context, _ func()) {
					if _, err := c.logs(c.Node(1)).Append(ctx, "orders", p, []byte(event)); err == nil {
						acknowledged[p] = append(acknowledged[p], event)
					}
				})
			}
		}
		haveEvents := func(count int) (logs int) {
			for _, events := range acknowledged {
				if len(events) >= count {
					logs++
				}
			}
			return logs
		}
		for i, event := range []string{"first", "second"} {
			appendToAll(event)
			c.await("the logs have joined the journals", 10*time.Second, func() bool { return haveEvents(i+1) == partitions })
		}

		// A node's first commit is slow, so that all later records wait for the second, which fails.
		commits := map[*testkit.AppDisk]int{}
		c.beforeSync = func(ctx context.Context, disk *testkit.AppDisk, name string) error {
			if name != ".journal" {
				return testkit.Sleep(ctx, 2*time.Second)
			}
			if commits[disk]++; commits[disk] > 1 {
				return errors.New("the commit has failed")
			}
			return testkit.Sleep(ctx, 200*time.Millisecond)
		}
		appendToAll("third")
		c.await("appends are acknowledged without a journal", 30*time.Second, func() bool { return haveEvents(3) > len(c.Nodes()) })
		c.now(func() {
			for _, n := range c.Nodes() {
				c.check(commits[n.AppDisk()] == 2, "node %d has tried %d commits, want 2", n.ID(), commits[n.AppDisk()])
				n.Crash(testkit.LoseUnsynced)
			}
		})

		c.beforeSync = nil
		c.giveJournals()
		c.restart(c.Nodes()...)
		c.awaitInSync("orders", time.Minute)
		for p, want := range acknowledged {
			var got []string
			for event, err := range c.logs(c.Node(1)).Read(c.ctx, "orders", uint32(p), topiclog.Cursor{}) {
				c.must(err)
				if got = append(got, string(event.Data)); event.Behind == 0 {
					break
				}
			}
			c.Require("acknowledged events are stored", len(got) >= len(want) && slices.Equal(got[:len(want)], want), "partition %d has %q, want %q", p, got, want)
		}
	})
}
