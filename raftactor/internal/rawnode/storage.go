package rawnode

import (
	"errors"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// Storage is the durable log as RawNode reads it. Its bounds change when the group learns of a write, not when the store completes it, so that RawNode sees one
// log while a message is handled.
type Storage struct {
	// First and Last are the indexes of the first and of the last entry.
	First, Last uint64
	// Ref is the snapshot that the log starts at, nil if there is none.
	Ref *logstore.SnapshotRef
	// Hard is the hard state with which the instance started.
	Hard *raftpb.HardState
	// Failed is the error of a read that found damage. RawNode panics at it.
	Failed error
	// OneEntry makes Entries return only the first entry.
	OneEntry bool

	// RawNode mostly reads what was written last. The store has to take a lock and find the group for that.
	tail           []*raftpb.Entry // the entries of the last write, until they are committed
	termFrom, term uint64          // the entries from termFrom to Last have this term; 0: unknown

	group  string
	reader logstore.Reader
	conf   *raftpb.ConfState // of the snapshot that this instance started from
}

// NewStorage returns the log of a group in this state. from is the snapshot that the state machine starts from, whose configuration RawNode starts with.
func NewStorage(group string, reader logstore.Reader, state logstore.GroupState, from *logstore.SnapshotRef) *Storage {
	s := &Storage{group: group, reader: reader, conf: from.ConfState, Hard: state.HardState, Ref: state.Snapshot, First: max(state.FirstIndex, 1), Last: state.LastIndex}
	if s.Ref != nil && s.Hard.GetCommit() < s.Ref.Index {
		// The commit index is not written on its own, and a snapshot contains only committed entries.
		s.Hard = &raftpb.HardState{Term: new(max(s.Hard.GetTerm(), s.Ref.Term)), Vote: new(s.Hard.GetVote()), Commit: new(s.Ref.Index)}
	}
	return s
}

// InitialState returns the hard state, and the configuration of the snapshot that this instance started from.
func (s *Storage) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	if s.conf == nil {
		return s.Hard, &raftpb.ConfState{}, nil
	}
	return s.Hard, s.conf, nil
}

// Written moves the end of the log after a write. entries are those of the write, none for a snapshot.
func (s *Storage) Written(last uint64, entries []*raftpb.Entry) {
	if len(entries) == 0 {
		s.term = 0
	} else if term := entries[len(entries)-1].GetTerm(); term != s.term || entries[0].GetIndex() != s.Last+1 {
		s.termFrom, s.term = last, term
	}
	s.Last, s.tail = last, entries
}

// Committed releases the memory of the last write if RawNode has handed out all its entries to be applied.
func (s *Storage) Committed(index uint64) {
	if index >= s.Last {
		s.tail = nil
	}
}

// entryOverhead is the most that an encoded entry takes besides its data.
const entryOverhead = 48

// fromTail returns entries [lo, hi) if they are all in the last write and surely within maxSize, otherwise nil.
func (s *Storage) fromTail(lo, hi, maxSize uint64) []*raftpb.Entry {
	first := s.Last + 1 - uint64(len(s.tail))
	if lo < max(first, s.First) || hi > s.Last+1 {
		return nil
	}
	entries, size := slices.Clip(s.tail[lo-first:hi-first]), 0
	for _, e := range entries {
		size += entryOverhead + len(e.GetData())
	}
	if uint64(size) > maxSize {
		return nil
	}
	return entries
}

// Entries returns entries [lo, hi) up to maxSize bytes, but at least one.
func (s *Storage) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	if s.OneEntry {
		hi = min(hi, lo+1)
	}
	if entries := s.fromTail(lo, hi, maxSize); entries != nil {
		return entries, nil
	}
	entries, err := s.reader.Entries(s.group, lo, hi, maxSize)
	return entries, s.check(err)
}

// Term returns the term of an entry, or of the entry before the first one.
func (s *Storage) Term(index uint64) (uint64, error) {
	if s.term != 0 && index >= max(s.termFrom, s.First) && index <= s.Last {
		return s.term, nil
	}
	if s.Ref != nil && index == s.Ref.Index {
		return s.Ref.Term, nil
	}
	term, err := s.reader.Term(s.group, index)
	return term, s.check(err)
}

// check converts the errors that RawNode compares by identity, and keeps any other one: the replica has to halt.
func (s *Storage) check(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, logstore.ErrCompacted):
		return raft.ErrCompacted
	case errors.Is(err, logstore.ErrUnavailable):
		return raft.ErrUnavailable
	}
	s.Failed = err
	return err
}

// FirstIndex returns the index of the first entry.
func (s *Storage) FirstIndex() (uint64, error) { return s.First, nil }

// LastIndex returns the index of the last entry, one less than FirstIndex if there is none.
func (s *Storage) LastIndex() (uint64, error) { return s.Last, nil }

// Snapshot returns a handle instead of the data.
func (s *Storage) Snapshot() (*raftpb.Snapshot, error) {
	if s.Ref == nil {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	return wire.EncodeSnapshot(s.Ref), nil
}
