package snapshots

import (
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// Log is the part of logstore.Reader that [Earlier] needs.
type Log interface {
	Term(group string, index uint64) (uint64, error)
}

// Earlier returns the snapshot from which a group starts if the file of the given one is damaged or missing: the newest intact snapshot before
// it whose following entries are all still in the log. That snapshot and those entries lead to the same state. It returns an error that wraps
// ErrNotFound if there is none.
func Earlier(files Reader, log Log, unreadable *logbase.SnapshotRef) (*logbase.SnapshotRef, error) {
	refs, err := files.List(unreadable.Group)
	if err != nil {
		return nil, err
	}
	for i := range refs {
		ref := &refs[i]
		if ref.Index >= unreadable.Index || ref.ConfState == nil {
			continue
		}
		// Term fails if entries after the snapshot were compacted. Another term means that the snapshot isn't of this log.
		if term, err := log.Term(ref.Group, ref.Index); err == nil && term == ref.Term {
			return ref, nil
		}
	}
	return nil, fmt.Errorf("%w: the log of group %q continues from no intact snapshot before index %d", ErrNotFound, unreadable.Group, unreadable.Index)
}
