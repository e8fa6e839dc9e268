package snapshots

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// compactedLog has the entries 21 to 50, all of term 3, and knows the term of entry 20.
type compactedLog struct{}

func (compactedLog) Term(_ string, index uint64) (uint64, error) {
	if index < 20 || index > 50 {
		return 0, errors.New("the log lacks the entry")
	}
	return 3, nil
}

func TestEarlierSnapshotMustContinueInTheLog(t *testing.T) {
	files, log := NewMemory(), compactedLog{}
	put := func(index, term uint64) logbase.SnapshotRef {
		t.Helper()
		w, err := files.Create(logbase.SnapshotRef{Group: "meta", Index: index, Term: term, ConfState: &raftpb.ConfState{Voters: []uint64{1}}})
		if err != nil {
			t.Fatal(err)
		}
		w.Write([]byte("state"))
		ref, err := w.Commit()
		if err != nil {
			t.Fatal(err)
		}
		return ref
	}
	for _, index := range []uint64{10, 20, 30} {
		put(index, 3)
	}
	put(35, 2) // of another term
	newest := put(40, 3)

	unreadable := &newest
	for _, want := range []uint64{30, 20} {
		got, err := Earlier(files, log, unreadable)
		if err != nil || got.Index != want {
			t.Fatalf("before index %d: %+v, %v, want the snapshot at index %d", unreadable.Index, got, err, want)
		}
		unreadable = got
	}
	if got, err := Earlier(files, log, unreadable); !errors.Is(err, ErrNotFound) {
		t.Fatalf("got %+v, %v although the entries after index 10 were compacted", got, err)
	}
}
