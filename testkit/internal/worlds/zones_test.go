package worlds_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const zoneRoundTrip = 60 * time.Millisecond

// zoneCase is a cluster whose nodes are a region apart. Each node has a replica of a kind, of a tracked topic and of the metadata.
type zoneCase struct {
	brokerCase
	kind ringactor.Kind
}

func runZoneCase(t *testing.T, zones []string, script func(*zoneCase, *testkit.World)) {
	s := testkit.Scenario{Nodes: len(zones), For: time.Millisecond}
	s.Net.Latency, s.Disk.SyncLatency = testkit.Dist{Min: zoneRoundTrip / 2}, testkit.Dist{Min: 4 * time.Millisecond}
	s.Configure = func(id int, cfg *node.Config) {
		cfg.Zone, cfg.Raft.Profile, cfg.Raft.TargetVoters = zones[id-1], "", len(zones)
	}
	s.Vary = func(_ *rand.Rand, s *testkit.Scenario) {
		c := &zoneCase{kind: ringactor.Durable("visits", func(_ *ringactor.Turn, n *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
			n.Value++
			return n, nil
		}, ringactor.Partitions(2), ringactor.Replicas(uint32(len(zones))))}
		c.useLogs(false)
		s.KindsOf = func(int) []ringactor.Kind { return append(c.kinds(), c.kind) }
		s.Setup = func(w *testkit.World) {
			c.start(w)
			c.do("the topic is created", func(ctx context.Context, n *node.Node) error {
				return n.Topics().Create(ctx, "orders", topic.Config{Partitions: 2, ReplicationFactor: len(zones)})
			})
			w.Await("the kind is placed", time.Minute, testkit.Placed)
			script(c, w)
		}
	}
	testkit.Run(t, s)
}

// witness returns a node that never fails.
func (c *zoneCase) witness() *testkit.Node { return c.w.Node(3) }

func (c *zoneCase) propose(command proto.Message) {
	_, err := consensus.Reply[*consensus.Proposed](c.witness().Ask(actors.NameMetadata, consensus.NewPropose(command), 10*time.Second))
	c.w.Require("the metadata accepts a command", err == nil, "%v", err)
}

func (c *zoneCase) prefer(zone string) {
	c.propose(&metadata.SetConfig{Key: leaderrank.Cluster().Key(), Value: []byte(zone)})
}

// leaders returns the leaders of the metadata, the kind and the topic, and the sum of their terms and epochs.
func (c *zoneCase) leaders() (nodes []uint64, elections uint64) {
	table, groups := c.w.View().Table(), []string{actors.GroupMeta}
	for p := range table.KindPartitionsOf(c.kind.Name) {
		groups = append(groups, table.Kind(p.Kind).Group(p).Name())
	}
	for _, group := range groups {
		status, _ := consensus.Reply[*consensus.Status](c.witness().Ask(actors.RaftName(group), &consensus.GetStatus{}, time.Second))
		nodes, elections = append(nodes, status.GetLeader().GetNodeId()), elections+status.GetTerm()
	}
	for p := range table.PartitionsOf("orders") {
		nodes, elections = append(nodes, p.Leader), elections+p.LeaderEpoch
	}
	return nodes, elections
}

func (c *zoneCase) awaitLeadersOn(when string, wanted ...uint64) {
	for end := c.w.Now() + 2*time.Minute; c.w.Failure() == nil; c.w.RunFor(time.Second) {
		nodes, _ := c.leaders()
		if !slices.ContainsFunc(nodes, func(id uint64) bool { return !slices.Contains(wanted, id) }) {
			return
		}
		c.w.Require("the leaders move", c.w.Now() < end, "%s they are on the nodes %v, want %v", when, nodes, wanted)
	}
}

func (c *zoneCase) expectNoElections(d time.Duration) {
	_, before := c.leaders()
	c.w.RunFor(d)
	nodes, after := c.leaders()
	c.w.Require("the leaders stay", after == before, "%d elections have put them on the nodes %v", after-before, nodes)
}

// expectRoundTrips checks the median virtual time of writes through node 1, and returns it.
func (c *zoneCase) expectRoundTrips(want time.Duration) time.Duration {
	const writes = 21
	var times []time.Duration
	c.w.Node(1).Go("writer", func(ctx context.Context, n *node.Node) error {
		for key := range writes {
			if err := live.Sleep(ctx, n.System(), 100*time.Millisecond); err != nil {
				return err
			}
			began := c.w.Now()
			if _, err := ringactor.Request[*wrapperspb.Int64Value](ctx, n, c.kind, fmt.Sprint(key), wrapperspb.Int64(1)); err != nil {
				return err
			}
			times = append(times, c.w.Now()-began)
		}
		return nil
	})
	if !c.w.RunUntil(func() bool { return len(times) == writes }, time.Minute) {
		c.w.Fail("the writes succeed", "only %d did", len(times))
		return 0
	}
	slices.Sort(times)
	median := times[writes/2]
	c.w.Require("a write takes its round trips", median.Round(zoneRoundTrip) == want*zoneRoundTrip, "want %d, got %v", want, times)
	return median
}

func TestPreferredZoneSavesARoundTrip(t *testing.T) {
	await.Medium(t)
	runZoneCase(t, []string{"a", "b", "c"}, func(c *zoneCase, w *testkit.World) {
		c.prefer("b")
		c.awaitLeadersOn("with zone b preferred", 2)
		far := c.expectRoundTrips(2)
		c.prefer("a")
		c.awaitLeadersOn("with zone a preferred", 1)
		t.Logf("a write takes %v with the leaders in another region, and %v with the leaders nearby", far, c.expectRoundTrips(1))

		c.propose(&metadata.SetKindSplits{Name: c.kind.Name, Id: w.View().Table().Kind(c.kind.Name).GetId(), MinPartitions: new(uint32(4))})
		w.Await("the partitions split", time.Minute, func(v testkit.View) error {
			all := slices.Collect(v.Table().KindPartitionsOf(c.kind.Name))
			if len(all) < 4 || slices.ContainsFunc(all, (*metadata.KindPartition).GetFilling) {
				return fmt.Errorf("they are %v", all)
			}
			return nil
		})
		c.awaitLeadersOn("after the split", 1)

		w.Node(1).Crash(testkit.LoseUnsynced)
		c.awaitLeadersOn("without the zone", 2, 3)
		w.RunFor(30 * time.Second)
		w.Node(1).Restart()
		c.awaitLeadersOn("after the zone's return", 1)
		c.expectRoundTrips(1)
		c.expectNoElections(time.Minute)
	})
}

func TestPreferredZoneSurvivesOneOfItsNodes(t *testing.T) {
	await.Medium(t)
	runZoneCase(t, []string{"a", "a", "b", "b", "c"}, func(c *zoneCase, w *testkit.World) {
		c.prefer("a")
		c.awaitLeadersOn("at first", 1, 2)
		w.Node(1).Crash(testkit.LoseUnsynced)
		c.awaitLeadersOn("after the failover", 2)
		c.expectNoElections(time.Minute)
	})
}
