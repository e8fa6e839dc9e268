package replica_test

import (
	"bytes"
	"os"
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/erasures"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/replies"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func TestErasuresKeepTheirFormat(t *testing.T) {
	fork := new(store.Tx).Fork()
	erasures.Table.Put(fork, &erasures.Erasure{Key: "ann", Stage: erasures.Removing, OutboxFrom: []byte{1}, OutboxLast: 2, IdsFrom: []byte{3}, WaitsFor: "a lock"})
	erasures.Table.Put(fork, &erasures.Erasure{Key: "bob", OtherKind: "user"})
	erasures.NoteRemoved(fork)
	erasures.Complete(fork, &erasures.Erasure{Key: "cy"}, 500)
	answered := &replies.Answered{NodeId: 1, Incarnation: 1}
	answered.Append(&protocol.Reply{Number: 1}, 0)
	answered.Append(&protocol.Reply{Number: 2}, replies.HashOf("ann"))
	state, err := replica.State{}.Apply(1, &entry.Entry{Id: 1, Term: 1, Clock: &entry.Clock{ElapsedMs: 1000}, Records: fork.Changes(), Answered: []*replies.Answered{answered}})
	fixture.Must(t, err)

	var written bytes.Buffer
	_, err = state.WriteTo(&written)
	fixture.Must(t, err)
	golden, err := os.ReadFile("testdata/erasures.snapshot")
	if err != nil || !bytes.Equal(written.Bytes(), golden) {
		t.Fatalf("the snapshot is now %x: %v", written.Bytes(), err)
	}
	state, err = replica.ReadState(bytes.NewReader(golden))
	fixture.Must(t, err)
	if tx := state.Tx(); !erasures.Closes(tx, "ann") || erasures.Closes(tx, "bob") || erasures.TallyOf(tx).GetCompleted() != 1 {
		t.Errorf("the erasures are %v, with the tally %v", slices.Collect(erasures.Table.Range(tx, "", "")), erasures.TallyOf(tx))
	}
}
