package metadata

import (
	"bytes"
	"errors"
	"testing"

	"google.golang.org/protobuf/proto"
)

// sampleWithSplits has cart/2 split off from cart/0, and cart/6 being split off from that.
func sampleWithSplits(t testing.TB) State {
	w := &world{t: t, state: sampleWithKinds(t), index: 200}
	w.must(&SettleKindPartition{Kind: "cart", Id: 101, Version: 1})
	w.must(&BeginSplit{Kind: "cart", Id: 101, Child: 2, Reason: "it has 600 MiB"})
	w.must(&FinishSplit{Group: "cart.101.0", ChildGroupId: 202})
	w.must(&SettleKindPartition{Kind: "cart", Id: 101, Partition: 2, Version: 1})
	w.must(&BeginSplit{Kind: "cart", Id: 101, Partition: 2, Child: 6, Reason: "asked"})
	w.must(&SetKindSplits{Name: "cart", Id: 101, AutoSplit: new(true), MinPartitions: new(uint32(5))})
	w.must(&PreferLeader{Kind: "cart", Id: 101, NodeId: 3})
	return w.state
}

func TestSnapshotWithSplitsNeverChanges(t *testing.T) {
	testGoldenSnapshot(t, "testdata/snapshot-v1-splits", sampleWithSplits)
}

func TestSnapshotWithAHomeNeverChanges(t *testing.T) {
	testGoldenSnapshot(t, "testdata/snapshot-v1-home", func(t testing.TB) State {
		w := &world{t: t, state: sampleWithKinds(t), index: 200}
		w.must(&SetKindHome{Name: "cart", Id: 101, Home: 2})
		return w.state
	})
}

func TestSplitFinishesOnlyForTheGroupsThatDidIt(t *testing.T) {
	w := &world{t: t, state: sampleWithSplits(t), index: 300}
	w.refused(ReasonAlreadyExists, &BeginSplit{Kind: "cart", Id: 101, Partition: 2, Child: 6})
	w.refused(ReasonAlreadyExists, &BeginSplit{Kind: "cart", Id: 101, Partition: 6, Child: 14})
	w.refused(ReasonStaleVersion, &BeginSplit{Kind: "cart", Id: 101, Child: 2})
	w.refused(ReasonStaleVersion, &BeginSplit{Kind: "cart", Id: 101, Partition: 1, Child: 3})
	w.refused(ReasonNotFound, &BeginSplit{Kind: "cart", Id: 101, Partition: 4, Child: 12})
	w.refused(ReasonLimit, &SetKindSplits{Name: "cart", Id: 101, MinPartitions: new(uint32(MaxKindPartitions + 1))})
	w.refused(ReasonNotFound, &FinishSplit{Group: "cart.101.0", ChildGroupId: 202})
	w.refused(ReasonNotFound, &FinishSplit{Group: "no group"})

	w.must(&RepairKindPartition{Kind: "cart", Id: 101, Partition: 6, OldGroupId: 205, GroupId: 250, Replica: on(2)[0]})
	w.refused(ReasonNotFound, &FinishSplit{Group: "cart.202.2", ChildGroupId: 205})
	w.must(&RepairKindPartition{Kind: "cart", Id: 101, Partition: 2, OldGroupId: 202, GroupId: 250, Replica: on(2)[0]})
	w.refused(ReasonNotFound, &FinishSplit{Group: "cart.202.2", ChildGroupId: 250})
	w.must(&FinishSplit{Group: "cart.250.2", ChildGroupId: 250})
	for index, want := range map[uint32]uint32{0: 4, 1: 2, 2: 8, 6: 8} {
		if p := w.state.KindPartition("cart", index); w.state.Kind("cart").Modulus(p) != want || p.Filling {
			t.Errorf("%v, want the modulus %d", p, want)
		}
	}
}

func TestOnlyDurableKindsSplit(t *testing.T) {
	w := &world{t: t, state: sample(t), index: 100}
	machine := carts()
	machine.Type, machine.AutoSplit = KindMachine, true
	w.refused(ReasonInvalid, machine)
	machine.AutoSplit = false
	w.must(machine)
	id := w.state.Kind("cart").GetId()
	w.refused(ReasonInvalid, &BeginSplit{Kind: "cart", Id: id, Child: 2})
	w.refused(ReasonInvalid, &SetKindSplits{Name: "cart", Id: id, MinPartitions: new(uint32(4))})
}

func TestSnapshotWhoseKeysHaveNoPartitionOrTwoIsRefused(t *testing.T) {
	for name, damage := range map[string]func(*KindPartition){
		"a child is missing":    func(p *KindPartition) { p.Modulus = 16 },
		"a parent has too many": func(p *KindPartition) { p.Modulus = 2 },
		"a parent is filling":   func(p *KindPartition) { p.Filling = true },
	} {
		s := draft{sampleWithSplits(t)}
		p := proto.CloneOf(s.KindPartition("cart", 0))
		damage(p)
		s.putKindPartition(p)
		if _, err := ReadState(bytes.NewReader(written(t, s.State))); !errors.Is(err, errSnapshot) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// sampleWithCancelledSplits has cancelled the split of cart/2, begun it again and stopped it again.
func sampleWithCancelledSplits(t testing.TB) State {
	w := &world{t: t, state: sampleWithSplits(t), index: 300}
	w.must(&StopSplits{Name: "cart", Id: 101})
	w.must(&CancelSplit{Group: "cart.202.2", ChildGroupId: 205})
	w.must(&BeginSplit{Kind: "cart", Id: 101, Partition: 2, Child: 6, Reason: "again"})
	w.must(&StopSplits{Name: "cart", Id: 101})
	return w.state
}

func TestSnapshotWithCancelledSplitsNeverChanges(t *testing.T) {
	testGoldenSnapshot(t, "testdata/snapshot-v1-cancelled-splits", sampleWithCancelledSplits)
}

func TestStoppedSplitEndsAsItsParentSays(t *testing.T) {
	w := &world{t: t, state: sampleWithSplits(t), index: 300}
	w.refused(ReasonInvalid, &CancelSplit{Group: "cart.202.2", ChildGroupId: 205})
	w.refused(ReasonNotFound, &StopSplits{Name: "cart", Id: 100})
	w.must(&StopSplits{Name: "cart", Id: 101})
	if k := w.state.Kind("cart"); k.MinPartitions != 0 || w.state.KindPartition("cart", 2).Stopped {
		t.Errorf("the kind is %v", w.state.kindView(k))
	}
	w.must(&RepairKindPartition{Kind: "cart", Id: 101, Partition: 6, OldGroupId: 205, GroupId: 250, Replica: on(2)[0]})
	w.refused(ReasonStaleVersion, &FinishSplit{Group: "cart.202.2", ChildGroupId: 250})
	w.refused(ReasonNotFound, &CancelSplit{Group: "cart.202.2", ChildGroupId: 205})

	restored := *w
	restored.must(&FinishSplit{Group: "cart.202.2", ChildGroupId: 250, Irrevocable: true})
	restored.refused(ReasonNotFound, &CancelSplit{Group: "cart.202.2", ChildGroupId: 250})
	if p := restored.state.KindPartition("cart", 6); p.GetFilling() || p.GetStopped() {
		t.Errorf("the child is %v", p)
	}

	w.must(&CancelSplit{Group: "cart.202.2", ChildGroupId: 250})
	w.refused(ReasonNotFound, &FinishSplit{Group: "cart.202.2", ChildGroupId: 250, Irrevocable: true})
	w.must(&BeginSplit{Kind: "cart", Id: 101, Partition: 2, Child: 6})
	if p := w.state.KindPartition("cart", 6); p.Stopped || p.LowestGroupId <= 250 || p.LowestGroupId > p.GroupId {
		t.Errorf("the next child is %v", p)
	}

	// What was planned for the cancelled child doesn't apply to the next one, which has its version.
	next := w.state.KindPartition("cart", 6)
	w.refused(ReasonStaleVersion, &SettleKindPartition{Kind: "cart", Id: 101, Partition: 6, Version: next.Version, ChildGroupId: 250})
	w.must(&SettleKindPartition{Kind: "cart", Id: 101, Partition: 6, Version: next.Version, ChildGroupId: next.GroupId})
	w.refused(ReasonStaleVersion, &MoveKindPartition{Kind: "cart", Id: 101, Partition: 6, Version: next.Version, Replicas: on(2), ChildGroupId: 250})
}
