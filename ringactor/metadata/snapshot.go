package metadata

import (
	"bytes"
	"cmp"
	"io"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// A snapshot has the format of package records. It has the records of all tables, each sorted by key, and a SnapshotEnd with counts and digest.
const (
	snapshotMagic   = "RVMD"
	snapshotVersion = 1
	// maxRecord is the longest record, in bytes.
	maxRecord = MaxConfigValue + 4<<10
)

// errSnapshot is wrapped by the errors of a snapshot or export that is damaged or of another version.
var errSnapshot = records.ErrInvalid

// WriteTo writes the state as a snapshot. Equal states have equal snapshots.
func (s State) WriteTo(w io.Writer) (int64, error) {
	out := records.NewWriter(w, snapshotMagic, snapshotVersion)
	for _, t := range tables {
		t.write(s, out)
	}
	return out.Close(s.snapshotEnd())
}

func (s State) snapshotEnd() *SnapshotEnd {
	return &SnapshotEnd{
		Nodes: uint64(treeOf(s.nodes).Len()), Topics: uint64(treeOf(s.topics).Len()),
		Partitions: uint64(treeOf(s.partitions).Len()), Config: uint64(treeOf(s.config).Len()), Digest: s.Digest(), EpochFloor: s.epochFloor,
		Kinds: uint64(treeOf(s.kinds).Len()), KindPartitions: uint64(treeOf(s.kindPartitions).Len()),
		Leases: uint64(treeOf(s.leases).Len()), Claims: uint64(treeOf(s.claims).Len()), DeletedTopics: uint64(treeOf(s.deleted).Len()),
	}
}

// ReadState reads a snapshot. It checks the checksum, the order, the counts, the digest and the rules for each record. Errors wrap errSnapshot, or are the reader's own.
func ReadState(r io.Reader) (State, error) {
	in, err := records.NewReader(r, snapshotMagic, snapshotVersion, maxRecord)
	if err != nil {
		return State{}, err
	}
	var l loader
	end := &SnapshotEnd{}
	if err := in.Each(end, l.decode); err != nil {
		return State{}, err
	}
	return l.finish(end)
}

// StateFrom returns the state in an Export, with the same checks as [ReadState].
func StateFrom(e *Export) (State, error) {
	var l loader
	for _, t := range tables {
		if err := t.load(&l, cmp.Or(e, &Export{})); err != nil {
			return State{}, faultIn(t.typ, err)
		}
	}
	end := l.state.snapshotEnd()
	end.Digest, end.EpochFloor = e.GetDigest(), e.GetEpochFloor()
	return l.finish(end)
}

// Equal reports whether two states hold the same records.
func (s State) Equal(o State) bool {
	if s.Digest() != o.Digest() {
		return false
	}
	var a, b bytes.Buffer
	_, errA := s.WriteTo(&a)
	_, errB := o.WriteTo(&b)
	return errA == nil && errB == nil && bytes.Equal(a.Bytes(), b.Bytes())
}
