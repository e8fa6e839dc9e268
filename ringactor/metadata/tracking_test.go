package metadata

import (
	"slices"
	"testing"
)

// tracked has four nodes that declare all topics. Node 1 leads orders/0, and each node's copy has its number as the id.
func tracked(t testing.TB) *world {
	w := newWorld(t, 0)
	w.declare(1, 2, 3, 4)
	create := orders()
	create.Cluster = "first"
	w.must(create)
	for id := uint64(1); id <= 3; id++ {
		w.report("", id, &ReplicaReport{Type: ReplicaReport_OPENED, Id: id})
	}
	w.step("", &PartitionStep{Type: PartitionStep_ELECT, NodeId: 1})
	return w
}

// declare starts the next process of nodes, with a pattern for all topics.
func (w *world) declare(ids ...uint64) {
	for _, id := range ids {
		n := node(id)
		n.FeatureLevel, n.TopicPatterns, n.Generation = 6, []string{"*"}, w.state.Node(id).GetGeneration()+1
		w.must(&RegisterNode{Node: n})
	}
}

func (w *world) first() *Partition { return w.state.Partition("orders", 0) }

// report applies a report about orders/0, by default at the present epochs. reason is empty unless it must be refused.
func (w *world) report(reason string, from uint64, r *ReplicaReport) {
	w.t.Helper()
	before := w.first()
	if r.Topic == "" {
		r.Topic, r.LeaderEpoch, r.PartitionEpoch, r.Sequence = "orders", before.LeaderEpoch, before.PartitionEpoch, w.index
	}
	result := w.must(&ReportReplicas{NodeId: from, Generation: w.state.Node(from).Generation, Reports: []*ReplicaReport{r}}).(*PartlyApplied)
	if result.Reason != reason || reason != "" && w.first() != before {
		w.t.Errorf("%v gives %v and %v, want the reason %q", r, result, w.first(), reason)
	}
}

func (w *world) step(reason string, step *PartitionStep) {
	w.t.Helper()
	step.Topic, step.PartitionEpoch = "orders", w.first().PartitionEpoch
	if result := w.must(&SteerPartitions{Steps: []*PartitionStep{step}, NowMs: 5}).(*PartlyApplied); result.Reason != reason {
		w.t.Errorf("%v gives %v, want the reason %q", step, result, reason)
	}
}

func (w *world) expect(leader uint64, isr ...uint64) {
	w.t.Helper()
	if p := w.first(); p.Leader != leader || !slices.Equal(p.Isr, isr) {
		w.t.Errorf("%v, want leader %d and the in-sync set %v", p, leader, isr)
	}
}

func inSync(nodes ...uint64) *ReplicaReport {
	r := &ReplicaReport{Type: ReplicaReport_IN_SYNC}
	for _, id := range nodes {
		r.Copies = append(r.Copies, &CopyID{NodeId: id, Id: id})
	}
	return r
}

func TestOnlyACurrentReportChangesTheInSyncSet(t *testing.T) {
	w, delayed := tracked(t), inSync(1, 2, 3)
	w.report("", 1, delayed)
	w.report("", 1, inSync(1, 2))
	w.report(ReasonStaleEpoch, 1, delayed)
	w.report(ReasonStaleGeneration, 2, inSync(1, 2, 3))
	w.report(ReasonISRTooSmall, 1, inSync(1))
	w.report(ReasonStaleGeneration, 1, inSync(1, 2, 9))
	w.report("", 3, &ReplicaReport{Type: ReplicaReport_OPENED, Id: 33})
	w.report(ReasonStaleGeneration, 1, inSync(1, 2, 3))
	w.step(ReasonNotInSync, &PartitionStep{Type: PartitionStep_ELECT, NodeId: 3})
	p := w.first()
	w.refused(ReasonInvalid, &UpdatePartitionISR{
		Topic: "orders", LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, Isr: p.Replicas, Gained: []*NodeGeneration{{NodeId: 3, Generation: 1}},
	})
	w.expect(1, 1, 2)
}

func TestReplicaCountsOnlyWithTheIDThatItHasShown(t *testing.T) {
	w := tracked(t)
	w.declare(2)
	w.step(ReasonNodeUnavailable, &PartitionStep{Type: PartitionStep_ELECT, NodeId: 2})
	delayed := &ReplicaReport{Type: ReplicaReport_OPENED, Id: 1}
	w.report("", 1, delayed)
	w.expect(0, 1, 2, 3)
	for id := uint64(1); id <= 3; id++ {
		w.report("", id, &ReplicaReport{Type: ReplicaReport_OPENED, Id: 10 * id})
	}
	w.report(ReasonStaleGeneration, 1, delayed)
	w.expect(0)
	w.refused(ReasonNotInSync, &ElectLeader{Topic: "orders", NodeId: 1})
	w.step(ReasonNotInSync, &PartitionStep{Type: PartitionStep_ACCEPT_LOSS, NodeId: 1})
	w.report("", 3, &ReplicaReport{Type: ReplicaReport_OPENED, Id: 3})
	w.expect(0, 3)
}

func TestMoveDropsTheOldReplicaLast(t *testing.T) {
	w := tracked(t)
	move := &PartitionStep{Type: PartitionStep_MOVE, Nodes: []uint64{2, 3, 4}}
	w.step("", move)
	w.must(&CancelMove{Topic: "orders"})
	if p := w.first(); p.Move != nil || !slices.Equal(p.Dropping, []uint64{4}) {
		t.Errorf("after cancelling: %v", p)
	}
	w.step("", move)
	w.report("", 4, &ReplicaReport{Type: ReplicaReport_OPENED, Id: 4})
	w.step("", &PartitionStep{Type: PartitionStep_ELECT, NodeId: 2})
	w.step(ReasonNotInSync, &PartitionStep{Type: PartitionStep_FINISH_MOVE})
	w.report("", 2, inSync(1, 2, 3, 4))
	w.step("", &PartitionStep{Type: PartitionStep_FINISH_MOVE})
	if w.expect(2, 2, 3, 4); !slices.Equal(w.first().Dropping, []uint64{1}) {
		t.Errorf("after the move: %v", w.first())
	}
}

func TestRecoveryWaitsForAllNodesAndEnoughCopies(t *testing.T) {
	w, finish := tracked(t), &PartitionStep{Type: PartitionStep_FINISH_RECOVERY}
	w.must(&RecoverTopics{Cluster: "second", Floor: 100, Topics: []string{"orders"}})
	w.report("", 1, &ReplicaReport{Type: ReplicaReport_OPENED, Id: 1, End: &LogEnd{Epoch: 2, Offset: 90}})
	for id := uint64(2); id <= 4; id++ {
		w.report("", id, &ReplicaReport{Type: ReplicaReport_ABSENT})
		w.step(ReasonNotInSync, finish)
	}
	w.declare(5, 6)
	w.report("", 5, &ReplicaReport{Type: ReplicaReport_OPENED, Id: 5, End: &LogEnd{Epoch: 700, Offset: 80}})
	w.step(ReasonNotInSync, finish)
	w.report("", 6, &ReplicaReport{Type: ReplicaReport_ABSENT})
	w.step("", finish)
	if w.expect(0, 5); w.first().LeaderEpoch <= 700 {
		t.Errorf("%v, want an epoch above that of every log", w.first())
	}
}

func TestTrackingBeginsWithTheNodeThatHasTheData(t *testing.T) {
	w := newWorld(t, 4)
	w.must(orders())
	track := &TrackTopic{Topic: "orders", Cluster: "first", Sources: slices.Repeat([]uint64{4}, len(orders().Assignments))}
	w.refused(ReasonInvalid, track)
	w.declare(1, 2, 3, 4)
	w.must(track)
	w.report("", 1, &ReplicaReport{Type: ReplicaReport_OPENED, Id: 1})
	w.expect(0)
	w.report("", 4, &ReplicaReport{Type: ReplicaReport_OPENED, Id: 4})
	w.expect(0, 4)
}

func sampleWithTracking(t testing.TB) *world {
	w := tracked(t)
	w.step("", &PartitionStep{Type: PartitionStep_MOVE, Nodes: []uint64{2, 3, 4}, Reason: "node drains"})
	w.step("", &PartitionStep{Type: PartitionStep_HAND_OVER, NodeId: 2})
	w.report("", 4, &ReplicaReport{Type: ReplicaReport_OPENED, Id: 4})
	w.report("", 4, &ReplicaReport{Type: ReplicaReport_FAILING})
	w.report("", 1, &ReplicaReport{Type: ReplicaReport_PROGRESS, Copies: inSync(4).Copies, Progress: &CopyProgress{Offset: 1, Goal: 2, AtMs: 3}})
	for i, name := range []string{"restored", "deleted"} {
		create := orders()
		create.Name, create.Id = name, topicID(byte(2+i))
		w.must(create)
		w.must(&RecoverTopics{Cluster: "first", Floor: 100, Topics: []string{name}})
	}
	w.must(&DeleteTopic{Name: "deleted"})
	return w
}

func TestSnapshotWithTrackedTopicsNeverChanges(t *testing.T) {
	testGoldenSnapshot(t, "testdata/snapshot-v1-tracked", func(t testing.TB) State { return sampleWithTracking(t).state })
}

func TestRestoreVoidsMovesAndDrops(t *testing.T) {
	w := sampleWithTracking(t)
	w.must(&ReportReplicas{NodeId: 2, Generation: 1, DroppedTopics: [][]byte{topicID(3)}})
	if d := w.state.DeletedTopic(topicID(3)); !slices.Equal(d.GetNodes(), []uint64{1, 3, 4}) {
		t.Errorf("%v, want it to wait for the other nodes", d)
	}
	w.must(&RecoverTopics{Cluster: "second", Topics: []string{"orders"}})
	if d := w.state.DeletedTopic(topicID(3)); d != nil || w.first().Move != nil {
		t.Errorf("%v and %v are left", d, w.first())
	}
}

// A restore from before a topic was tracked sets its epochs back, while the logs keep theirs.
func TestLeaderEpochIsAboveThatOfEveryLog(t *testing.T) {
	w := newWorld(t, 4)
	w.must(orders())
	w.declare(1, 2, 3, 4)
	w.must(&TrackTopic{Topic: "orders", Cluster: "second", Floor: 100, Sources: slices.Repeat([]uint64{1}, len(orders().Assignments))})
	if p := w.first(); p.LeaderEpoch <= 100 {
		t.Errorf("%v, want an epoch above the floor, for the logs of nodes that are away", p)
	}
	for id := uint64(1); id <= 2; id++ { // the source, and then a follower that comes late
		w.report("", id, &ReplicaReport{Type: ReplicaReport_OPENED, Id: id, End: &LogEnd{Epoch: 700 * id, Offset: 2}})
		w.expect(0, 1)
		w.step("", &PartitionStep{Type: PartitionStep_ELECT, NodeId: 1})
		if p := w.first(); p.LeaderEpoch <= 700*id {
			t.Errorf("%v, want an epoch above that of the log on node %d", p, id)
		}
	}
	w.report("", 3, &ReplicaReport{Type: ReplicaReport_OPENED, Id: 3, End: &LogEnd{Epoch: w.first().LeaderEpoch}})
	w.expect(1, 1)
}
