package turn_test

import (
	"errors"
	"fmt"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// room is a budget with so many bytes left.
type room uint64

func (r room) Admit(pending uint64) error {
	if pending >= uint64(r) {
		return consensus.ErrOverBudget
	}
	return nil
}

func overBudget(r *protocol.Reply) bool {
	return r.GetFailed() != nil && errors.Is(r.GetFailed().AsError(), partition.ErrOverBudget)
}

func TestOnlyGrowthIsRefusedAtTheBudget(t *testing.T) {
	for _, c := range []struct {
		name, key, id string
		message       proto.Message
		refused       bool
	}{
		{name: "new key", key: "b", message: wrapperspb.Int64(1), refused: true},
		{name: "new reminder", key: "a", message: wrapperspb.String("remind"), refused: true},
		{name: "new id", key: "a", id: "new", message: wrapperspb.Int64(1), refused: true},
		{name: "repeated id", key: "a", id: "old", message: wrapperspb.Int64(1)},
		{name: "read", key: "a", message: wrapperspb.Int64(0)},
		{name: "read of no key", key: "b", message: wrapperspb.Int64(0)},
		{name: "overwrite", key: "a", message: wrapperspb.Int64(1)},
		{name: "delete", key: "a", message: wrapperspb.String("delete")},
		{name: "delete with an id", key: "a", id: "new", message: wrapperspb.String("delete")},
	} {
		p := newPartitionState(t)
		first := p.request(1, "a", wrapperspb.Int64(1))
		first.ID = []byte("old")
		p.run(first)
		b, r := newBatch(p.state, add, p.now), p.request(1, c.key, c.message)
		b.SetBudget(room(0))
		r.ID = []byte(c.id)
		reply := b.Run(r)
		if overBudget(reply) != c.refused || c.refused && b.Changes() {
			t.Errorf("%s: answer %v, entry %v, want refused: %v", c.name, reply, b.Entry, c.refused)
		}
	}
}

func TestABatchCountsItsOwnGrowth(t *testing.T) {
	p := newPartitionState(t)
	b := newBatch(p.state, add, p.now)
	b.SetBudget(room(1))
	first := b.Run(p.request(1, "a", wrapperspb.Int64(1)))
	second := b.Run(p.request(1, "b", wrapperspb.Int64(1)))
	if overBudget(first) || !overBudget(second) {
		t.Errorf("got %v and %v, want only the second one refused", first, second)
	}
}

func TestMemoryIsThatOfTheRestoredState(t *testing.T) {
	p := newPartitionState(t)
	commands := []proto.Message{wrapperspb.Int64(1 << 40), wrapperspb.String("remind"), wrapperspb.String("cancel"), wrapperspb.String("delete")}
	for i := range 200 {
		r := p.request(uint64(1+i%3), fmt.Sprint(i%7), commands[i%len(commands)])
		r.ID, r.Caller.Answered = fmt.Append(nil, i), uint64(i/2)
		p.now = p.now.Add(replies.IDRetention / 20)
		p.run(r)
		if got := fixture.Reread(t, p.state).Bytes(); got != p.state.Bytes() {
			t.Fatalf("after request %d the state counts %d bytes, and its snapshot %d", i, p.state.Bytes(), got)
		}
	}
}
