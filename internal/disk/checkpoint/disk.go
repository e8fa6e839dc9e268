package checkpoint

import (
	"errors"
	"fmt"
	"io"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// A Disk has at most one file for each group. It is the seam behind which all I/O lies, and safe for
// concurrent use.
type Disk interface {
	// Open returns the file of a group, nil if it has none. It may take long, to convert a file of an old format.
	Open(group string) (File, error)
	// Create begins a file without records. It isn't the group's until Publish.
	Create(group string) (File, error)
	// Remove removes the file of a group, which must not be open. It is no error if there is none.
	Remove(group string) error
	// Temp returns an empty file that ends with Close, or with the process.
	Temp() (Temp, error)
	// Unlisted returns the sorted names of the temporary files, and of all others that belong to no group's
	// last commit. It makes the earlier removals of such files durable.
	Unlisted() ([]string, error)
	// Free returns the bytes that may still be written, and false if that is unknown.
	Free() (uint64, bool)
}

// A Temp is a temporary file.
type Temp interface {
	io.Writer
	io.ReaderAt
	io.ReadSeekCloser
}

// A File has the records of one group, and a head. Its methods are called one at a time, except for Merge.
type File interface {
	// Tree returns the records of the last commit. They can be read until the second Write after it
	// begins.
	Tree() stored.Tree
	// DropPrevious ends the Tree before the last commit at once.
	DropPrevious()
	// Head returns the head of the last commit.
	Head() []byte
	// Write commits changes and a head, all or nothing. After Publish the commit is durable. After
	// a shortage or [ErrPostponed] nothing has changed; after any other error the file must be closed.
	Write(changes stored.Changes, head []byte) error
	// Pin returns the present Tree, which stays readable until release is called, also after Close.
	// release counts as a method of the File.
	Pin() (tree stored.Tree, release func())
	// Publish makes the file durable, and then the group's file in place of any other.
	Publish() error
	// Scrub verifies about so many further bytes of records, and reports whether it has reached the
	// end. Then it has also verified the head, and begins again.
	Scrub(bytes int) (done bool, err error)
	// Merge does one bounded step of the work that keeps the file small and quick to read, and reports
	// whether there was any. It may run beside the other methods. Its errors are like those of Write.
	Merge(Conditions) (worked bool, err error)
	// Wipe with begin makes Merge remove all remains of the records that are deleted or replaced by now. It
	// returns why the last such request isn't met yet, or "" if it is.
	Wipe(begin bool) (waits string)
	// Size returns the sizes after the last commit.
	Size() Size
	// Close closes the file, and removes it unless it is the group's.
	Close() error
}

// Conditions say how eagerly a file is merged.
type Conditions struct {
	Room    uint64 // the bytes by which it may grow meanwhile
	Spare   uint64 // further bytes for a step that gives back more than it takes
	Idle    bool   // its state hasn't changed for a while
	Cramped bool   // the node refuses growth until it has more room
	Urgent  bool   // a checkpoint is waiting for room
}

// Size has the sizes of a file in bytes.
type Size struct {
	File    uint64 // on the disk
	Records uint64 // the sum of stored.SizeOf
	// Previous and Pinned are further bytes on the disk, which only the Tree before the last commit
	// needs, or only pins.
	Previous, Pinned uint64
	// Piece is the room that the file needs to give garbage back.
	Piece uint64
	// Layers is the number of places in which a search has to look.
	Layers int
}

// ErrPostponed is wrapped by the error of an operation that has changed nothing, and may succeed later.
var ErrPostponed = errors.New("postponed")

// Postpone wraps [ErrPostponed] around the error of a shortage, and names that. It returns any other
// error as it is.
func Postpone(err error) error {
	if lack := filesystem.ShortageOf(err); lack != "" && !errors.Is(err, ErrPostponed) {
		return fmt.Errorf("%w because %s: %w", ErrPostponed, lack, err)
	}
	return err
}

// LacksSpace reports whether an operation was postponed until the disk has more room.
func LacksSpace(err error) bool {
	return errors.Is(err, ErrPostponed) && (filesystem.IsNoSpace(err) || !filesystem.IsShortage(err))
}

// ErrUnpinned is wrapped by the error of a read from a pinned Tree that could not be kept.
var ErrUnpinned = errors.New("the checkpoint could not be kept while later ones were written")
