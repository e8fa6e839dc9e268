package topiclog_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// outsider returns a node without a replica of the first partition.
func (c *cluster) outsider(name string) *testkit.Node {
	replicas := c.View().Table().Partition(name, 0).Replicas
	return c.Nodes()[slices.IndexFunc(c.Nodes(), func(n *testkit.Node) bool { return !slices.Contains(replicas, n.NodeID()) })]
}

func TestReadEndsWithItsContext(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		n, got := c.Node(1), []error(nil)
		c.append(n, "orders", make([]string, 10_000)...)
		c.within(n, time.Minute, func(ctx context.Context, cancel func()) {
			for _, err := range c.logs(n).Read(ctx, "orders", 0, fromStart) {
				got = append(got, err)
				cancel()
				_ = testkit.Sleep(ctx, time.Microsecond) // a simulation ends the context in a later step
			}
		})
		c.sleep(time.Second)
		c.check(len(got) == 2 && errors.Is(got[1], context.Canceled), "Read has yielded %d times", len(got))
	})
}

func TestCompleteCopyCanBeReadAlone(t *testing.T) {
	await.Medium(t)
	for _, nodes := range []int{3, 5} { // with five, the metadata keeps its majority
		s := testkit.Scenario{Nodes: nodes}
		s.Limits.MetadataReplicas = nodes
		simulate(t, s, func(c *cluster) {
			c.create("orders", topic.Config{Partitions: 1})
			events, leader := c.appendMany("orders", 10), c.leader("orders")
			others := slices.DeleteFunc(slices.Clone(c.View().Table().Partition("orders", 0).Replicas), func(node uint64) bool { return node == leader.NodeID() })
			n := c.Node(int(others[0]))
			c.sleep(10 * time.Second)
			c.crash(leader, c.Node(int(others[1])))
			readAlone := func(n *testkit.Node) {
				c.call(n, 10*time.Second, func(ctx context.Context) {
					var got []string
					for event, err := range c.logs(n).Read(ctx, "orders", 0, fromStart) {
						if err == nil {
							got = append(got, string(event.Data))
						}
						c.check(event.Behind > 0 || errors.Is(err, partition.ErrUnavailable), "offset %d is called the last; error %v", event.Offset, err)
					}
					c.check(slices.Equal(got, events), "node %d of %d has read %d events", n.ID(), nodes, len(got))
				})
			}
			if readAlone(n); nodes == 5 {
				c.restart(n)
				readAlone(c.outsider("orders"))
			}
			// A reader that stops at the end still finds it when the outage is over.
			c.After(5*time.Second, leader.Restart)
			c.expect(n, "orders", fromStart, events...)
		})
	}
}

func TestDeposedLeaderDoesNotSpeakForTheLog(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		old, n := c.leader("orders"), c.follower("orders")
		c.append(old, "orders", "tea")
		c.now(func() { c.Net().Isolate(old.ID()) })
		c.await("another node leads", time.Minute, func() bool {
			return !slices.Contains([]uint64{0, old.NodeID()}, c.View().Table().Partition("orders", 0).Leader)
		})
		c.append(n, "orders", make([]string, 1000)...)
		for _, pause := range []time.Duration{0, time.Minute} {
			c.sleep(pause)
			c.within(old, 5*time.Second, func(ctx context.Context, _ func()) {
				_, end, err := c.logs(old).Bounds(ctx, "orders", 0)
				c.check(errors.Is(err, partition.ErrUnavailable), "the log ends at %v; error %v", end, err)
			})
			c.within(old, 5*time.Second, func(ctx context.Context, _ func()) {
				_, err := c.logs(old).Trim(ctx, "orders", 0, topiclog.Cursor{Offset: 1001})
				c.check(err != nil && !errors.Is(err, partition.ErrCursorLost), "the trim has ended with %v", err)
			})
			_, _, err := c.read(old, "orders", topiclog.Cursor{Offset: 1001})
			c.check(errors.Is(err, partition.ErrUnavailable), "the read has ended with %v", err)
		}
	})
}

func TestStampsOutliveTheirEvents(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		n, others := c.leader("orders"), c.NodesWithout(c.leader("orders"))
		before := c.append(n, "orders", "tea")
		first, err := c.logs(n).AppendStamped(c.ctx, "orders", 0, topiclog.Stamp{Writer: 7, Sequence: 1}, []byte("milk"))
		c.must(err)
		_, err = c.logs(n).Trim(c.ctx, "orders", 0, topiclog.Cursor{Offset: 2})
		c.must(err)
		c.now(others[1].WipeAppDisk) // this copy never has the event
		c.restart(others...)
		c.sleep(10 * time.Second)
		for i, next := range others {
			c.elect("orders", next)
			again, err := c.logs(n).AppendStamped(c.ctx, "orders", 0, topiclog.Stamp{Writer: 7, Sequence: 1}, []byte("milk"))
			c.check(err == nil && again == first, "the repeat is at %v, want %v; error %v", again, first, err)
			_, err = c.logs(n).AppendStamped(c.ctx, "orders", 0, topiclog.Stamp{Writer: uint64(8 + i), After: before}, []byte("never stored"))
			c.must(err)
		}
	})
}

func (c *cluster) slowMetadata(n *testkit.Node, d time.Duration) {
	c.now(func() { n.Disk().SetModel(testkit.DiskModel{SyncLatency: testkit.Dist{Min: d}}) })
}

func TestNoCallReachesADeletedTopic(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		controller, _ := c.Leader()
		slow, other := c.NodesWithout(controller)[0], c.NodesWithout(controller)[1]
		for _, n := range []*testkit.Node{other, slow} {
			c.create("orders", topic.Config{Partitions: 1, ReplicationFactor: 1})
			c.must(c.topics().Reassign(c.ctx, "orders", 0, []uint64{slow.NodeID()}))
			c.sleep(5 * time.Second)
			old := c.append(n, "orders", "tea")
			c.slowMetadata(slow, time.Second)
			c.must(n.Running().Topics().Delete(c.ctx, "orders"))
			c.must(n.Running().Topics().Create(c.ctx, "orders", topic.Config{Partitions: 1}))
			at := c.append(n, "orders", "milk")
			c.check(at.TopicID != old.TopicID, "node %d has appended to the deleted topic", n.ID())
			c.must(n.Running().Topics().Delete(c.ctx, "orders"))
			_, _, err := c.logs(n).Bounds(c.ctx, "orders", 0)
			c.check(errors.Is(err, partition.ErrNotFound), "the bounds of a deleted topic: %v", err)
			c.slowMetadata(slow, time.Millisecond)
			c.sleep(10 * time.Second)
		}
	})
}

func TestCallsGoAroundACutLink(t *testing.T) {
	simulate(t, testkit.Scenario{Nodes: 4}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		leader, n := c.leader("orders"), c.outsider("orders")
		c.append(n, "orders", "tea")
		var release func()
		c.now(func() { release = c.Net().Hold(n.ID(), leader.ID()) })
		began := c.Now()
		c.append(n, "orders", "milk")
		c.check(c.Now()-began < 3*time.Second, "the append took %v", c.Now()-began)
		c.now(release) // its first attempt arrives after the repeat
		c.sleep(time.Second)
		c.now(func() { c.Net().Cut(n.ID(), leader.ID()); c.Net().Cut(leader.ID(), n.ID()) })
		last := c.append(n, "orders", "honey")
		c.sleep(30 * time.Second)
		began = c.Now()
		c.expect(n, "orders", fromStart, "tea", "milk", "honey")
		_, err := c.logs(n).Trim(c.ctx, "orders", 0, last)
		c.check(err == nil && c.Now()-began < time.Second && c.leader("orders") == leader, "the calls took %v; error %v", c.Now()-began, err)
	})
}

func TestJoiningNodeWithASlowDiskCanAppend(t *testing.T) {
	s := testkit.Scenario{}
	s.Limits.MetadataReplicas = 5
	simulate(t, s, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 3})
		var n *testkit.Node
		c.now(func() { n = c.AddNode() })
		c.slowMetadata(n, 3*time.Second)
		c.now(n.Restart)
		c.await("the node runs", time.Minute, func() bool { return n.Running() != nil })
		done := 0
		for i := range uint32(100) {
			c.Go("producer", func(ctx context.Context) {
				_, err := c.logs(n).Append(ctx, "orders", i%3, []byte("tea"))
				c.must(err)
				done++
			})
			c.sleep(100 * time.Millisecond)
		}
		c.await("all are stored", time.Minute, func() bool { return done == 100 })
	})
}

func TestPartitionThatIsDownLeavesRoomForOthers(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("floods", topic.Config{Partitions: 1, ReplicationFactor: 1})
		c.create("orders", topic.Config{Partitions: 1})
		n, event := c.follower("floods"), make([]byte, 1<<20-1)
		c.crash(c.leader("floods"))
		c.sleep(10 * time.Second)
		for range 60 {
			for range 3 {
				c.Go("flood", func(ctx context.Context) { _, _ = c.logs(n).Append(ctx, "floods", 0, event) })
			}
			c.sleep(time.Second)
			c.append(n, "orders", "tea")
		}
	})
}

func TestTrimGoesOnWithoutAFollowerThatIsCutOff(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("orders", topic.Config{Partitions: 1})
		leader, n, isCut := c.leader("orders"), c.follower("orders"), true
		c.appendMany("orders", 10)
		c.sleep(30 * time.Second)
		c.lose(n, func(*logpb.Frame) bool { return isCut })
		began := c.Now()
		start, err := c.logs(leader).Trim(c.ctx, "orders", 0, topiclog.Cursor{Offset: 9})
		c.check(err == nil && start.Offset == 9 && c.Now()-began < 6*time.Second, "after %v the log starts at %v; error %v", c.Now()-began, start, err)
		isCut = false
		c.awaitInSync("orders", 10*time.Second)
		c.check(!stores(n, label(0)), "the follower has come back with its old start")
	})
}

// Like a node that is still joining, the caller's node has no record of the leader's node yet.
func TestNodeThatHasNotHeardOfTheLeaderCanAppend(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		c.create("first", topic.Config{Partitions: 1})
		controller, _ := c.Leader()
		slow, topics := c.NodesWithout(controller)[0], controller.Running().Topics()
		c.slowMetadata(slow, 9*time.Second)
		c.must(topics.Delete(c.ctx, "first"))
		var n *testkit.Node
		c.now(func() { n = c.AddNode() })
		c.now(n.Restart)
		c.sleep(4 * time.Second)
		c.must(topics.Create(c.ctx, "orders", topic.Config{Partitions: 1, ReplicationFactor: 1}))
		c.must(topics.Reassign(c.ctx, "orders", 0, []uint64{n.NodeID()}))
		c.sleep(2 * time.Second)
		c.slowMetadata(slow, time.Millisecond)
		c.append(slow, "orders", "tea")
	})
}

func TestTopicCanBeCreatedWhileTheClusterForms(t *testing.T) {
	simulate(t, testkit.Scenario{}, func(c *cluster) {
		var n *testkit.Node
		c.now(func() { n = c.AddNode() })
		c.slowMetadata(n, 300*time.Millisecond)
		c.now(n.Restart)
		for n.Running() == nil {
			c.sleep(time.Millisecond)
		}
		c.must(n.Running().Topics().Create(c.ctx, "orders", topic.Config{Partitions: 1}))
	})
}
