package checkpoint

import (
	"io"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// Snapshots is the snapshot files of a node.
type Snapshots interface {
	Open(logbase.SnapshotRef) (io.ReadCloser, error)
}

// OpenSnapshot returns the data of the snapshot that a log refers to, which must have some.
//
// For a checkpoint it first writes a snapshot to a temporary file, which takes time and as much
// space as the state. That is of the group's last checkpoint, which may be later than ref. So the
// caller continues with the reference that it gets.
func OpenSnapshot(files Snapshots, ref *logbase.SnapshotRef) (*logbase.SnapshotRef, io.ReadCloser, error) {
	if !ref.IsCheckpoint() {
		data, err := files.Open(*ref)
		return ref, data, err
	}
	s := Of(files)
	if s == nil {
		return nil, nil, Missing(ref)
	}
	p, err := s.pin(ref, false)
	if err != nil {
		return nil, nil, err
	}
	defer p.end()
	return p.writeTemp()
}

// Verify reads all that OpenSnapshot would, and returns the reference of what it has read.
func Verify(files Snapshots, ref *logbase.SnapshotRef) (*logbase.SnapshotRef, error) {
	return VerifyTo(files, ref, io.Discard)
}

// VerifyTo is like [Verify], but also writes what it reads of a checkpoint to progress.
func VerifyTo(files Snapshots, ref *logbase.SnapshotRef, progress io.Writer) (*logbase.SnapshotRef, error) {
	if s := Of(files); s != nil && ref.IsCheckpoint() {
		p, err := s.pin(ref, false)
		if err != nil {
			return nil, err
		}
		defer p.end()
		exported, err := p.writeSnapshot(progress)
		if err != nil {
			return nil, err
		}
		return exported.AsCheckpoint(exported.Size), nil
	}
	_, data, err := OpenSnapshot(files, ref)
	if err != nil {
		return nil, err
	}
	return ref, data.Close()
}

// Missing returns the error for a checkpoint that the log refers to, and that the disk lacks.
func Missing(ref *logbase.SnapshotRef) error {
	return &logbase.DamageError{Group: ref.Group, Index: ref.Index, Detail: "the state file is missing, or doesn't fit the log"}
}

type byteCount uint64

func (n *byteCount) Write(p []byte) (int, error) {
	*n += byteCount(len(p))
	return len(p), nil
}

type counting struct{ counter actors.Counter }

func (c counting) Write(p []byte) (int, error) {
	c.counter.Add(uint64(len(p)))
	return len(p), nil
}
