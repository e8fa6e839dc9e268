package metadata

import (
	"slices"
	"testing"
	"time"
)

func TestOnlyThePresentGroupGetsTokens(t *testing.T) {
	w := newWorld(t, 3)
	create := carts()
	create.Type = KindActors
	var last uint64
	issue := func() *IssueToken {
		group := w.state.Kind("cart").Group(w.state.KindPartition("cart", 1)).Name()
		command := &IssueToken{Group: group, Epoch: NewEpoch("cluster", time.Unix(1, 0))}
		token := w.must(command).(*TokenIssued).Token
		if token <= last {
			t.Errorf("token %d after %d", token, last)
		}
		last = token
		return command
	}
	w.must(create)
	deleted := issue()
	w.must(&DeleteKind{Name: "cart", Id: w.state.Kind("cart").Id})
	w.refused(ReasonNotFound, deleted)
	w.must(create)
	w.refused(ReasonNotFound, deleted)
	repaired := issue()
	w.must(&RepairKindPartition{Kind: "cart", Id: w.state.Kind("cart").Id, Partition: 1, GroupId: w.index, Replica: on(1)[0]})
	w.refused(ReasonNotFound, repaired)
	w.refused(ReasonInvalid, &IssueToken{Group: issue().Group})
}

// withOwners returns a state in which node 2 runs the actor of a partition, with token 8.
func withOwners(t testing.TB) (*world, string) {
	w := newWorld(t, 3)
	create := carts()
	create.Type = KindPerPartition
	w.must(create)
	group := w.state.Kind("cart").Group(w.state.KindPartition("cart", 1)).Name()
	w.must(&RecordOwner{Group: group, NodeId: 2, Token: 8})
	return w, group
}

func TestOwnerWithTheHighestTokenStays(t *testing.T) {
	w, group := withOwners(t)
	late := &RecordOwner{Group: group, NodeId: 1, Token: 7}
	w.must(late)
	if p := w.state.KindPartition("cart", 1); p.Owner != 2 || p.OwnerToken != 8 {
		t.Errorf("after a late record, the partition is %v", p)
	}
	w.must(&DeleteKind{Name: "cart", Id: w.state.Kind("cart").Id})
	w.refused(ReasonNotFound, late)
	w.must(carts())
	late.Group = w.state.Kind("cart").Group(w.state.KindPartition("cart", 1)).Name()
	w.refused(ReasonInvalid, late)
}

func TestSnapshotWithOwnersNeverChanges(t *testing.T) {
	testGoldenSnapshot(t, "testdata/snapshot-v1-owners", func(t testing.TB) State {
		w, _ := withOwners(t)
		return w.state
	})
}

func groupOf(w *world, index uint32) string {
	return w.state.Kind("cart").Group(w.state.KindPartition("cart", index)).Name()
}

func predecessorsOf(w *world, index uint32) (groups []string) {
	for _, p := range w.state.predecessors(w.state.Kind("cart"), w.state.KindPartition("cart", index)) {
		groups = append(groups, p.Group)
	}
	return groups
}

func TestHandoverIsRecordedUntilTheSuccessorHasInherited(t *testing.T) {
	w, group := withOwners(t)
	w.must(&RecordOwner{Group: group, NodeId: 2, Token: 8, HandsOver: true})
	w.must(&RecordOwner{Group: group, NodeId: 2, Token: 8, HasInherited: true}) // from the start of its service
	w.must(&RecordOwner{Group: group, NodeId: 1, Token: 9, Resizable: true})
	if got := predecessorsOf(w, 1); !slices.Equal(got, []string{group}) {
		t.Errorf("during the handover, the predecessors are %v", got)
	}
	w.must(&RecordOwner{Group: group, NodeId: 1, Token: 9, HasInherited: true})
	late := &RecordOwner{Group: group, NodeId: 2, Token: 8, HandsOver: true}
	w.must(late)
	if got := predecessorsOf(w, 1); got != nil {
		t.Errorf("after the handover, the predecessors are %v", got)
	}
}

// A leader that isn't told of a dead predecessor handles newer messages at once.
func TestPredecessorThatWasLeftOutIsNeverAskedAgain(t *testing.T) {
	w, _ := resized(t) // partition 2 inherits from node 2, and node 1 hands partition 3 over
	for index, node := range map[uint32]uint64{2: 2, 3: 1} {
		generation := w.state.Node(node).Generation
		w.must(&UpdateNode{NodeId: node, Generation: generation, State: NodeDead.Enum()})
		w.must(&IssueToken{Group: groupOf(w, index), Epoch: NewEpoch("cluster", time.Unix(1, 0))})
		w.must(&UpdateNode{NodeId: node, Generation: generation, State: NodeAlive.Enum()})
		w.must(&RecordOwner{Group: groupOf(w, 3), NodeId: 1, Token: 10, Resizable: true, HandsOver: true}) // a late copy
		if got := predecessorsOf(w, index); got != nil {
			t.Errorf("partition %d has the predecessors %v", index, got)
		}
	}
}

// resized has a kind that has grown from two partitions to four, and whose new partition 3 is handed over.
func resized(t testing.TB) (w *world, oldGroups []string) {
	t.Helper()
	w, _ = withOwners(t)
	resize := &ResizeKind{Name: "cart", Id: w.state.Kind("cart").Id, Partitions: 4}
	w.refused(ReasonInvalid, resize)
	for index := range w.state.Kind("cart").Partitions {
		oldGroups = append(oldGroups, groupOf(w, index))
		w.must(&RecordOwner{Group: groupOf(w, index), NodeId: 2, Token: 9, Resizable: true})
	}
	w.must(resize)
	w.must(&RecordOwner{Group: groupOf(w, 3), NodeId: 1, Token: 10, Resizable: true, HandsOver: true})
	return w, oldGroups
}

func TestResizeReplacesAllGroups(t *testing.T) {
	w, oldGroups := resized(t)
	id := w.state.Kind("cart").Id
	for _, group := range oldGroups {
		w.refused(ReasonNotFound, &RecordOwner{Group: group, NodeId: 2, Token: 20})
	}
	if got := predecessorsOf(w, 2); !slices.Equal(got, oldGroups[:1]) {
		t.Errorf("partition 2 of 4 has the predecessors %v, of %v", got, oldGroups)
	}
	w.refused(ReasonStaleVersion, &SettleKindPartition{Kind: "cart", Id: id, Version: 1})
	w.must(&ResizeKind{Name: "cart", Id: id, Partitions: 4})
	w.refused(ReasonInvalid, &ResizeKind{Name: "cart", Id: id})
	shrink := &ResizeKind{Name: "cart", Id: id, Partitions: 1}
	for index := range uint32(4) {
		w.refused(ReasonStaleVersion, shrink)
		w.must(&RecordOwner{Group: groupOf(w, index), NodeId: 1, Token: 11, Resizable: true, HasInherited: true})
	}
	w.must(shrink)
	if got := predecessorsOf(w, 0); len(got) != 4 || w.state.KindPartitionCount() != 1 {
		t.Errorf("after the shrink there are %d partitions, and the predecessors %v", w.state.KindPartitionCount(), got)
	}
}

func TestSnapshotOfAResizedKindNeverChanges(t *testing.T) {
	testGoldenSnapshot(t, "testdata/snapshot-v1-resized", func(t testing.TB) State {
		w, _ := resized(t)
		return w.state
	})
}
