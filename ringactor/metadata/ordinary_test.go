package metadata

import (
	"testing"
	"time"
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
