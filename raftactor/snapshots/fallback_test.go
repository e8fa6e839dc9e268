package snapshots

import (
	"errors"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore/storetest"
)

func TestEarlierSnapshotMustContinueInTheLog(t *testing.T) {
	files, log := NewMemory(), logstore.NewMemory(logstore.Identity{NodeID: 1})
	submit := func(w logstore.GroupWrite) {
		t.Helper()
		log.Attach(func(d logstore.Completion) {
			if d.Err != nil || len(d.Refused) > 0 {
				t.Fatalf("%+v", d)
			}
		})
		log.Submit([]logstore.GroupWrite{w}, 1)
	}
	submit(logstore.GroupWrite{Group: "meta", Entries: storetest.Entries(1, 3, 50, 10)})
	put := func(index, term uint64) logstore.SnapshotRef {
		t.Helper()
		w, err := files.Create(logstore.SnapshotRef{Group: "meta", Index: index, Term: term, ConfState: &raftpb.ConfState{Voters: []uint64{1}}})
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
	submit(logstore.GroupWrite{Group: "meta", Snapshot: &newest, Compact: 20})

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
