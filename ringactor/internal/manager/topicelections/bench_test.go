package topicelections

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// BenchmarkMillionPartitions runs the metadata and the planner with 10,000 topics of 100 partitions on 100 nodes in five
// zones. No hosts run: the state begins with all replicas open. Times are the processor time of the whole process.
func BenchmarkMillionPartitions(b *testing.B) {
	for b.Loop() {
		empty := heapBytes()
		c := &standIn{b: b, state: largeState(b, 10_000, 100), now: time.Minute}
		loaded := heapBytes()
		b.ReportMetric(float64(loaded-empty)/1e6, "metadata-MB")

		var snapshot bytes.Buffer
		c.report("snapshot-write-s", func() { _, c.err = c.state.WriteTo(&snapshot) })
		b.ReportMetric(float64(snapshot.Len())/1e6, "snapshot-MB")
		c.report("snapshot-read-s", func() { _, c.err = metadata.ReadState(&snapshot) })
		snapshot = bytes.Buffer{}

		// The controller has died too, so its successor begins with an empty planner.
		c.planner, c.down = NewPlanner(), []uint64{1}
		c.report("new-controller-failover-s", func() { c.runUntil(c.hasFailedOver) })
		c.report("new-controller-rest-s", func() { c.runUntil(c.planner.agenda.isEmpty) })
		b.ReportMetric(float64(heapBytes()-loaded)/1e6, "controller-MB")
		b.ReportMetric(c.longest.Seconds(), "new-controller-longest-turn-s")

		c.down, c.longest = []uint64{1, 6}, 0
		c.report("death-failover-s", func() { c.runUntil(c.hasFailedOver) })
		c.report("death-rest-s", func() { c.runUntil(c.planner.agenda.isEmpty) })
		b.ReportMetric(c.longest.Seconds(), "death-longest-turn-s")
		for p := range c.state.Partitions() {
			if slices.Contains(c.down, p.Leader) || p.Leader == 0 {
				b.Fatalf("%v has no leader", p)
			}
		}
		job := c.planner.newJob()
		job.replicas, job.leaders = true, true
		c.report("balance-in-background-s", job.Run)
	}
}

func heapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// standIn takes the place of the partition manager and of the metadata's group.
type standIn struct {
	b       *testing.B
	state   metadata.State
	planner *Planner
	down    []uint64
	now     time.Duration
	longest time.Duration
	steps   []*metadata.PartitionStep // of the last plan
	err     error
}

func (c *standIn) report(unit string, work func()) {
	took := processorTimeOf(work)
	if c.err != nil {
		c.b.Fatal(c.err)
	}
	c.b.ReportMetric(took.Seconds(), unit)
}

func processorTimeOf(work func()) time.Duration {
	var process live.Env
	before, _ := process.ProcessorTime()
	work()
	after, _ := process.ProcessorTime()
	return after - before
}

func (c *standIn) hasFailedOver() bool {
	return len(c.planner.agenda.urgent)+len(c.planner.agenda.sweeps) == 0
}

func (c *standIn) runUntil(done func() bool) {
	for first := true; c.err == nil && (first || !done()); first = false {
		cluster := Cluster{State: c.state, Presence: map[uint64]Presence{}}
		for n := range c.state.Nodes() {
			cluster.Nodes = append(cluster.Nodes, placement.Node{ID: n.NodeId, Zone: n.Zone, Weight: 1, Status: placement.Alive})
			if cluster.Presence[n.NodeId] = Up; slices.Contains(c.down, n.NodeId) {
				cluster.Presence[n.NodeId] = Down
			}
		}
		var steps []*metadata.PartitionStep
		c.longest = max(c.longest, processorTimeOf(func() { steps = c.planner.Plan(cluster, Settings{ClusterID: "c", ReplacementDelay: time.Hour}, c.now) }))
		c.now, c.steps = c.now+time.Millisecond, steps
		c.state, _, c.err = c.state.Apply(1, &metadata.SteerPartitions{Steps: steps})
	}
}

func largeState(b testing.TB, topics, partitions int) metadata.State {
	const nodes = 100
	export := &metadata.Export{}
	for id := uint64(1); id <= nodes; id++ {
		export.Nodes = append(export.Nodes, &metadata.Node{
			NodeId: id, Replica: id, Generation: 1, Address: "n:1", Zone: fmt.Sprint(id % 5), Weight: 1, State: metadata.NodeAlive,
			FeatureLevel: metadata.FeatureLevel, TopicPatterns: []string{"*"},
		})
	}
	for i := range topics {
		t := &metadata.Topic{
			Name: fmt.Sprintf("topic%05d", i), Id: fmt.Appendf(nil, "%016d", i), Partitions: uint32(partitions), ReplicationFactor: 3, MinIsr: 2,
			Tracked: true, Cluster: "c", RanksCopies: true,
		}
		export.Topics = append(export.Topics, t)
		for index := range uint64(partitions) {
			p := &metadata.Partition{Topic: t.Name, Partition: uint32(index), Leader: 1 + index%nodes, LeaderEpoch: 1, PartitionEpoch: 1, LeaderGeneration: 1}
			for k := range uint64(3) { // each in another zone
				node := 1 + (index+k*(1+5*uint64(i%19)))%nodes
				p.Replicas, p.Isr = append(p.Replicas, node), append(p.Isr, node)
				p.Copies = append(p.Copies, &metadata.Copy{NodeId: node, Id: node, Generation: 1, Sequence: index})
			}
			export.Partitions = append(export.Partitions, p)
		}
	}
	export.Digest = digestOf(1, export.Nodes) + digestOf(2, export.Topics) + digestOf(3, export.Partitions)
	state, err := metadata.StateFrom(export)
	if err != nil {
		b.Fatal(err)
	}
	return state
}

// digestOf computes what the records of one type add to a state's digest. Reaching the same state by commands would take minutes.
func digestOf[R proto.Message](typ byte, records []R) (digest uint64) {
	for _, r := range records {
		data, _ := proto.MarshalOptions{Deterministic: true}.Marshal(r)
		sum := sha256.Sum256(append([]byte{typ}, data...))
		digest += binary.LittleEndian.Uint64(sum[:])
	}
	return digest
}
