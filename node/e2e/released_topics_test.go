//go:build long

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/client"
)

// These steps check the untracked topic of the partition actors in testdata/partitionactors, and do nothing if the
// release has none. This version runs no such actors, but must start with their topic, and go on assigning it. Each
// step stores the topic under a key for the next one to compare.

// rememberTopic waits for the topic of a new cluster.
func (c *appCluster) rememberTopic() {
	c.t.Helper()
	if c.topic != "" {
		c.storeTopic(c.awaitTopic(c.members))
	}
}

// topicGoesOn requires that the running members serve the same topic as before. Each partition that has another leader,
// or whose leader's process has ended, must have a higher epoch.
func (c *appCluster) topicGoesOn(ended *member, running []*member) {
	c.t.Helper()
	if c.topic == "" {
		return
	}
	var before client.Topic
	c.until("the earlier topic is read", patience, func(ctx context.Context) error {
		entry, err := c.api.GetConfig(ctx, c.topic)
		if err != nil {
			return err
		}
		return json.Unmarshal(entry.Value, &before)
	})
	var now *client.Topic
	// A node that has restarted is ready a moment before the controller has elected it again.
	c.until("the partitions have new epochs", patience, func(context.Context) error {
		now = c.awaitTopic(running)
		if now.ID != before.ID || now.ReplicationFactor != before.ReplicationFactor || len(now.Partitions) != len(before.Partitions) {
			c.t.Fatalf("the topic is %+v, and was %+v", now, before)
		}
		for i, was := range before.Partitions {
			p, least := now.Partitions[i], was.LeaderEpoch
			if p.LeaderEpoch < least {
				c.t.Fatalf("the epoch of a partition has gone back, to %+v from %+v", p, was)
			}
			if p.Leader != was.Leader || was.Leader == uint64(ended.id) {
				least++
			}
			if p.LeaderEpoch < least {
				return fmt.Errorf("a partition is %+v after %+v, want at least epoch %d", p, was, least)
			}
		}
		return nil
	})
	c.storeTopic(now)
}

// topicFailsOver kills the leader of a partition, and starts it again once the partition has moved.
func (c *appCluster) topicFailsOver() {
	c.t.Helper()
	if c.topic == "" {
		return
	}
	leader := c.members[c.awaitTopic(c.members).Partitions[0].Leader-1]
	leader.kill()
	c.topicGoesOn(leader, c.allBut(leader))
	c.start(leader)
	c.topicGoesOn(leader, c.members)
}

func (c *appCluster) allBut(m *member) []*member {
	return slices.DeleteFunc(slices.Clone(c.members), func(other *member) bool { return other == m })
}

func (c *appCluster) storeTopic(topic *client.Topic) {
	c.t.Helper()
	c.until("the topic is stored", patience, func(ctx context.Context) error {
		value, err := json.Marshal(topic)
		if err == nil {
			_, err = c.api.PutConfig(ctx, c.topic, value)
		}
		return err
	})
}

func (c *appCluster) awaitTopic(running []*member) (topic *client.Topic) {
	c.t.Helper()
	c.until("the running nodes lead the topic", patience, func(ctx context.Context) (err error) {
		topic, err = c.api.Topic(ctx, c.topic)
		for i := 0; err == nil && i < len(topic.Partitions); i++ {
			err = checkAssigned(topic.Partitions[i], running)
		}
		return err
	})
	return topic
}

// checkAssigned returns an error unless exactly the running members are in sync, and one of them leads.
func checkAssigned(p client.Partition, running []*member) error {
	isMissing := func(m *member) bool { return !slices.Contains(p.ISR, uint64(m.id)) }
	if len(p.ISR) != len(running) || slices.ContainsFunc(running, isMissing) || !slices.Contains(p.ISR, p.Leader) || p.LeaderEpoch == 0 {
		return fmt.Errorf("%d nodes run, and a partition is %+v", len(running), p)
	}
	return nil
}
