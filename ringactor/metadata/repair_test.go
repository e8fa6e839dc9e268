package metadata

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
)

// sampleAfterARepair has a repaired partition, and one with more replicas than the factor.
func sampleAfterARepair(t testing.TB) State {
	w := &world{t: t, state: sampleWithKinds(t), index: 200}
	w.must(&RepairKindPartition{Kind: "cart", Id: 101, GroupId: 150, Replica: on(2)[0]})
	w.must(&UpdateKind{Name: "cart", Id: 101, ReplicationFactor: 1})
	return w.state
}

func TestSnapshotAfterARepairNeverChanges(t *testing.T) {
	testGoldenSnapshot(t, "testdata/snapshot-v1-repaired", sampleAfterARepair)
}

func TestRepairReplacesAGroupOnce(t *testing.T) {
	w := &world{t: t, state: sampleAfterARepair(t), index: 300}
	p := w.state.KindPartition("cart", 0)
	if got := w.state.Kind("cart").Group(p).Name(); got != "cart.150.0" || p.SettledVersion == 0 {
		t.Errorf("group %s of %v", got, p)
	}
	repair := func(old, next uint64) *RepairKindPartition {
		return &RepairKindPartition{Kind: "cart", Id: 101, OldGroupId: old, GroupId: next, Replica: on(3)[0]}
	}
	w.refused(ReasonStaleVersion, repair(0, 160))
	w.refused(ReasonInvalid, repair(150, 150))
	w.refused(ReasonInvalid, repair(150, 999))
	w.refused(ReasonInvalid, &RepairKindPartition{Kind: "cart", Id: 101, OldGroupId: 150, GroupId: 160})
	w.refused(ReasonInvalid, &UpdateKind{Name: "cart", Id: 101})
	w.must(repair(150, 160))
}

func TestAStoppedNodeHoldsBackTheFeatureLevel(t *testing.T) {
	w := newWorld(t, 2)
	w.must(&UpdateNode{NodeId: 1, Generation: 1, FeatureLevel: proto.Uint32(featurelevel.Latest)})
	w.must(&UpdateNode{NodeId: 2, Generation: 1, FeatureLevel: proto.Uint32(featurelevel.Floor), State: NodeLeft.Enum()})
	if got := w.state.MinFeatureLevel(); got != featurelevel.Floor {
		t.Errorf("level %d, want %d", got, featurelevel.Floor)
	}
}
