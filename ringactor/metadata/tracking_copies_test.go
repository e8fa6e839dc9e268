package metadata

import (
	"slices"
	"testing"
)

func ranked(t testing.TB) *world {
	w := tracked(t)
	w.must(&RankCopies{Topics: []string{"orders"}})
	return w
}

// reopen restarts a node, whose log then ends at an offset of an epoch.
func (w *world) reopen(node, epoch, offset uint64) {
	w.t.Helper()
	w.declare(node)
	w.report("", node, &ReplicaReport{Type: ReplicaReport_OPENED, Id: node, End: &LogEnd{Epoch: epoch, Offset: offset}})
}

func elect(node uint64) *PartitionStep {
	return &PartitionStep{Type: PartitionStep_ELECT, NodeId: node}
}

func (w *world) expectUnconfirmed(nodes ...uint64) {
	w.t.Helper()
	if p := w.first(); !slices.Equal(p.Unconfirmed, nodes) {
		w.t.Errorf("%v, want the nodes %v to be unconfirmed", p, nodes)
	}
}

func TestOldRulesHoldUntilCopiesAreRanked(t *testing.T) {
	w := tracked(t)
	w.reopen(1, 2, 50)
	w.reopen(2, 2, 90)
	w.step(ReasonInvalid, &PartitionStep{Type: PartitionStep_SEARCH})
	w.step("", elect(1))
	if p := w.first(); p.Unconfirmed != nil || p.CopyOn(2).End != nil {
		t.Errorf("%v has fields of level 7", p)
	}
}

func TestRestartedReplicaLeadsOnlyWithTheHighestEnd(t *testing.T) {
	w := ranked(t)
	w.reopen(3, 2, 60) // it follows node 1 afterwards, so this end says nothing
	w.reopen(1, 1, 90)
	w.reopen(2, 2, 50)
	w.step(ReasonNotInSync, elect(1))
	w.step(ReasonNotInSync, elect(3))
	w.reopen(3, 2, 50)
	w.step("", elect(2))
	w.expectUnconfirmed(1)
	if p := w.first(); slices.ContainsFunc(p.Copies, func(c *Copy) bool { return c.End != nil }) {
		t.Errorf("%v keeps an end although it has a leader", p)
	}
}

func TestUnconfirmedMemberStaysOnlyForTheMinimum(t *testing.T) {
	w := ranked(t)
	w.reopen(2, 2, 50)
	w.reopen(3, 2, 50)
	w.report("", 1, inSync(1))
	w.expect(1, 1, 2)
	w.expectUnconfirmed(2)
	w.report("", 1, inSync(1, 3))
	w.expect(1, 1, 3)
	w.expectUnconfirmed()
}

func TestFormerMemberLeadsIfItEndsHigher(t *testing.T) {
	w := ranked(t)
	w.report("", 1, inSync(1, 2))
	w.reopen(1, 2, 40)
	w.reopen(3, 2, 45)
	w.step("", elect(3))
	w.expect(3, 1, 2, 3)
}

func TestNoCopyWinsAgainstTheOperatorsChoice(t *testing.T) {
	w := ranked(t)
	w.report("", 1, inSync(1, 2))
	w.reopen(1, 2, 90)
	w.reopen(3, 2, 45)
	w.must(&ElectLeader{Topic: "orders", NodeId: 3, AcceptLoss: true})
	w.reopen(3, 2, 45)
	w.step(ReasonNotInSync, elect(1))
	w.step("", elect(3))
}

func TestAcceptedLossWaitsForTheController(t *testing.T) {
	w, accept := ranked(t), &PartitionStep{Type: PartitionStep_ACCEPT_LOSS, NodeId: 2}
	w.step("", &PartitionStep{Type: PartitionStep_SEARCH})
	w.step(ReasonNotInSync, accept)
	w.must(&ElectLeader{Topic: "orders", AcceptLoss: true})
	w.expect(0, 1, 2, 3)
	w.step("", elect(1)) // a replica has returned in time
	w.step("", &PartitionStep{Type: PartitionStep_SEARCH})
	w.step(ReasonNotInSync, accept)
	w.must(&ElectLeader{Topic: "orders", AcceptLoss: true})
	w.step("", accept)
	w.expect(0, 2)
}

// sampleWithRankedCopies has recovered from a restore, and has a held copy on node 4.
func sampleWithRankedCopies(t testing.TB) *world {
	w := ranked(t)
	w.must(&ElectLeader{Topic: "orders", NodeId: 2})
	w.must(&RecoverTopics{Cluster: "second", Floor: 100, Topics: []string{"orders"}})
	for id := uint64(1); id <= 3; id++ {
		w.reopen(id, 2, 50)
	}
	w.report("", 4, &ReplicaReport{Type: ReplicaReport_ABSENT})
	w.step("", &PartitionStep{Type: PartitionStep_FINISH_RECOVERY})
	w.step("", elect(2))
	w.step("", &PartitionStep{Type: PartitionStep_MOVE, Nodes: []uint64{2, 3, 4}})
	w.reopen(4, 7, 20)
	w.reopen(3, 2, 50)
	w.report("", 2, &ReplicaReport{Type: ReplicaReport_TROUBLE, Lagging: []uint64{1}, Unreachable: []uint64{1, 9}})

	racked := node(5)
	racked.Rack = "r1"
	w.must(&RegisterNode{Node: racked})
	adopted := orders()
	adopted.Name, adopted.Id = "adopted", topicID(2)
	w.must(adopted)
	w.must(&RankCopies{Topics: []string{"adopted"}})
	w.must(&RecoverTopics{Cluster: "second", Floor: 100, Topics: []string{"adopted"}})
	w.must(&ElectLeader{Topic: "adopted", AcceptLoss: true})
	return w
}

func TestCopyFromBeyondTheRecoveryIsHeld(t *testing.T) {
	w := sampleWithRankedCopies(t)
	if p := w.first(); !p.CopyOn(4).Held || p.CopyOn(3).Held || p.PreferredLeader != 2 {
		t.Fatalf("%v, want only node 4 to be held, and node 2 to be preferred", p)
	}
	w.must(&ElectLeader{Topic: "orders", AcceptLoss: true})
	w.refused(ReasonNotInSync, &ElectLeader{Topic: "orders", NodeId: 4})
	w.expect(2, 1, 2, 3)
	w.must(&ElectLeader{Topic: "orders", NodeId: 4, AcceptLoss: true})
	w.reopen(4, 7, 20)
	w.step("", elect(4))
	if p := w.first(); p.CopyOn(4).Held {
		t.Errorf("%v, want the copy to be released", p)
	}
}

func TestSnapshotWithRankedCopiesNeverChanges(t *testing.T) {
	testGoldenSnapshot(t, "testdata/snapshot-v1-ranked", func(t testing.TB) State { return sampleWithRankedCopies(t).state })
}
