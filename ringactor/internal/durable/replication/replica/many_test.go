package replica_test

import (
	"bytes"
	"flag"
	"strconv"
	"testing"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/fixture"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/replica"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/keystates"
)

// manyKeys is the size of the state in TestSnapshotOfManyKeysUnderLoad: a million keys take ten seconds of processor time.
var manyKeys = flag.Int("replica.keys", 100_000, "keys of the state in TestSnapshotOfManyKeysUnderLoad, a multiple of 10,000")

// busyWriter applies an entry after each piece of a snapshot that is written.
type busyWriter struct {
	bytes.Buffer
	apply func()
}

func (w *busyWriter) Write(p []byte) (int, error) {
	w.apply()
	return w.Buffer.Write(p)
}

// A snapshot contains none of the changes that are made while it is written.
func TestSnapshotOfManyKeysUnderLoad(t *testing.T) {
	const perEntry = 10_000
	keys := await.Scale(20_000, *manyKeys)
	m := fixture.InMemory(t)
	last := uint64(0)
	apply := func(first, count int, state string) {
		e := &entry.Entry{Base: last, Id: last + 1, Term: 1}
		for i := range count {
			e.Keys = append(e.Keys, &keystates.Key{Key: strconv.Itoa(first + i), State: []byte(state)})
		}
		if _, err := m.Apply(consensus.Entry{Index: last + 1, Term: 1, Command: e}); err != nil {
			t.Fatal(err)
		}
		last++
	}
	for first := 0; first < keys; first += perEntry {
		apply(first, perEntry, "before")
	}
	digest := m.Digest()
	snapshot, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	changed := 0
	out := &busyWriter{apply: func() {
		apply(changed*perEntry%keys, 1, "after")
		changed++
	}}
	if _, err := snapshot.WriteTo(out); err != nil {
		t.Fatal(err)
	}
	restored, err := replica.ReadState(&out.Buffer)
	if err != nil {
		t.Fatal(err)
	}
	if restored.Digest() != digest || keystates.Table.Len(restored.Tx()) != keys {
		t.Errorf("the snapshot has %d keys and another state than at its beginning", keystates.Table.Len(restored.Tx()))
	}
	if changed == 0 || string(keystates.Get(m.State().Tx(), "0")) != "after" {
		t.Errorf("%d changes were made meanwhile", changed)
	}
}
