package metadata

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
)

func TestOnlyThePresentGroupGetsTokens(t *testing.T) {
	w := newWorld(t, 3)
	create := carts()
	create.Type = KindActors
	if level, _ := CommandLevel(create); level != LevelCoordination {
		t.Errorf("a node of level %d would have to apply it", level)
	}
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
	for _, command := range []proto.Message{late, &CreateKind{Type: KindPerPartition, ManyKinds: true}} {
		if level, _ := CommandLevel(command); level != featurelevel.PerPartition {
			t.Errorf("a node of level %d would have to apply %T", level, command)
		}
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
