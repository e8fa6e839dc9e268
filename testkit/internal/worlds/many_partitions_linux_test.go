package worlds_test

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"golang.org/x/sys/unix"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/messages/nodeview"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// BenchmarkManyPartitions puts ten nodes in three zones through the events that an operator meets, and reports what each
// costs. The replicas' actors store nothing. The turns of the partition managers take the processor time that they really
// need, and all others take none. It runs on Linux, which has a clock for the processor time of one thread.
//
// For each event it reports the virtual time until all partitions are well (-s), the controller's processor time including
// its work in the background (-ms), and what the controller has allocated for each partition that changed (-B).
func BenchmarkManyPartitions(b *testing.B) {
	// With 100,000 partitions, ten nodes and their earlier lives keep up to 10 GB, and the heap would grow to three times that.
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(16 << 30))
	for _, total := range []int{1_000, 10_000, 100_000} {
		for _, shape := range []struct {
			name     string
			perTopic int
		}{{"one_topic", total}, {"topics_of_ten", 10}} {
			b.Run(fmt.Sprintf("%d/%s", total, shape.name), func(b *testing.B) {
				for b.Loop() {
					runCrowd(b, func(c *crowd) { c.report = b.ReportMetric; c.allEvents(total, shape.perTopic) })
				}
			})
		}
	}
}

// TestWorkFollowsWhatHasChanged compares allocations, which unlike times don't depend on the machine.
func TestWorkFollowsWhatHasChanged(t *testing.T) {
	await.Long(t)
	costs := map[int]map[string]float64{}
	for _, total := range []int{400, 4_000} {
		costs[total] = map[string]float64{}
		runCrowd(t, func(c *crowd) {
			c.report = func(value float64, unit string) { costs[total][unit] = value }
			c.fill(total, 10)
			c.oneMoreTopic("topic")
			c.stopAndReturn()
		})
	}
	for _, unit := range []string{"topic-B", "return-B", "sigterm-B"} {
		if small, large := costs[400][unit], costs[4_000][unit]; large > 1.5*small {
			t.Errorf("%s is %.0f with 400 partitions, and %.0f with 4,000", unit, small, large)
		}
	}
}

// crowd is a cluster with many partitions.
type crowd struct {
	w      *testkit.World
	stored map[uint64][]topic.Key
	ids    map[topic.Peer]map[topic.Key]topic.ID
	report func(value float64, unit string)
	topics int

	// The controller's costs so far, and the longest time that it has left a message waiting.
	busy, longestWait time.Duration
	allocated         uint64

	// seen is the state for which unwell counts the partitions that lack a leader or a running replica.
	seen   metadata.State
	away   []uint64
	unwell int
}

func runCrowd(tb testing.TB, script func(*crowd)) {
	c := &crowd{stored: map[uint64][]topic.Key{}, ids: map[topic.Peer]map[topic.Key]topic.ID{}}
	kind := ringactor.Topics("*", func(r topic.Replica) *actor.Props {
		return actor.PropsFromProducer(func() actor.Actor { return &emptyReplica{Replica: r, crowd: c} })
	}, func(_ context.Context, host topic.Host) ([]topic.Key, error) {
		return slices.Clone(c.stored[host.Node]), nil
	})
	err := testkit.Find(testkit.Scenario{
		For: time.Millisecond, Kinds: []ringactor.Kind{kind},
		Configure: func(id int, cfg *node.Config) {
			cfg.Zone, cfg.Raft.Profile, cfg.Raft.SnapshotThreshold = fmt.Sprint("zone", id%3), "", 0
			cfg.Partitioning.ReplacementDelay = time.Hour
		},
		Setup: func(w *testkit.World) {
			c.w = w
			for len(w.Nodes()) < 10 {
				w.AddNode().Restart()
			}
			w.RunFor(20 * time.Second)
			w.ChargeTurns(c.charge)
			c.probe()
			script(c)
		},
	}, 1)
	if err != nil {
		tb.Fatal(err)
	}
}

// emptyReplica has no data, so each follower is in sync as soon as it is open.
type emptyReplica struct {
	topic.Replica
	crowd *crowd
}

func (r *emptyReplica) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *topic.Open:
		c, self := r.crowd, r.Self()
		if c.ids[self] == nil {
			c.ids[self] = map[topic.Key]topic.ID{}
		}
		if c.ids[self][r.Key()] == 0 {
			c.ids[self][r.Key()], c.stored[self.Node] = m.NewID, append(c.stored[self.Node], r.Key())
		}
		r.Opened(c.ids[self][r.Key()], topic.Position{})
	case *topic.Resign:
		r.Resigned()
	case *topic.Drop:
		r.Dropped()
	case *topic.Lead, *topic.Changed:
		for _, p := range r.Peers() {
			if required, _ := r.Required(); len(required) > 0 && !slices.Contains(required, p) && r.crowd.w.Node(int(p.Node)).Up() {
				_ = r.CaughtUp(p) // Changed follows
			}
		}
	}
}

func threadTime() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now)
	return time.Duration(now.Nano())
}

func (c *crowd) charge(h *world.Host, name string, turn func()) time.Duration {
	if name != actors.NameRing {
		turn()
		return 0
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	leader, _ := c.w.Leader()
	controls := leader != nil && leader.ID() == h.ID()
	var before, after runtime.MemStats
	if controls {
		runtime.ReadMemStats(&before)
	}
	began := threadTime()
	turn()
	took := threadTime() - began
	if controls {
		runtime.ReadMemStats(&after)
		c.busy, c.allocated = c.busy+took, c.allocated+after.TotalAlloc-before.TotalAlloc
	}
	return took
}

// probe asks the controller what /livez asks, ten times a second.
func (c *crowd) probe() {
	c.w.After(100*time.Millisecond, c.probe)
	if leader, _ := c.w.Leader(); leader != nil && leader.Up() {
		asked := c.w.Now()
		leader.Request(actors.NameRing, &nodeview.CountLed{}, time.Minute, func(_ any, err error) {
			if err == nil {
				c.longestWait = max(c.longestWait, c.w.Now()-asked)
			}
		})
	}
}

// expect says which nodes the partitions have to do without from now on.
func (c *crowd) expect(away ...uint64) { c.away, c.seen, c.unwell = away, metadata.State{}, 0 }

// isWell reports whether all partitions are led, and in sync on all nodes but the expected ones.
func (c *crowd) isWell() bool {
	table := c.w.View().Table()
	unwell := func(p *metadata.Partition) int {
		if p == nil {
			return 0
		}
		for _, id := range p.Replicas {
			isCurrent := slices.Contains(p.Isr, id) && !slices.Contains(p.Unconfirmed, id)
			if isCurrent == slices.Contains(c.away, id) {
				return 1
			}
		}
		if p.Leader == 0 || p.Handover != nil || p.Move != nil {
			return 1
		}
		return 0
	}
	for old, p := range table.ChangedPartitions(c.seen) {
		c.unwell += unwell(p) - unwell(old)
	}
	c.seen = table
	return c.unwell == 0
}

func (c *crowd) await(what string, done func() bool) {
	for until := c.w.Now() + 10*time.Minute; !done() && c.w.Failure() == nil; c.w.RunFor(5 * time.Millisecond) {
		c.w.Require(what, c.w.Now() < until, "%d partitions aren't well", c.unwell)
	}
}

// measure reports the costs of an event, from its cause until the partitions are well.
func (c *crowd) measure(event string, cause func()) {
	c.w.RunFor(time.Second)
	before, began, busy, allocated := c.w.View().Table(), c.w.Now(), c.busy, c.allocated
	cause()
	c.await(event, c.isWell)
	changed := 0
	for range c.w.View().Table().ChangedPartitions(before) {
		changed++
	}
	c.report((c.w.Now() - began).Seconds(), event+"-s")
	c.report(float64(c.busy-busy)/float64(time.Millisecond), event+"-ms")
	c.report(float64(c.allocated-allocated)/float64(max(changed, 1)), event+"-B")
}

// create creates topics, up to 64 at a time.
func (c *crowd) create(topics, partitions int) {
	open := 0
	for range min(topics, 64) {
		open++
		c.w.Go("create", func(ctx context.Context) {
			for ; topics > 0; c.topics++ {
				topics--
				err := c.w.Node(1).Running().Topics().Create(ctx, fmt.Sprintf("t%d-%d", c.topics, topics), topic.Config{Partitions: partitions})
				c.w.Require("a topic is created", err == nil, "%v", err)
			}
			open--
		})
	}
	c.await("the topics are created", func() bool { return open == 0 })
}

func (c *crowd) fill(total, perTopic int) {
	c.measure("create", func() { c.create(total/perTopic, perTopic) })
	c.rest()
}

// rest lets the leaders be balanced.
func (c *crowd) rest() {
	c.w.RunFor(15 * time.Second)
	c.await("the cluster comes to rest", c.isWell)
}

// oneMoreTopic reports the mean of ten topics with ten partitions each.
func (c *crowd) oneMoreTopic(event string) {
	const topics = 10
	report := c.report
	defer func() { c.report = report }()
	c.report = func(value float64, unit string) {
		if unit != event+"-B" {
			value /= topics
		}
		report(value, unit)
	}
	c.measure(event, func() {
		for range topics {
			c.create(1, 10)
			c.await("the topic is led", c.isWell)
		}
	})
}

// follower returns a node that has no vote in the metadata.
func (c *crowd) follower(i int) *testkit.Node { return c.w.Node(7 + i) }

func (c *crowd) stopAndReturn() {
	n := c.follower(0)
	c.expect(n.NodeID())
	c.measure("sigterm", func() {
		n.Leave(time.Minute)
		c.await("the node exits", func() bool { return !n.Up() })
		led := 0
		for p := range c.w.View().Table().Partitions() {
			if p.Leader == n.NodeID() {
				led++
			}
		}
		c.report(float64(led), "led-at-exit")
	})
	c.expect()
	c.measure("return", n.Restart)
}

// failOver kills a node just after another has returned.
func (c *crowd) failOver() {
	n := c.follower(1)
	c.expect(n.NodeID())
	c.measure("kill", func() { n.Crash(testkit.KeepPageCache) })
	c.expect()
	n.Restart()
	c.await("the node returns", c.isWell)
}

func (c *crowd) loseZone() {
	leader := c.w.AwaitLeader(time.Minute)
	zone := slices.DeleteFunc(slices.Clone(c.w.Nodes()), func(n *testkit.Node) bool { return n.ID()%3 != (leader.ID()+1)%3 })
	var ids []uint64
	for _, n := range zone {
		ids = append(ids, n.NodeID())
	}
	c.expect(ids...)
	c.measure("zone", func() {
		for _, n := range zone {
			n.Crash(testkit.LoseUnsynced)
		}
	})
}

func (c *crowd) coldRestart() {
	for _, n := range c.w.Nodes() {
		if n.Up() {
			n.Crash(testkit.LoseUnsynced)
		}
	}
	c.expect()
	c.measure("cold", func() {
		before := c.w.View().Table()
		for _, n := range c.w.Nodes() {
			n.Restart()
		}
		// Until a partition has a new epoch, its record still says what it said before.
		for p := range before.Partitions() {
			c.await("all partitions are elected again", func() bool { return c.w.View().Table().Partition(p.Topic, p.Partition).LeaderEpoch > p.LeaderEpoch })
		}
	})
}

func (c *crowd) allEvents(total, perTopic int) {
	c.oneMoreTopic("first-topic")
	c.fill(total, perTopic)
	c.oneMoreTopic("topic")
	c.stopAndReturn()
	c.failOver()
	c.rest()
	c.loseZone()
	c.coldRestart()
	c.report(c.longestWait.Seconds(), "longest-wait-s")
}
