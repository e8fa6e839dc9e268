package replica_test

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

// indexesState has one record of each sort that indexes and expiry add, with every field and type of value.
func indexesState(t *testing.T) replica.State {
	tuple, err := indexes.Encode([]any{nil, true, -2.5, uint64(1<<63 + 1), "a\x00b", time.Unix(1e9, 7)})
	fixture.Must(t, err)
	fork := new(store.Tx).Fork()
	(&indexes.Catalog{
		Indexes: []*indexes.Index{
			{Id: 1, Name: "customer", Version: 2, Filled: true, Walk: &indexes.Walk{After: "o-1", Done: 1, Modulus: 2}},
			{Id: 2, Name: "tags", Version: 1, UnknownSinceMs: new(int64(900))},
			{Id: 3, Name: "old", Version: 1, Removing: true},
		},
		Stamps: &indexes.Index{Walk: &indexes.Walk{After: "o-0"}},
	}).Store(fork)
	indexes.Set(fork, "o-1", []*indexes.Entries{{Index: 1, Tuples: [][]byte{tuple}}, {Index: 2, Mark: indexes.Stale}, {Index: 3, Mark: indexes.Failed, Error: "oh"}})
	indexes.Stamps.Put(fork, &indexes.Stamp{Key: "o-1", TimeMs: 950})
	state, err := replica.State{}.Apply(1, &entry.Entry{Id: 1, Term: 1, Clock: &entry.Clock{ElapsedMs: 1000}, Records: fork.Changes()})
	fixture.Must(t, err)
	return state
}

func TestTheRecordsOfIndexesKeepTheirFormat(t *testing.T) {
	var written bytes.Buffer
	_, err := indexesState(t).WriteTo(&written)
	fixture.Must(t, err)
	golden, err := os.ReadFile("testdata/indexes.snapshot")
	fixture.Must(t, err)
	if !bytes.Equal(written.Bytes(), golden) {
		t.Errorf("the snapshot is now %x", written.Bytes())
	}
	state, err := replica.ReadState(bytes.NewReader(golden))
	fixture.Must(t, err)
	tx := state.Tx()
	got := fmt.Sprintf("%x %q %v", slices.Collect(indexes.Positions(tx, 1, indexes.Whole, false)), slices.Collect(indexes.Marked(tx, 2, indexes.Stale, "")), state.Bytes())
	for stamp := range indexes.OldestStamps(tx, nil) {
		got += fmt.Sprint(" ", stamp.GetKey(), "@", stamp.GetTimeMs())
	}
	if want := `[010201033ffbffffffffffff800003c3e00000000000008001046100ff62000105800000003b9aca0000000007006f2d31] ["o-1"] 912 o-1@950`; got != want { // checkpoints have the positions and the size
		t.Errorf("the state has %s, want %s", got, want)
	}
}
