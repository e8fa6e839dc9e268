package snapshots

import (
	"cmp"
	"fmt"
	"hash/crc64"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// refKey identifies a snapshot: two files of one key hold the same state, though not necessarily the same bytes.
type refKey struct {
	group       string
	index, term uint64
}

func keyOf(r *logbase.SnapshotRef) refKey { return refKey{r.Group, r.Index, r.Term} }

func (k refKey) compare(other refKey) int {
	return cmp.Or(cmp.Compare(k.group, other.group), cmp.Compare(k.index, other.index), cmp.Compare(k.term, other.term))
}

// newestFirst is the order of a group's snapshots.
func newestFirst(a, b logbase.SnapshotRef) int {
	return cmp.Or(cmp.Compare(b.Index, a.Index), cmp.Compare(b.Term, a.Term))
}

// sameData reports whether two references are of one snapshot with the same bytes.
func sameData(a, b *logbase.SnapshotRef) bool {
	return keyOf(a) == keyOf(b) && a.Size == b.Size && a.Checksum == b.Checksum
}

var dataTable = crc64.MakeTable(crc64.ECMA)

// dataChecksum adds up size and checksum of the data that is written, and compares them with the reference if that has a size.
type dataChecksum struct {
	ref  logbase.SnapshotRef
	size uint64
	sum  uint64
}

// add fails as soon as there is more data than the reference says.
func (s *dataChecksum) add(p []byte) error {
	if s.ref.Size > 0 && s.size+uint64(len(p)) > s.ref.Size {
		return fmt.Errorf("%w: more than %d bytes", ErrChecksum, s.ref.Size)
	}
	s.size += uint64(len(p))
	s.sum = crc64.Update(s.sum, dataTable, p)
	return nil
}

// finish returns the reference with the size and checksum of the data.
func (s *dataChecksum) finish() (logbase.SnapshotRef, error) {
	if s.ref.Size > 0 && (s.size != s.ref.Size || s.sum != s.ref.Checksum) {
		return logbase.SnapshotRef{}, fmt.Errorf("%w: %d bytes with checksum %016x, want %d with %016x",
			ErrChecksum, s.size, s.sum, s.ref.Size, s.ref.Checksum)
	}
	ref := s.ref
	ref.Size, ref.Checksum = s.size, s.sum
	return ref, nil
}
