package topiclog_test

import (
	"context"
	"crypto/sha256"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// createAsBefore creates a topic with one copy by the command of release 0.12, which has no key hash and no rule for the
// minimum. mark gives its id a form.
func (c *cluster) createAsBefore(name string, partitions uint32, mark func([]byte) []byte, settings ...string) {
	id := sha256.Sum256([]byte(name))
	command := &metadata.CreateTopic{
		Name: name, Id: mark(id[:metadata.TopicIDSize]), ReplicationFactor: 1, MinIsr: 1, Cluster: c.View().Table().Topic("newers").Cluster,
	}
	for _, key := range settings {
		command.Settings = append(command.Settings, &metadata.TopicSetting{Key: key, Value: "true"})
	}
	for p := range partitions {
		command.Assignments = append(command.Assignments, &metadata.Assignment{Partition: p, Replicas: []uint64{1}, Leader: 1})
	}
	c.propose(command)
}

// propose passes by the partition manager, which would add the newest rules.
func (c *cluster) propose(command proto.Message) {
	c.call(c.Node(1), time.Minute, func(ctx context.Context) {
		system := c.Node(1).System()
		meta := system.NewLocalPID(actors.RaftName(actors.GroupMeta))
		_, err := consensus.Reply[*consensus.Proposed](live.Ask(ctx, system, meta, consensus.NewPropose(command)))
		c.must(err)
	})
	c.sleep(time.Second)
}

func TestTopicsFromBeforeAnUpgradeKeepTheirFormAndHash(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("newers", topic.Config{Partitions: 8})
		c.expectHash("newers", topiclog.Murmur2)
		c.createAsBefore("plains", 8, slices.Clone)
		c.createAsBefore("records", 8, logsettings.RecordsID, logsettings.Records)
		c.createAsBefore("tables", 8, logsettings.CompactedID, logsettings.Compact, logsettings.Records)
		for _, name := range []string{"plains", "records", "tables"} {
			c.expectHash(name, topiclog.XXH64)
		}
		_, err := c.logs(c.Node(3)).AppendRecords(c.ctx, "plains", 0, nil, someRecords...)
		c.expectRefusal(err, partition.ErrInvalid, "log.records")
	})
}

func TestMinimumsFromBeforeAnUpgrade(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("newers", topic.Config{Partitions: 1})
		for _, name := range []string{"confirms", "raises", "grows"} {
			c.createAsBefore(name, 1, slices.Clone)
		}
		for _, name := range []string{"confirms", "raises"} {
			c.propose(&metadata.UpdateTopicConfig{Name: name, ReplicationFactor: new(uint32(3))})
		}
		follow := topic.Update{MinInSyncFollows: true}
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
