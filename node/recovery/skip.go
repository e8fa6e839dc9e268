package recovery

import (
	"errors"
	"fmt"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/members"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// maxRewriteBytes limits the entries after the skipped one, which Skip writes again.
const maxRewriteBytes = 256 << 20

// Skipped describes an entry that Skip replaced.
type Skipped struct {
	Group string `json:"group"`
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
	// Command is the type of the command that will not be applied. It is empty if the entry had none, for example because it was
	// skipped before.
	Command string `json:"command,omitempty"`
	Bytes   int    `json:"bytes"` // size of the entry
}

// Skip replaces one entry of a group's log with an empty one, in the data directory of a stopped node. Use it for a committed command
// that makes every replica of the group halt at each start; the group continues without the command's effect. Run it on every node
// that has the entry before any of them starts: a node that is left out halts again. Skip writes all or nothing and may be repeated.
//
// It returns ErrUnusable if the log does not contain the entry, if a snapshot contains its effect already, and for a membership
// change.
func Skip(dir string, nodeID uint64, group string, index uint64, now time.Time) (skipped *Skipped, err error) {
	s, err := openDataDirectory(dir, nodeID, now)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	entries, err := s.entriesFrom(group, index)
	if err != nil {
		return nil, err
	}
	e := entries[0]
	if e.GetType() != raftpb.EntryNormal {
		return nil, fmt.Errorf("%w: entry %d of group %q changes the membership, which can't be skipped", ErrUnusable, index, group)
	}
	skipped = &Skipped{Group: group, Index: index, Term: e.GetTerm(), Command: wire.CommandType(e), Bytes: len(e.GetData())}
	if skipped.Bytes == 0 {
		return skipped, nil
	}
	entries[0] = members.Emptied(e)
	done := make(chan logstore.Completion, 1)
	s.store.Attach(func(d logstore.Completion) { done <- d })
	if err := writeAndWait(s.store, done, logstore.GroupWrite{Group: group, Entries: entries}); err != nil {
		return nil, fmt.Errorf("skip entry %d of group %q: %w", index, group, err)
	}
	return skipped, nil
}

// entriesFrom reads a group's log from an entry to the end, because the store can only replace an entry together with all later ones.
func (s *dataDirectory) entriesFrom(group string, index uint64) ([]*raftpb.Entry, error) {
	state := s.store.State(group)
	switch {
	case state.Snapshot == nil:
		return nil, fmt.Errorf("%w: the node has no state of group %q", ErrUnusable, group)
	case index <= state.Snapshot.Index:
		return nil, fmt.Errorf("%w: entry %d of group %q is contained in the snapshot at index %d", ErrUnusable, index, group, state.Snapshot.Index)
	case index > state.LastIndex:
		return nil, fmt.Errorf("%w: the log of group %q ends at index %d, before entry %d", ErrUnusable, group, state.LastIndex, index)
	}
	var out []*raftpb.Entry
	size := 0
	for entries, err := range s.logAfter(GroupPlan{Group: group, LastIndex: state.LastIndex}, index-1) {
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			size += len(e.GetData())
		}
		if size > maxRewriteBytes {
			return nil, fmt.Errorf("%w: more than %d bytes follow entry %d of group %q", ErrUnusable, maxRewriteBytes, index, group)
		}
		out = append(out, entries...)
	}
	return out, nil
}
