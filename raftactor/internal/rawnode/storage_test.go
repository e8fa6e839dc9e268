package rawnode_test

import (
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/raftactor/internal/rawnode"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore/storetest"
)

// Leaders of later terms replace any part of the log, also with entries of earlier terms.
func TestStorageAgreesWithTheStore(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		draw := func(name string, lo, hi uint64) uint64 { return rapid.Uint64Range(lo, hi).Draw(t, name) }
		store := logstore.NewMemory(logstore.Identity{NodeID: 1})
		store.Attach(func(c logstore.Completion) {
			if c.Err != nil || len(c.Refused) > 0 {
				t.Fatal(c)
			}
		})
		s := rawnode.NewStorage("g", store, logstore.GroupState{}, &logstore.SnapshotRef{})
		for seq := range uint64(20) {
			first := s.Last + 1 - draw("replaced", 0, s.Last)
			term, _ := store.Term("g", first-1)
			term = max(term, 1) + draw("terms", 0, 1)
			write := storetest.Entries(first, term, int(draw("count", 1, 4)), 100)
			write = append(write, storetest.Entries(first+uint64(len(write)), term+1, int(draw("of the next term", 0, 2)), 100)...)
			store.Submit([]logstore.GroupWrite{{Group: "g", Entries: write}}, seq+1)
			s.Written(write[len(write)-1].GetIndex(), write)
			for lo := uint64(1); lo <= s.Last; lo++ {
				wantTerm, _ := store.Term("g", lo)
				if got, err := s.Term(lo); got != wantTerm {
					t.Fatalf("entry %d has term %d, want %d: %v", lo, got, wantTerm, err)
				}
				hi, size := draw("hi", lo, s.Last+1), 100*draw("size", 0, 10)
				want, _ := store.Entries("g", lo, hi, size)
				if got, err := s.Entries(lo, hi, size); !slices.EqualFunc(got, want, func(a, b *raftpb.Entry) bool { return a.String() == b.String() }) {
					t.Fatalf("got %v, want %v: %v", got, want, err)
				}
			}
		}
	})
}

func TestLastWriteIsReadWithoutTheStore(t *testing.T) {
	s := rawnode.NewStorage("g", logstore.NewMemory(logstore.Identity{NodeID: 1}), logstore.GroupState{}, &logstore.SnapshotRef{})
	s.Written(3, storetest.Entries(1, 7, 3, 100))
	s.Committed(2)
	if got, err := s.Entries(3, 4, 1<<20); len(got) != 1 {
		t.Errorf("got %v, %v; want entry 3", got, err)
	}
	s.Committed(3)
	if got, _ := s.Entries(3, 4, 1<<20); got != nil {
		t.Error("committed entries are kept")
	}
	if term, err := s.Term(3); term != 7 {
		t.Errorf("got term %d, %v; want 7", term, err)
	}
	s.Written(9, nil)
	if term, _ := s.Term(9); term == 7 {
		t.Error("a snapshot has the term of the entries that it replaced")
	}
}
