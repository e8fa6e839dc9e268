package topiclog_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func init() {
	addWorkload("drain-without-room", testkit.Scenario{Nodes: 4}, func(c *cluster, sheet *workloads.Sheet) { drainBesideWriters(c, sheet, 100) })
	addWorkload("drain-with-ample-room", testkit.Scenario{Nodes: 4}, func(c *cluster, sheet *workloads.Sheet) { drainBesideWriters(c, sheet, 1000) })
}

// sizedCluster has limited disks and the topic "orders". Its sizes are in units, which are MiB in the long tests.
type sizedCluster struct {
	*cluster
	unit    float64
	writers *workloads.Callers
}

func withDisks(c *cluster, unit, size float64, partitions ...float64) *sizedCluster {
	s := &sizedCluster{cluster: c, unit: unit, writers: &workloads.Callers{}}
	s.resize(size, c.Nodes()...)
	c.create("orders", topic.Config{Partitions: len(partitions)})
	for p, size := range partitions {
		for ; size > 0; size -= 0.5 {
			_, err := c.logs(c.Node(1)).Append(c.ctx, "orders", uint32(p), make([]byte, int(min(size, 0.5)*unit)))
			c.must(err)
		}
	}
	c.sleep(2 * time.Second)
	return s
}

// simulateOnce runs one seed, because filling disks takes long. TestTopics varies the sizes and the order of events.
func simulateOnce(t *testing.T, s testkit.Scenario, script func(*cluster)) {
	t.Helper()
	await.Medium(t)
	if err := testkit.Find(scripted(s, script), 1); err != nil {
		t.Fatal(err)
	}
}

func sizeUnit() float64 { return await.ScaleLong[float64](128<<10, 1<<20) }

func times(count int, size float64) []float64 { return slices.Repeat([]float64{size}, count) }

func (s *sizedCluster) resize(size float64, nodes ...*testkit.Node) {
	for _, n := range nodes {
		n.AppDisk().SetModel(testkit.AppDiskModel{Capacity: int64(size * s.unit)})
	}
}

func (s *sizedCluster) join(size float64) {
	s.now(func() {
		n := s.AddNode()
		s.resize(size, n)
		n.Restart()
	})
}

func (s *sizedCluster) ask(name string, message any) any {
	system := s.Node(1).System()
	answer, err := live.AskWithin(s.ctx, system, system.NewLocalPID(name), message, time.Minute)
	s.must(err)
	return answer
}

func (s *sizedCluster) drain(id uint64, on bool) {
	command := &metadata.UpdateNode{NodeId: id, Generation: s.View().Table().Node(id).Generation, Drain: &on}
	s.ask(actors.RaftName(actors.GroupMeta), consensus.NewPropose(command))
}

func (s *sizedCluster) findings() []client.Finding {
	if d, ok := s.ask(actors.NameNode, &node.GetDiagnosis{}).(*client.Diagnosis); ok {
		return d.Findings
	}
	return nil
}

func (s *sizedCluster) expectShortage(want bool) {
	all := s.findings()
	found := slices.ContainsFunc(all, func(f client.Finding) bool {
		return f.Cause == "move_lacks_room" && strings.Contains(f.Message, "MiB of room")
	})
	s.check(found == want, "the findings are %+v; want one with the missing bytes: %v", all, want)
}

// writeFor requires that all partitions keep taking appends, and that no disk becomes full.
func (s *sizedCluster) writeFor(d time.Duration) {
	for until := s.Now() + d; s.Now() < until && s.ctx.Err() == nil; s.sleep(min(d/10, 10*time.Second)) {
		for p := range s.View().Table().PartitionsOf("orders") {
			began := s.Now()
			_, err := s.logs(s.Node(1)).Append(s.ctx, "orders", p.Partition, []byte("tea"))
			s.writers.Add(err, began, s.Now())
			s.must(err)
			s.check(!slices.ContainsFunc(p.Copies, (*metadata.Copy).GetFull), "a disk is full: %v", p)
		}
	}
}

func (s *sizedCluster) expectRest(d time.Duration) {
	before := s.View().Table()
	s.writeFor(d)
	for p := range s.View().Table().PartitionsOf("orders") {
		s.check(p.Move == nil && p.PartitionEpoch == before.Partition("orders", p.Partition).PartitionEpoch, "the moves don't come to rest: %v", p)
	}
}

func (s *sizedCluster) replicasOn(id uint64) (count int) {
	for p := range s.View().Table().PartitionsOf("orders") {
		if slices.Contains(p.Replicas, id) {
			count++
		}
	}
	return count
}

func TestReplacingANodeFillsNoDisk(t *testing.T) {
	simulateOnce(t, testkit.Scenario{Nodes: 4}, func(c *cluster) {
		s := withDisks(c, sizeUnit(), 100, times(12, 76.0/9)...)
		c.crash(c.Node(4))
		c.sleep(time.Minute)
		s.writeFor(5 * time.Minute)
		s.expectRest(2 * time.Minute)
		s.expectShortage(true)
		s.resize(130, c.Nodes()...)
		s.writeFor(time.Minute)
		s.expectShortage(false)
		c.check(s.replicasOn(4) == 0 && c.isInSync("orders"), "with enough room, %d replicas aren't replaced", s.replicasOn(4))
	})
}

func drainBesideWriters(c *cluster, sheet *workloads.Sheet, size float64) {
	s := withDisks(c, 128<<10, size, times(12, 76.0/9)...)
	s.writers = sheet.Callers("writers")
	sent, fits := c.traffic(), size > 130
	s.drain(4, true)
	s.writeFor(10 * time.Second)
	s.expectShortage(!fits)
	c.check(fits == (s.replicasOn(4) == 0), "%d replicas are left", s.replicasOn(4))
	s.drain(4, false)
	s.writeFor(20 * time.Second)
	s.expectRest(10 * time.Second)
	s.expectShortage(false)
	c.check(s.replicasOn(4) == 9, "%d replicas have returned", s.replicasOn(4))
	sheet.Cost("bytes sent", float64(sent()))
}

func TestSmallDisksGetOnlyWhatFits(t *testing.T) {
	simulateOnce(t, testkit.Scenario{}, func(c *cluster) {
		s := withDisks(c, sizeUnit(), 300, times(20, 6)...)
		c.Go("planned replicas", func(ctx context.Context) { // cancelling a move would hide that it should never have begun
			for until := c.Now() + time.Minute; c.Now() < until && testkit.Sleep(ctx, 10*time.Millisecond) == nil; {
				c.check(max(s.replicasOn(4), s.replicasOn(5)) <= 5, "they get %d and %d replicas, and five fit", s.replicasOn(4), s.replicasOn(5))
			}
		})
		s.join(50)
		s.join(50)
		s.writeFor(time.Minute)
		s.expectRest(6 * time.Minute)
		c.check(s.replicasOn(4) == 5 && s.replicasOn(5) == 5, "they have %d and %d replicas, and five fit", s.replicasOn(4), s.replicasOn(5))
		c.check(len(s.findings()) == 0, "the findings are %+v", s.findings())
	})
}

func TestHotDisksShedReplicas(t *testing.T) {
	simulateOnce(t, testkit.Scenario{Nodes: 5}, func(c *cluster) {
		s := withDisks(c, sizeUnit(), 130, append(times(39, 0.2), 98)...)
		c.sleep(10 * time.Second)
		for range 8 { // the large partition fits nowhere else, so the small ones have to make way
			_, err := c.logs(c.Node(1)).Append(c.ctx, "orders", 39, make([]byte, int(s.unit/4)))
			c.must(err)
		}
		s.writeFor(2 * time.Minute)
		s.expectRest(time.Minute)
		for _, n := range c.Nodes() {
			percent := float64(storedBytes(n)) / s.unit / (130.0 * 15 / 16) * 100
			c.check(percent < 85.5, "node %d uses %.1f%% of its room", n.ID(), percent)
		}
	})
}

// No filter has checked this move, as with an older controller, or a disk that another program fills meanwhile.
func TestMoveWithoutRoomPausesAndIsCancelled(t *testing.T) {
	simulateOnce(t, testkit.Scenario{Nodes: 4}, func(c *cluster) {
		s := withDisks(c, 128<<10, 1000, 100)
		small, before := c.outsider("orders"), c.View().Table().Partition("orders", 0).Replicas
		s.resize(60, small)
		c.sleep(2 * time.Second)
		c.must(c.topics().Reassign(c.ctx, "orders", 0, []uint64{before[0], before[1], small.NodeID()}))
		s.writeFor(10 * time.Second)
		s.expectShortage(true)
		c.await("the copy is deleted", 70*time.Second, func() bool { return storedBytes(small) == 0 })
		c.check(s.replicasOn(small.NodeID()) == 0 && s.replicasOn(before[2]) == 1, "the move isn't cancelled")
	})
}

// The disks have 40 partitions, and one of them has nearly all events.
func TestAdviceKeepsMostOfAnUnequalTopic(t *testing.T) {
	simulateOnce(t, testkit.Scenario{}, func(c *cluster) {
		s := withDisks(c, sizeUnit(), 120, append(times(39, 0.01), 104)...)
		all := s.findings()
		advice := ""
		if i := slices.IndexFunc(all, func(f client.Finding) bool { return f.Cause == client.CauseTopicDiskLow }); i >= 0 {
			advice = all[i].NextStep
		}
		first, limit, _ := strings.Cut(advice, "log.max_bytes=")
		limit, cost, _ := strings.Cut(limit, `"`)
		c.set("orders", "log.max_bytes", limit)
		c.sleep(15 * time.Second)
		kept := float64(storedBytes(c.Node(1))) / s.unit
		c.check(kept > 80 && len(s.findings()) == 0, "%.0f of 104 are left after the advice to %s; findings: %+v", kept, advice, s.findings())
		c.check(strings.Contains(first, "add a node") && strings.Contains(cost, "deletes the oldest"), "the advice is to %s", advice)
	})
}
