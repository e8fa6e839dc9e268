package topiclog_test

import (
	"context"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/workloads"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// In these rows, the syncs of node 3 take long. It may leave the in-sync sets only if the disk of its logs is to blame.
func init() {
	add := func(name string, script func(*throttled)) {
		addWorkload(name, testkit.Scenario{}, func(c *cluster, sheet *workloads.Sheet) {
			fullLink{mbit: 1000, roundTrip: time.Millisecond}.run(c, sheet.Callers, func(l *fullLink) {
				l.create("orders", topic.Config{Partitions: throttledPartitions})
				script(&throttled{fullLink: l, patient: l.Node(3), operator: &sizedCluster{cluster: c}})
			})
		})
	}
	add("throttled-disk-light-load", func(t *throttled) {
		t.throttleRaft()
		t.leavesAndReturns(100)
	})
	add("throttled-disk-heavy-load", func(t *throttled) { t.leavesAndReturns(60_000) })
	add("throttled-disk-and-a-crash", func(t *throttled) { t.standsIn(func() { t.crash(t.Node(2)) }) })
	add("throttled-disk-and-a-stall", func(t *throttled) { t.standsIn(t.stallSecond) })
	add("throttled-disk-and-a-failover", (*throttled).outlivesALeader)
	add("throttled-disk-and-a-drain", (*throttled).returnsForADrain)
	add("throttled-disk-at-the-minimum", (*throttled).staysForTheMinimum)
	add("throttled-disk-everywhere", (*throttled).allAreSlow)
	add("throttled-disk-only-for-raft", (*throttled).onlyRaftIsSlow)
	add("throttled-disk-more-bytes", func(t *throttled) {
		t.slowDisks(2e6, t.Nodes()...)
		t.isMerelyBusier(2, 300_000, 330*time.Millisecond)
	})
	add("throttled-disk-of-a-busier-node", (*throttled).isReportedIfBusier)
	add("throttled-disk-more-syncs", func(t *throttled) {
		t.queueSyncs(5 * time.Millisecond)
		t.isMerelyBusier(30, 10, 400*time.Millisecond)
	})
}

const (
	throttledPartitions = 3
	throttledSync       = 100 * time.Millisecond
	// verdictWithin is how long the checkup and the handovers may take.
	verdictWithin = 15 * time.Second
)

// throttled is a cluster with the topic "orders", of which each node leads a partition.
type throttled struct {
	*fullLink
	patient  *testkit.Node
	operator *sizedCluster
}

func (t *throttled) throttleLogs() {
	t.diskTime = func(disk *testkit.AppDisk, _ int) time.Duration {
		if disk == t.patient.AppDisk() {
			return throttledSync
		}
		return 0
	}
}

func (t *throttled) throttleRaft() {
	t.now(func() { t.patient.Disk().SetModel(testkit.DiskModel{SyncLatency: testkit.Dist{Min: throttledSync}}) })
}

// queueSyncs lets every disk do one sync at a time.
func (t *throttled) queueSyncs(each time.Duration) {
	busyUntil := map[*testkit.AppDisk]time.Duration{}
	t.diskTime = func(disk *testkit.AppDisk, _ int) time.Duration {
		busyUntil[disk] = max(busyUntil[disk], t.Now()) + each
		return busyUntil[disk] - t.Now()
	}
}

// stallSecond makes the logs of node 2 stand still for ten seconds, while the node goes on answering.
func (t *throttled) stallSecond() {
	usual, until := t.diskTime, t.Now()+10*time.Second
	t.diskTime = func(disk *testkit.AppDisk, bytes int) time.Duration {
		if disk == t.Node(2).AppDisk() {
			return max(until-t.Now(), 0)
		}
		return usual(disk, bytes)
	}
}

// orders returns a load of twenty events a second.
func (t *throttled) orders(size int, during time.Duration) offer {
	return offer{
		from: t.Node(1), topic: "orders", partitions: throttledPartitions, size: size,
		count: 20 * int(during.Seconds()), during: during, timeout: 8 * time.Second,
	}
}

// write offers orders, all of which must succeed.
func (t *throttled) write(callers string, size int, during time.Duration) {
	o := t.orders(size, during)
	ended := t.offer(t.callers(callers), o)
	t.check(ended.acknowledged == o.count, "%d appends have ended as %+v", o.count, ended)
}

// memberships counts the in-sync sets of "orders" that contain the patient.
func (t *throttled) memberships() (count int) {
	for p := range t.View().Table().PartitionsOf("orders") {
		if slices.Contains(p.Isr, t.patient.NodeID()) {
			count++
		}
	}
	return count
}

// expectSlow checks which nodes the status reports as slow.
func (t *throttled) expectSlow(want ...uint64) { t.expectFinding(client.CauseNodeSlow, want...) }

func (t *throttled) expectFinding(cause client.Cause, want ...uint64) {
	var got []uint64
	for _, f := range t.operator.findings() {
		if f.Cause == cause {
			got = append(got, f.Nodes...)
		}
	}
	t.check(slices.Equal(got, want), "the nodes with %s are %v, want %v", cause, got, want)
}

func (t *throttled) leaves(size int) {
	t.throttleLogs()
	t.offer(t.callers("at first"), t.orders(size, verdictWithin)) // a heavy load is too much for the patient while it leads
	t.expectSlow(3)
	t.check(t.memberships() == 0, "the slow node is still in %d in-sync sets", t.memberships())
}

// leavesAndReturns keeps the disk slow for longer than a verdict lasts without new evidence. The logs are idle when it ends.
func (t *throttled) leavesAndReturns(size int) {
	t.create("archives", topic.Config{Partitions: throttledPartitions})
	t.leaves(size)
	t.Go("stays out", func(ctx context.Context) {
		for testkit.Sleep(ctx, 20*time.Millisecond) == nil && t.diskTime != nil {
			t.check(t.memberships() == 0, "the slow node has returned before its disk has recovered")
		}
	})
	t.write("later", size, 50*time.Second)
	median := t.medianWrite(t.Node(1), "orders", func(count int) bool { return count < 9 })
	t.check(median < throttledSync/5, "appends still take %v", median)
	t.check(t.isInSync("archives"), "an idle topic has lost a replica")
	t.diskTime = nil
	t.now(func() { t.patient.Disk().SetModel(t.Node(1).Disk().Model()) })
	t.awaitInSync("orders", time.Minute)
	t.expectSlow()
}

// standsIn makes the minimum need the slow node again. Node 1 leads, so that only a follower fails.
func (t *throttled) standsIn(failSecond func()) {
	for p := range uint32(throttledPartitions) {
		t.must(t.topics().Elect(t.ctx, "orders", p, topic.Election{Node: 1}))
	}
	t.leaves(100)
	failSecond()
	t.write("later", 100, 8*time.Second)
	t.check(t.memberships() == throttledPartitions, "the slow node is in %d in-sync sets", t.memberships())
}

// outlivesALeader leaves node 1 as the only replica in sync, so it can write only with the slow node.
func (t *throttled) outlivesALeader() {
	t.elect("orders", t.Node(2))
	t.leaves(100)
	t.crash(t.Node(2))
	t.offer(t.callers("failover"), t.orders(100, 10*time.Second))
	t.write("later", 100, 3*time.Second)
}

func (t *throttled) returnsForADrain() {
	t.leaves(100)
	t.operator.drain(2, true)
	t.write("later", 100, 8*time.Second)
	t.check(t.memberships() == throttledPartitions, "the slow node is in %d in-sync sets", t.memberships())
}

func (t *throttled) staysForTheMinimum() {
	t.must(t.topics().Update(t.ctx, "orders", topic.Update{MinInSync: 3}))
	t.throttleLogs()
	t.write("callers", 100, verdictWithin)
	t.expectSlow(3)
	for p := range t.View().Table().PartitionsOf("orders") {
		t.check(len(p.Isr) == 3 && len(p.Lagging) == 0, "the in-sync set is %v, of which %v lag", p.Isr, p.Lagging)
	}
	median := t.medianWrite(t.Node(1), "orders", func(count int) bool { return count < 5 })
	t.check(median >= throttledSync, "appends take %v, so they don't wait for the slow disk", median)
}

// allAreSlow has syncs whose times vary fivefold.
func (t *throttled) allAreSlow() {
	random := t.Rand("disks")
	t.diskTime = func(*testkit.AppDisk, int) time.Duration { return time.Duration(10+random.IntN(40)) * time.Millisecond }
	t.stayInSync("orders")
	t.write("callers", 60_000, 2*verdictWithin)
	t.expectSlow()
	t.expectFinding(client.CauseLogDiskSlow)
}

func (t *throttled) onlyRaftIsSlow() {
	t.throttleRaft()
	for i := range 20 {
		t.set("orders", "note", label(i))
		t.write("callers", 100, time.Second)
		t.check(t.memberships() == throttledPartitions, "a node whose logs have a quick disk has left an in-sync set")
	}
	t.expectSlow(3)
}

// isReportedIfBusier has a slow disk whose node writes more than the others.
func (t *throttled) isReportedIfBusier() {
	t.elect("orders", t.Node(1))
	t.addImports(4, 300_000, time.Second)
	t.stayInSync("orders")
	t.throttleLogs()
	t.write("callers", 100, 2*verdictWithin)
	t.expectSlow()
	t.expectFinding(client.CauseLogDiskSlow, 3)
}

func (t *throttled) isMerelyBusier(partitions, size int, every time.Duration) {
	t.addImports(partitions, size, every)
	t.stayInSync("orders")
	t.write("callers", 100, 20*time.Second)
	t.expectSlow()
}

// addImports gives the patient further partitions of its own, which all get an event at the same moment.
func (t *throttled) addImports(partitions, size int, every time.Duration) {
	t.create("imports", topic.Config{Partitions: partitions, ReplicationFactor: 1})
	for p := range uint32(partitions) {
		t.must(t.topics().Reassign(t.ctx, "imports", p, []uint64{3}))
		t.await("the patient leads", time.Minute, func() bool { return t.View().Table().Partition("imports", p).Leader == 3 })
	}
	for p := range uint32(partitions) {
		t.Go("importer", func(ctx context.Context) {
			for testkit.Sleep(ctx, every-t.Now()%every) == nil && !t.hasEnded {
				_, err := t.logs(t.patient).Append(ctx, "imports", p, make([]byte, size))
				t.must(err)
			}
		})
	}
}
