//go:build long

package surveytest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/start/joining"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// Each of the three signals alone is enough to replace one disk after the other.
func TestDisksAreReplacedOneAfterTheOther(t *testing.T) {
	for name, missing := range map[string]func(c cluster, replaced, next int) string{
		"wait":  func(c cluster, _, next int) string { return c.view(next).Redundancy().Missing },
		"ready": func(c cluster, replaced, _ int) string { return c.unready(replaced) },
		"can-stop": func(c cluster, _, next int) string {
			return strings.Join(c.view(next).CanStop(c.Node(next).NodeID()).Reasons, "; ")
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, 6, func(c cluster) {
				c.write()
				for id := 1; id <= 3; id++ {
					c.replaceDisk(id)
					c.until("it is safe to continue", func() string { return missing(c, id, id%3+1) })
					c.requireVoter(id)
				}
				c.wait(1)
				c.requireHealthy(1)
				for _, name := range c.replicas() {
					ask[consensus.Answer](c, 1, name, consensus.NewQuery(&metadata.GetConfig{Key: "k"}))
				}
			})
		})
	}
}

func TestQuiescedGroupsStaySoAndHideNoKill(t *testing.T) {
	simulate(t, 3, 4, func(c cluster) {
		c.RunFor(time.Minute)
		for id := 1; id <= 3; id++ {
			c.requireHealthy(id)
			for _, name := range append(c.replicas(), actors.RaftName(actors.GroupMeta)) {
				st := ask[consensus.Status](c, id, name, &consensus.GetStatus{})
				c.Require("the group stays quiesced", st.GetQuiesced(), "%v", st)
			}
		}
		c.Require("a node can stop", c.view(1).CanStop(2).Answer == client.StopSafe, "it can't")
		c.Node(3).Crash(testkit.LoseUnsynced)
		v := c.view(1)
		c.Require("the kill is seen at once", v.CanStop(2).Answer != client.StopSafe && v.Redundancy().Groups.Healthy == 0, "%v", v.Redundancy())
		c.until("two nodes are enough", func() string { return c.view(1).Redundancy().MissingOnRunningNodes })
		c.finds(1, client.CauseUnderReplicated, "4 groups", "node 3 is down")
		v = c.view(1)
		c.Require("only the dead node can stop", v.CanStop(2).Answer == client.StopUnsafe && v.CanStop(3).Answer == client.StopSafe, "%v", v.CanStop(2))
	})
}

func TestLostPartitionsLeaveTheNodesReady(t *testing.T) {
	simulate(t, 5, 10, func(c cluster) {
		c.RunFor(30 * time.Second) // for the balance
		c.wait(1)
		pair := c.View().Table().KindPartition("store", 0).GetReplicas()
		a, b, survivor := int(pair[0].NodeId), int(pair[1].NodeId), int(pair[2].NodeId)
		c.replaceDisk(a)
		c.replaceDisk(b)
		c.RunFor(30 * time.Second)
		c.finds(survivor, client.CausePartitionDown, "store/0", "has lost its data", `"rivven-node repair plan"`)
		for id := 1; id <= 5; id++ {
			c.until("the node is ready", func() string { return c.unready(id) })
		}
		v := c.view(a)
		c.Require("it is not safe", v.Redundancy().MissingOnRunningNodes != "" && v.CanStop(pair[2].NodeId).Answer == client.StopUnsafe, "%v", v.Redundancy())
	})
}

func TestRepairAdviceNamesAllSilentNodes(t *testing.T) {
	simulate(t, 5, 1, func(c cluster) {
		replicas := c.View().Table().KindPartition("store", 0).GetReplicas()
		holders := []int{int(replicas[0].NodeId), int(replicas[1].NodeId), int(replicas[2].NodeId)}
		c.replaceDisk(holders[0])
		c.replaceDisk(holders[1])
		c.RunFor(30 * time.Second)
		other := 1
		for slices.Contains(holders, other) {
			other++
		}
		c.Node(other).Crash(testkit.LoseUnsynced)
		c.finds(holders[2], client.CausePartitionDown, fmt.Sprintf(`"rivven-node repair plan --lost %d"`, other))
	})
}

func TestFailingSnapshots(t *testing.T) {
	simulate(t, 3, 1, func(c cluster) {
		c.write()
		c.noSnapshot = true
		ask[consensus.Failed](c, 1, c.replicas()[0], &consensus.TakeSnapshot{})
		c.finds(2, client.CauseSnapshotFailing, "store/0 on node 1: out of ink")
		c.noSnapshot = false
		ask[consensus.SnapshotTaken](c, 1, c.replicas()[0], &consensus.TakeSnapshot{})
		c.requireHealthy(2)
	})
}

func TestLogsStayAboveTheirBudget(t *testing.T) {
	simulateWith(t, 3, 1, func(_ int, cfg *node.Config) { cfg.Budget.LogMiB = 8 }, func(c cluster) {
		c.noSnapshot = true
		for range 145 {
			write := consensus.NewPropose(&metadata.SetConfig{Key: "k", Value: make([]byte, 60_000)})
			_, _ = c.Node(1).Ask(c.replicas()[0], write, 200*time.Millisecond) // the last ones may wait for room
		}
		c.RunFor(2 * time.Second)
		early := c.diagnosis(2).Findings
		c.Require("a burst is no finding", !slices.ContainsFunc(early, func(f client.Finding) bool { return f.Cause == client.CauseLogBudget }), "%v", early)
		c.finds(2, client.CauseLogBudget, "budget of 8 MiB for logs", "budget.log_mib")
		c.noSnapshot = false
		c.until("the findings end", func() string {
			if d := c.diagnosis(2); d.Verdict != client.VerdictHealthy {
				return fmt.Sprint(d)
			}
			return ""
		})
	})
}

// A new replica starts from a snapshot, so the move can't end while none can be taken.
func TestStuckMove(t *testing.T) {
	simulate(t, 3, 1, func(c cluster) {
		c.noSnapshot = true
		c.replaceDisk(3)
		c.RunFor(time.Minute)
		c.finds(1, client.CauseMoveStuck, "store/0", "node 3")
		c.noSnapshot = false
		c.wait(1)
	})
}

// The copies take minutes, and most groups wait for their turn.
func TestSlowMoveIsNotStuck(t *testing.T) {
	s := testkit.Scenario{Nodes: 3}
	s.Limits.Snapshots.ChunkBytes, s.Limits.Snapshots.WindowChunks = 4<<10, 1
	simulateIn(t, s, 12, func(c cluster) {
		value := make([]byte, 32<<10)
		for _, name := range c.replicas() {
			for i := range 64 {
				ask[consensus.Proposed](c, 1, name, consensus.NewPropose(&metadata.SetConfig{Key: fmt.Sprint(i), Value: value}))
			}
		}
		slow := c.Net().Model()
		slow.Latency = testkit.Dist{Min: 30 * time.Millisecond, Max: 30 * time.Millisecond}
		c.Net().SetModel(slow)
		c.replaceDisk(3)
		c.RunFor(time.Minute)
		c.Require("the move takes over a minute", c.view(1).Redundancy().Missing != "", "it has ended")
		for end := c.Now() + 20*time.Minute; c.Failure() == nil && c.view(1).Redundancy().Missing != ""; c.RunFor(50 * time.Millisecond) {
			for _, f := range c.diagnosis(1).Findings {
				c.Require("a slow move is not stuck", f.Cause != client.CauseMoveStuck, "%v", f)
			}
			c.Require("a slow move ends", c.Now() < end, "")
		}
	})
}

func TestReportedProblems(t *testing.T) {
	simulate(t, 3, 1, func(c cluster) {
		p := actors.Problem{Cause: string(client.CauseDiskFull), Message: "too much", NextStep: "delete some"}
		actors.ReportProblem(c.Node(3).System(), p)
		actors.ReportProblem(c.Node(3).System(), actors.Problem{Cause: p.Cause, Group: "gone", Message: "of no replica"})
		c.finds(1, client.CauseDiskFull, "node 3: too much", "delete some")
		actors.ReportProblem(c.Node(3).System(), actors.Problem{Cause: p.Cause})
		c.requireHealthy(1)
	})
}

func TestANodeThatIsCutOffAdvisesNoRepair(t *testing.T) {
	simulate(t, 3, 2, func(c cluster) {
		c.Net().Isolate(3)
		c.RunFor(time.Minute)
		c.finds(3, client.CauseUnknown, "2 groups")
		v := c.view(3)
		c.Require("it knows nothing", v.CanStop(3).Answer == client.StopUnknown && !strings.Contains(fmt.Sprint(v.Diagnosis("")), "repair"), "%v", v.Diagnosis(""))
	})
}

func TestABlockedNodeSaysSo(t *testing.T) {
	simulate(t, 3, 2, func(c cluster) {
		block := consensus.NewPropose(&metadata.SetConfig{Key: joining.BlockedKey(3)})
		c.Node(1).Request(actors.RaftName(actors.GroupMeta), block, time.Second, func(any, error) {})
		c.RunFor(time.Minute)
		c.finds(3, client.CauseNotJoined, "has blocked node 3", "members unblock 3")
		c.Require("there is no other advice", len(c.diagnosis(3).Findings) == 1, "%v", c.diagnosis(3))
		c.finds(1, client.CauseNodeDown, "is blocked")
	})
}

func TestNodeThatIsCutOffFromTheLeaderShowsPresentMetadata(t *testing.T) {
	simulate(t, 3, 1, func(c cluster) {
		leader := c.AwaitLeader(10 * time.Second)
		lone := c.NodesWithout(leader)[0].ID()
		c.Net().Cut(leader.ID(), lone)
		c.Net().Cut(lone, leader.ID())
		c.RunFor(15 * time.Second)
		ask[partition.TopicCreated](c, leader.ID(), actors.NameRing, &partition.CreateTopic{Name: "new", Partitions: 1, ReplicationFactor: 1})
		c.RunFor(2 * time.Second)
		v := c.view(lone)
		c.Require("the view has the new topic", len(v.Topics) == 1, "%v, %v", v.Topics, v.Err)
	})
}
