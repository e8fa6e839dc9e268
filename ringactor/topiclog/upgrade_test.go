package topiclog_test

import (
	"context"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// holdAt stops node 3, and registers it with an older feature level.
func (c *cluster) holdAt(level uint32) {
	c.crash(c.Node(3))
	c.sleep(time.Minute)
	older := &metadata.UpdateNode{NodeId: 3, Generation: c.View().Table().Node(3).Generation, FeatureLevel: &level}
	c.call(c.Node(1), time.Minute, func(ctx context.Context) {
		system := c.Node(1).System()
		meta := system.NewLocalPID(actors.RaftName(actors.GroupMeta))
		_, err := consensus.Reply[*consensus.Proposed](live.Ask(ctx, system, meta, consensus.NewPropose(older)))
		c.must(err)
	})
	c.sleep(time.Second)
}

func (c *cluster) finishUpgrade() {
	c.restart(c.Node(3))
	c.await("all nodes are upgraded", time.Minute, func() bool { return c.View().Table().MinFeatureLevel() == featurelevel.Latest })
	c.sleep(time.Second)
}

func TestTopicsFromBeforeAnUpgradeKeepTheirFormAndHash(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.holdAt(featurelevel.KeyHashes - 1)
		create := func(name string, settings topic.Settings) error {
			return c.topics().Create(c.ctx, name, topic.Config{Partitions: 8, ReplicationFactor: 2, Settings: &settings})
		}
		c.expectRefusal(create("newers", topic.Settings{"log.records": "true", "log.key_hash": "murmur2"}), partition.ErrInvalid, "level 13")
		older := map[string]topic.Settings{"plains": {}, "records": {"log.records": "true"}, "tables": {"log.compact": "true"}}
		names := []string{"plains", "records", "tables"}
		for _, name := range names {
			c.must(create(name, older[name]))
			c.expectHash(name, topiclog.XXH64)
		}
		c.finishUpgrade()
		for _, name := range names {
			c.expectHash(name, topiclog.XXH64)
		}
		_, err := c.logs(c.Node(3)).AppendRecords(c.ctx, "plains", 0, nil, someRecords...)
		c.expectRefusal(err, partition.ErrInvalid, "log.records")
		c.must(create("newers", nil))
		c.expectHash("newers", topiclog.Murmur2)
	})
}

func TestMinimumsFromBeforeAnUpgrade(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.holdAt(featurelevel.MinimumRules - 1)
		for _, name := range []string{"confirms", "raises", "grows"} {
			c.create(name, topic.Config{Partitions: 1, ReplicationFactor: 1})
		}
		c.setFactor("confirms", 3)
		c.setFactor("raises", 3)
		follow := topic.Update{MinInSyncFollows: true}
		c.expectRefusal(c.topics().Update(c.ctx, "raises", follow), partition.ErrInvalid, "level 13")
		c.finishUpgrade()
		c.awaitCopies("raises", 3)
		c.expectMinimum("raises", 1)

		c.must(c.topics().Update(c.ctx, "raises", follow))
		c.expectMinimum("raises", 2)
		c.must(c.topics().Update(c.ctx, "confirms", topic.Update{MinInSync: 1}))
		c.awaitCopies("confirms", 3)
		c.expectMinimum("confirms", 1) // the test kit checks at the end that no finding is left
		c.setFactor("grows", 3)
		c.awaitCopies("grows", 3)
		c.expectMinimum("grows", 2)
	})
}
