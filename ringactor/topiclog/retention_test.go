package topiclog_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func storedBytes(n *testkit.Node) (sum int) {
	for _, name := range n.AppDisk().Names() {
		sum += len(n.AppDisk().Content(name))
	}
	return sum
}

func TestOldEventsExpire(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1, Settings: &topic.Settings{"log.max_age": "1m"}})
		n := c.Node(1)
		first := c.append(n, "orders", "tea")
		c.sleep(30 * time.Second)
		c.append(n, "orders", "milk")
		c.sleep(29 * time.Second)
		end := c.expect(n, "orders", first, "tea", "milk")
		c.sleep(7 * time.Second)
		c.expect(n, "orders", c.expectLost(n, "orders", first, 1), "milk")

		// An empty log keeps its end, and the cursor there, through elections and a new disk.
		c.restart(c.leader("orders"))
		c.sleep(time.Minute)
		c.now(c.follower("orders").WipeAppDisk)
		c.restart(c.Nodes()...)
		c.sleep(10 * time.Second)
		c.awaitInSync("orders", time.Minute)
		start, _, err := c.logs(n).Bounds(c.ctx, "orders", 0)
		c.check(err == nil && start == end, "the log starts at %v, want %v; error %v", start, end, err)
		c.append(n, "orders", "honey")
		c.expect(n, "orders", end, "honey")
	})
}

func TestSizeOfALogIsLimited(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		n := c.Node(1)
		for i := range 100 {
			c.append(n, "orders", numbered(i, 1024))
		}
		c.sleep(time.Minute)
		c.check(storedBytes(n) > 100<<10, "without a limit the node stores %d bytes", storedBytes(n))
		c.must(c.topics().Update(c.ctx, "orders", topic.Update{Settings: &topic.SettingsChange{Set: map[string]string{"log.max_bytes": "20KiB"}}}))
		c.sleep(time.Second)
		kept, _, err := c.read(n, "orders", fromStart)
		c.check(err == nil && len(kept) >= 18 && len(kept) <= 25, "the log has %d events; error %v", len(kept), err)
		for _, n := range c.Nodes() {
			c.check(storedBytes(n) < 40<<10, "node %d stores %d bytes", n.ID(), storedBytes(n))
		}
	})
}

func TestOnlyAcknowledgedEventsExpire(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1, Settings: &topic.Settings{"log.max_age": "1s"}})
		leader := c.leader("orders")
		c.append(leader, "orders", "tea")
		for _, n := range c.NodesWithout(leader) {
			n.AppDisk().SetModel(testkit.AppDiskModel{Stalled: true})
		}
		_, err := c.logs(leader).Append(c.ctx, "orders", 0, []byte("milk"))
		c.check(errors.Is(err, partition.ErrUnknownOutcome), "the append has ended with %v", err)
		start, end, err := c.logs(leader).Bounds(c.ctx, "orders", 0)
		c.check(err == nil && start.Offset == 1 && end.Offset == 1, "the bounds are %v and %v; error %v", start, end, err)
	})
}

func TestTrimRemovesEventsEverywhere(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		n := c.follower("orders")
		c.append(n, "orders", "tea")
		c.append(n, "orders", "milk", "honey")
		_, err := c.logs(n).Trim(c.ctx, "orders", 0, topiclog.Cursor{Offset: 4})
		c.check(errors.Is(err, partition.ErrCursorLost), "trimming beyond the end: %v", err)
		for _, before := range []uint64{2, 0} {
			start, err := c.logs(n).Trim(c.ctx, "orders", 0, topiclog.Cursor{Offset: before})
			c.check(err == nil && start.Offset == 2, "the log starts at %v; error %v", start, err)
		}
		first, err := topiclog.ParseCursor("0")
		c.must(err)
		c.expectLost(n, "orders", first, 2)
		old := c.leader("orders")
		c.now(func() { old.Crash(testkit.LoseUnsynced) })
		c.expect(n, "orders", fromStart, "honey")
	})
}

func TestTimesFromAWrongClockDoNotBlockExpiry(t *testing.T) {
	const ahead = 30 * 24 * time.Hour
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1, Settings: &topic.Settings{"log.max_age": "2m"}})
		n, wrong, late := c.Node(1), c.Node(2), c.Node(3)
		isReported := func() bool {
			answer, _ := live.AskWithin(c.ctx, n.System(), n.System().NewLocalPID(actors.NameNode), &node.GetDiagnosis{}, time.Minute)
			d, ok := answer.(*client.Diagnosis)
			return ok && slices.ContainsFunc(d.Findings, func(f client.Finding) bool {
				return f.Cause == client.CauseTopicExpiryWaits && strings.Contains(f.Message, "future")
			})
		}
		c.now(func() {
			for _, n := range c.Nodes() {
				n.Crash(testkit.KeepPageCache)
			}
			wrong.JumpClock(ahead)
		})
		c.restart(n, wrong)
		c.sleep(20 * time.Second)
		first := c.append(n, "orders", "tea")
		c.now(func() { wrong.JumpClock(-ahead) })
		c.restart(late)
		c.sleep(110 * time.Second)
		c.check(isReported(), "no finding says that an event is dated in the future")
		c.append(n, "orders", "milk")
		c.expect(n, "orders", first, "tea", "milk")

		c.sleep(100 * time.Second)
		c.expect(n, "orders", fromStart, "milk")
		c.check(!isReported(), "the finding has outlasted the event")
	})
}

func TestTrimmedEventsLeaveTheFilesWithinFiveMinutes(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		n := c.Node(1)
		event := strings.Repeat("a secret", 200) // enough for a copy, since these disks have no holes
		first := c.append(n, "orders", event)
		end := c.expect(n, "orders", first, event)
		_, err := c.logs(n).Trim(c.ctx, "orders", 0, end)
		c.must(err)
		c.restart(c.Nodes()...)
		c.awaitInSync("orders", time.Minute)
		c.expectLost(n, "orders", first, 1)
		c.sleep(5 * time.Minute)
		for _, n := range c.Nodes() {
			for _, name := range n.AppDisk().Names() {
				c.check(!strings.Contains(string(n.AppDisk().Content(name)), "a secret"), "%s on node %d still has the event", name, n.ID())
			}
		}
	})
}
