package topiclog_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/exchange"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestCreatingAnExistingTopicDoesNotDelayItsAppends(t *testing.T) {
	await.Medium(t)
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		c.setLinks(0, time.Millisecond)
		controller, _ := c.Leader()
		n, refused := c.NodesWithout(controller)[0], 0
		countAppends := func() (count int) {
			for until := c.Now() + time.Second; c.Now() < until && c.ctx.Err() == nil; count++ {
				c.append(n, "orders", "tea")
			}
			return count
		}
		usual := countAppends()
		for i := range time.Duration(1500) {
			c.Go("creator", func(ctx context.Context) {
				_ = testkit.Sleep(ctx, i*time.Second/1500)
				err := n.Running().Topics().Create(ctx, "orders", topic.Config{Partitions: 1})
				c.check(errors.Is(err, partition.ErrAlreadyExists), "Create has returned %v", err)
				refused++
			})
		}
		during := countAppends()
		c.check(during >= usual*9/10, "%d appends in a second, and usually %d", during, usual)
		c.await("all calls of Create have returned", 100*time.Millisecond, func() bool { return refused == 1500 })
	})
}

// Another node has replaced the topic, and the caller's node, which leads the old one, hasn't heard of that.
func TestNoCallReachesTheOldTopicOnceCreateHasFoundTheNew(t *testing.T) {
	for _, lag := range []time.Duration{200 * time.Millisecond, 3 * time.Second} {
		simulate(t, testkit.Scenario{}, func(c *cluster) {
			controller, _ := c.Leader()
			slow, cfg := c.NodesWithout(controller)[0], topic.Config{Partitions: 1, ReplicationFactor: 1}
			c.create("orders", cfg)
			c.must(c.topics().Reassign(c.ctx, "orders", 0, []uint64{slow.NodeID()}))
			c.sleep(5 * time.Second)
			old := c.append(slow, "orders", "tea")
			c.slowMetadata(slow, lag)
			c.must(controller.Running().Topics().Delete(c.ctx, "orders"))
			c.must(controller.Running().Topics().Create(c.ctx, "orders", cfg))
			err := slow.Running().Topics().Create(c.ctx, "orders", cfg)
			c.check(errors.Is(err, partition.ErrAlreadyExists), "Create has returned %v", err)
			c.slowMetadata(slow, time.Millisecond)
			c.Go("locate", func(ctx context.Context) {
				found, err := slow.Running().Topics().Locate(ctx, topic.Key{Topic: "orders"})
				c.check(err == nil && found.Key.TopicID != old.TopicID, "Locate has found the deleted topic; error %v", err)
			})
			c.check(c.append(slow, "orders", "milk").TopicID != old.TopicID, "the append has reached the deleted topic")
			c.sleep(time.Second)
		})
	}
}

// A reader whose node wrongly takes itself for in sync brings the new leader's watermark to its own copy. That copy
// is long enough, but ends with an event that was never acknowledged.
func TestOwnCopyFromAnEarlierEpochIsNotRead(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		old, n := c.leader("orders"), c.follower("orders")
		from := c.expect(old, "orders", c.append(old, "orders", "tea"), "tea")
		for _, n := range c.NodesWithout(old) {
			c.lose(n, func(f *logpb.Frame) bool { return f.Node == old.NodeID() })
		}
		c.call(old, 100*time.Millisecond, func(ctx context.Context) { _, _ = c.logs(old).Append(ctx, "orders", 0, []byte("spilled")) })
		c.now(func() { c.Net().Isolate(old.ID()) })
		c.append(n, "orders", "milk")
		end := c.expect(n, "orders", from, "milk")
		c.check(stores(old, "spilled"), "the copies haven't parted")
		readCopy := func(n *testkit.Node) []*logpb.Batch {
			read := &logpb.Read{FromCopy: true, From: &logpb.Mark{Epoch: from.Epoch, Offset: from.Offset}, High: &logpb.Mark{Epoch: end.Epoch, Offset: end.Offset}}
			res, err := live.AskWithin(c.ctx, n.Running().System(), n.PID(exchange.Name), &logpb.Request{TopicId: from.TopicID, Read: read}, time.Second)
			c.must(err)
			if page, ok := res.(*logpb.Page); ok {
				res = page.Answer
			}
			answer, _ := res.(*logpb.Answer)
			return answer.GetBatches()
		}
		c.check(len(readCopy(c.NodesWithout(old, c.leader("orders"))[0])) == 1, "a copy that is in sync has served nothing")
		c.check(len(readCopy(old)) == 0, "the old leader's copy has served an event that isn't in the log")
	})
}
