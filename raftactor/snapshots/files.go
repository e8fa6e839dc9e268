package snapshots

import (
	"io"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// Reader reads snapshot files.
type Reader interface {
	// Open returns the data of a snapshot, after it verified all of it. It returns an error that wraps ErrNotFound if there is no such file, and
	// a *logbase.DamageError if the file is damaged. The data can be read from any offset if the result is an io.Seeker.
	Open(ref logbase.SnapshotRef) (io.ReadCloser, error)
	// List returns a group's intact snapshots, newest first.
	List(group string) ([]logbase.SnapshotRef, error)
}

// Files stores the snapshots of all groups of a node. [OpenDirectory] keeps them on disk and [NewMemory] in memory.
type Files interface {
	Reader
	// Create begins a snapshot file. It is visible to readers only after Commit.
	Create(ref logbase.SnapshotRef) (Writer, error)
	// Damaged returns a group's damaged files, newest first. Files of a newer format and files that can't be read because of an I/O error are
	// not among them.
	Damaged(group string) ([]Damaged, error)
	// Remove deletes the file of a snapshot, intact or damaged. It is no error if there is none.
	Remove(ref logbase.SnapshotRef) error
}

// Damaged describes a file whose content is not what was written.
type Damaged struct {
	Ref    logbase.SnapshotRef // only Group, Index and Term are set, from the file's name
	Detail string
}

// Writer writes one snapshot file. The caller must end it with either Commit or Abort.
type Writer interface {
	io.Writer
	// Commit verifies the data against the size and checksum of the reference if that has a size, syncs the file and makes it visible. It returns
	// the reference with the size and checksum of the data. An empty snapshot leaves no file.
	Commit() (logbase.SnapshotRef, error)
	// Abort deletes what was written.
	Abort()
}
