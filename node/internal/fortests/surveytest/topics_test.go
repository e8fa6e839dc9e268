//go:build long

package surveytest

import (
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/topictest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// simulateTopic runs a script on three nodes, once the three partitions of the tracked topic "log" are healthy.
func simulateTopic(t *testing.T, factor uint32, script func(cluster, *topictest.App)) {
	t.Helper()
	app := &topictest.App{}
	testkit.Run(t, testkit.Scenario{Nodes: 3, For: time.Millisecond, Kinds: []ringactor.Kind{app.Kind("log")}, Setup: func(w *testkit.World) {
		*app = topictest.App{}
		c := cluster{World: w}
		w.AwaitLeader(10 * time.Second)
		c.wait(1)
		_, err := c.Node(1).Ask(actors.NameRing, &partition.CreateTopic{Name: "log", Partitions: 3, ReplicationFactor: factor}, time.Minute)
		c.wait(1)
		counts := c.view(1).Redundancy().TopicPartitions
		c.Require("the topic is healthy", counts.Healthy == 3, "%+v, %v", counts, err)
		script(c, app)
		c.wait(1)
	}})
}

func TestOperationsWaitForATopicOnANewDisk(t *testing.T) {
	simulateTopic(t, 3, func(c cluster, app *topictest.App) {
		app.HoldCopies.Store(true)
		c.Node(3).Crash(testkit.LoseUnsynced)
		app.Wipe(3) // the node's own disk stays, so no Raft group has anything to wait for
		c.Node(3).Restart()
		c.until("the progress is shown", func() string {
			v := c.view(1)
			missing := v.Redundancy().Missing
			c.Require("wait and can-stop hold on", missing != "" && v.CanStop(2).Answer != client.StopSafe, "%q, %v", missing, v.CanStop(2))
			if strings.Contains(missing, "node 3 has reached offset 40 of 100") {
				return ""
			}
			return missing
		})
		c.finds(1, client.CauseTopicReplicaBehind, "3 partitions")
		c.Require("the node is not ready", strings.Contains(c.unready(3), "topic log/"), "%q", c.unready(3))
		app.HoldCopies.Store(false)
		c.wait(1)
		c.until("the node is ready", func() string { return c.unready(3) })
		c.until("the next node can stop", func() string { return strings.Join(c.view(1).CanStop(2).Reasons, "") })
	})
}

func TestADeadMemberAtTheFloorIsReported(t *testing.T) {
	simulateTopic(t, 2, func(c cluster, _ *topictest.App) {
		c.Node(3).Crash(testkit.LoseUnsynced)
		c.finds(1, client.CauseTopicBelowMinimum, "node 3 is down", "start node 3", "topics update log")
		ask[consensus.Proposed](c, 1, actors.RaftName(actors.GroupMeta), consensus.NewPropose(&metadata.UpdateTopicConfig{Name: "log", MinIsr: new(uint32(1))}))
		c.until("a lower minimum lets writes go on", func() string { return c.view(1).Redundancy().MissingOnRunningNodes })
		c.Node(3).Restart()
	})
}

func TestAStuckMoveOfATopicIsReported(t *testing.T) {
	simulateTopic(t, 1, func(c cluster, app *topictest.App) {
		app.HoldCopies.Store(true)
		next := c.View().Table().Partition("log", 0).GetLeader()%3 + 1
		ask[consensus.Proposed](c, 1, actors.RaftName(actors.GroupMeta), consensus.NewPropose(&metadata.MovePartition{Topic: "log", Replicas: []uint64{next}}))
		c.RunFor(50 * time.Second)
		c.requireHealthy(1)
		c.RunFor(20 * time.Second)
		c.finds(1, client.CauseMoveStuck, "topic log/0", "offset 40 of 100")
		app.HoldCopies.Store(false)
	})
}
