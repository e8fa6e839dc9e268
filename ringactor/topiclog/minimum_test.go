package topiclog_test

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func (c *cluster) setFactor(name string, factor int) {
	c.must(c.topics().Update(c.ctx, name, topic.Update{ReplicationFactor: factor}))
}

func (c *cluster) awaitCopies(name string, count int) {
	c.await(name+" has its copies", 5*time.Minute, func() bool {
		for p := range c.View().Table().PartitionsOf(name) {
			if len(p.Isr) != count || p.Move != nil {
				return false
			}
		}
		return true
	})
}

func (c *cluster) expectMinimum(name string, want int) {
	d, err := c.topics().Describe(c.ctx, name)
	c.check(err == nil && d.MinInSync == want, "%s has the minimum %d, want %d; error %v", name, d.MinInSync, want, err)
}

func TestGrownTopicDoesNotAcknowledgeOnOneCopy(t *testing.T) {
	fiveVoters := testkit.Scenario{Nodes: 5, Configure: func(_ int, cfg *node.Config) { cfg.Raft.TargetVoters = 5 }}
	simulate(t, fiveVoters, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1, ReplicationFactor: 1})
		c.appendMany("orders", 100)
		c.setFactor("orders", 3)
		c.awaitCopies("orders", 3)
		leader := c.leader("orders")
		var others []*testkit.Node
		for _, id := range c.View().Table().Partition("orders", 0).Replicas {
			if id != leader.NodeID() {
				others = append(others, c.Node(int(id)))
			}
		}
		c.crash(others...)
		_, err := c.logs(leader).Append(c.ctx, "orders", 0, []byte("tea"))
		inSync := c.View().Table().Partition("orders", 0).Isr
		c.check(err != nil || len(inSync) > 1, "one of three copies has acknowledged an event")
		c.restart(others...)
	})
}

func TestWritesGoOnWhileNewReplicasCatchUp(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 2, ReplicationFactor: 1})
		c.appendMany("orders", 2000) // the second partition is empty, and has its copies at once
		c.setLinks(1_000_000, time.Millisecond)
		c.setFactor("orders", 3)
		appended := 0
		for len(c.View().Table().Partition("orders", 0).Isr) < 2 && c.Failure() == nil {
			began := c.Now()
			c.append(c.leader("orders"), "orders", "tea")
			c.check(c.Now()-began < 3*time.Second, "an append has waited for %v", c.Now()-began)
			appended++
			c.sleep(time.Second)
		}
		c.check(appended > 5, "the replicas have caught up after only %d appends", appended)
		c.awaitCopies("orders", 3)
		c.expectMinimum("orders", 2)
	})
}

func TestOnlyTheDefaultMinimumFollowsTheFactor(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("chosens", topic.Config{Partitions: 1, ReplicationFactor: 1, MinInSync: 1})
		c.create("defaults", topic.Config{Partitions: 3, ReplicationFactor: 1})
		for _, name := range []string{"chosens", "defaults"} {
			c.setFactor(name, 3)
			c.awaitCopies(name, 3)
		}
		c.expectMinimum("chosens", 1)
		c.expectMinimum("defaults", 2)
		c.setFactor("defaults", 1)
		c.expectMinimum("defaults", 1)
	})
}
