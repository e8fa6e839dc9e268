package worlds_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// brokerCase is a calm cluster of three brokers with events in the topic "orders".
type brokerCase struct {
	brokerModel
	undeclared bool // nodes start with a program that doesn't know topics
}

// brokerCluster changes the cluster of a brokerCase. Nodes 1 to 3 vote in the metadata, and the others join them. The
// zero value has three nodes and a replacement delay of 20 s.
type brokerCluster struct {
	nodes, racks, metadataReplicas int
	replacementDelay               time.Duration
	// logs runs package topiclog in place of the example broker.
	logs bool
}

func runBrokerCase(t *testing.T, cfg topic.Config, script func(*brokerCase, *testkit.World)) {
	brokerCluster{}.run(t, cfg, script)
}

func (b brokerCluster) run(t *testing.T, cfg topic.Config, script func(*brokerCase, *testkit.World)) {
	await.Medium(t)
	testkit.Run(t, testkit.Scenario{For: time.Millisecond, Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		c := &brokerCase{}
		c.useLogs(b.logs)
		s.Limits.MetadataReplicas = b.metadataReplicas
		c.replacementDelay = cmp.Or(b.replacementDelay, 20*time.Second)
		s.Configure = func(id int, cfg *node.Config) {
			cfg.Raft.Profile, cfg.Partitioning.ReplacementDelay = "", c.replacementDelay
			if b.racks > 0 {
				cfg.Rack = fmt.Sprint("r", (id-1)*b.racks/b.nodes)
			}
		}
		s.KindsOf = func(int) []ringactor.Kind {
			if c.undeclared {
				return nil
			}
			return c.kinds()
		}
		s.Setup = func(w *testkit.World) {
			c.start(w)
			for len(w.Nodes()) < b.nodes {
				w.AddNode().Restart()
			}
			w.Await("all nodes are registered", time.Minute, func(v testkit.View) error {
				if n := len(slices.DeleteFunc(slices.Collect(v.Table().Nodes()), func(n *metadata.Node) bool { return !n.Declares("orders") })); n < len(w.Nodes()) {
					return fmt.Errorf("%d are", n)
				}
				return nil
			})
			c.do("the topic is created", func(ctx context.Context, n *node.Node) error { return n.Topics().Create(ctx, "orders", cfg) })
			c.check()
			script(c, w)
			c.check()
		}
	}})
}

func (c *brokerCase) task(f func(context.Context)) {
	running := errors.New("it is still running")
	c.w.Go("case", func(ctx context.Context) { f(ctx); running = nil })
	c.w.Await("the task ends", time.Hour, func(testkit.View) error { return running })
}

func (c *brokerCase) do(what string, f func(context.Context, *node.Node) error) {
	c.task(func(ctx context.Context) { c.retry(ctx, what, func(n *node.Node) error { return f(ctx, n) }) })
}

func (c *brokerCase) check() {
	c.do("topics: every move ends", func(_ context.Context, n *node.Node) error { return c.settled(n) })
	c.task(c.audit)
}

func (c *brokerCase) first() *metadata.Partition { return c.w.View().Table().Partition("orders", 0) }
func (c *brokerCase) leader() *testkit.Node      { return c.w.Node(int(c.first().Leader)) }

func (c *brokerCase) expect(what string, ok bool) { c.w.Require(what, ok, "%v", c.first()) }

func TestTrackedTopicFailsOverQuickly(t *testing.T) {
	runBrokerCase(t, topic.Config{Partitions: 3}, func(c *brokerCase, w *testkit.World) {
		for round := range 4 {
			w.RunFor(25 * time.Second) // the leaders are spread again, and the metadata rests
			victim, crash, limit := w.AwaitLeader(time.Minute), testkit.KeepPageCache, 2*time.Second
			if round%2 == 1 {
				victim = w.NodesWithout(victim)[0]
			}
			if round >= 2 {
				crash, limit = testkit.LoseUnsynced, 8*time.Second
			}
			victim.Crash(crash)
			w.Await("the partitions go on without the node", limit, func(v testkit.View) error {
				for p := range v.Table().Partitions() {
					if p.Leader == 0 || slices.Contains(p.Isr, victim.NodeID()) {
						return fmt.Errorf("round %d: %v", round, p)
					}
				}
				return nil
			})
			c.task(c.audit)
			victim.Restart()
		}
	})
}

func TestTrackedTopicWaitsForItsOnlyReplica(t *testing.T) {
	runBrokerCase(t, topic.Config{Partitions: 1, ReplicationFactor: 1}, func(c *brokerCase, w *testkit.World) {
		only := c.leader()
		inside.Of(w).OnWarning("a replica has failed", func(fields map[string]any) { w.Fail("a graceful stop is no failure", "%v", fields) })
		only.Leave(20 * time.Second)
		w.RunFor(time.Minute)
		c.expect("it is offline, and stays on its node", c.first().Leader == 0 && slices.Equal(c.first().Replicas, []uint64{only.NodeID()}))

		own := c.disk(only.NodeID())
		c.disks[only.NodeID()] = c.newDisk(only.NodeID(), w.NodesWithout(only)[0].AppDisk())
		c.disk(only.NodeID()).lostIn = c.first().Copies[0].Generation
		only.Restart()
		w.RunFor(30 * time.Second)
		c.expect("the wrong disk doesn't lead", c.first().Leader == 0 && len(c.first().Isr) == 0)
		c.disks[only.NodeID()] = own
		only.Restart()
	})
}

func TestTrackedTopicLosesDataOnlyIfThatIsAccepted(t *testing.T) {
	for _, unclean := range []bool{false, true} {
		runBrokerCase(t, topic.Config{Partitions: 1, ReplicationFactor: 1, UncleanElection: unclean}, func(c *brokerCase, w *testkit.World) {
			c.leader().Crash(testkit.LoseUnsynced)
			clear(c.logs)
			w.RunFor(time.Minute)
			c.expect("only an unclean topic has a leader", (c.first().Leader != 0) == unclean)
			c.do("the loss is accepted", func(ctx context.Context, n *node.Node) error {
				return n.Topics().Elect(ctx, "orders", 0, topic.Election{AcceptLoss: true})
			})
		})
	}
}

func TestLaggingFollowerStaysOutOfSync(t *testing.T) {
	runBrokerCase(t, topic.Config{Partitions: 1}, func(c *brokerCase, w *testkit.World) {
		follower := w.NodesWithout(c.leader())[0]
		follower.AppDisk().SetModel(testkit.AppDiskModel{Stalled: true})
		c.task(c.audit)
		w.RunFor(30 * time.Second)
		c.expect("it is not in sync", !slices.Contains(c.first().Isr, follower.NodeID()))
		follower.AppDisk().SetModel(testkit.AppDiskModel{})
	})
}

func TestTrackedTopicServesWithoutTheMetadata(t *testing.T) {
	runBrokerCase(t, topic.Config{Partitions: 1, ReplicationFactor: 1}, func(c *brokerCase, w *testkit.World) {
		for _, n := range w.NodesWithout(c.leader()) {
			n.Crash(testkit.LoseUnsynced)
		}
		w.RunFor(time.Minute)
	})
}

func TestTrackedTopicOutlastsARollbackAndCreationARestart(t *testing.T) {
	runBrokerCase(t, topic.Config{Partitions: 3}, func(c *brokerCase, w *testkit.World) {
		for _, c.undeclared = range []bool{true, false} {
			for _, n := range w.Nodes() {
				n.Restart()
				w.RunFor(10 * time.Second)
			}
			c.expect("it is offline exactly while nobody declares it", (c.first().Leader == 0) == c.undeclared)
		}
		w.Node(3).Leave(20 * time.Second)
		w.RunFor(8 * time.Second)
		c.do("a topic is created", func(ctx context.Context, n *node.Node) error {
			return n.Topics().Create(ctx, "new", topic.Config{Partitions: 3})
		})
		c.task(c.audit)
		w.Node(3).Restart()
	})
}

func TestMovesAreLimitedForEachNode(t *testing.T) {
	runBrokerCase(t, topic.Config{Partitions: 20}, func(c *brokerCase, w *testkit.World) {
		replicasOn := func(id uint64) (count int) {
			for p := range w.View().Table().Partitions() {
				if slices.Contains(p.Replicas, id) {
					count++
				}
			}
			return count
		}
		joined := w.AddNode()
		joined.AppDisk().SetModel(testkit.AppDiskModel{Stalled: true})
		joined.Restart()
		inside.OfNode(w.Node(1)).Drain(true)
		w.RunFor(20 * time.Second)
		w.Require("eight moves wait", replicasOn(4) == 8 && replicasOn(1) == 20, "nodes 1 and 4 have %d and %d replicas", replicasOn(1), replicasOn(4))
		joined.AppDisk().SetModel(testkit.AppDiskModel{})
		w.RunFor(20 * time.Second)
		w.Require("the drain ends", replicasOn(1) == 0 && c.tidy(nil) == nil, "node 1 has %d replicas: %v", replicasOn(1), c.tidy(nil))
	})
}
