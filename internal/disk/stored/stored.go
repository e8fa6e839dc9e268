// Package stored is where a state machine with more records than fit in memory meets the store that
// keeps them, as package consensus is where any machine meets its group.
//
// The machine keeps its changes in memory, above a [Version] that it reads the rest from. A
// checkpoint writes the changes and makes the next version.
package stored

import (
	"errors"
	"io"
	"iter"
	"sync"
	"sync/atomic"
)

// Keys are ordered by their bytes, and lie between these two.
const (
	Lowest  = "\x00"
	Highest = "\xff"
)

// A Change sets or removes one record.
type Change struct {
	Key     string
	Value   []byte
	Deleted bool
}

// Changes has each key at most once. Runs of ascending keys are written fastest.
type Changes = iter.Seq[Change]

// A Machine is a consensus.Machine that can keep its records in a store. The head is all of its
// state that is no record. Any method that reads records may panic with a [*Fault].
type Machine interface {
	// Open continues from a checkpoint.
	Open(base *Version, head []byte) error
	// Import reads a snapshot, and gives its records to write in bounded parts. write returns the
	// version with all parts so far. The state of the machine doesn't change.
	Import(snapshot io.Reader, write func(Changes) (*Version, error)) (head []byte, err error)
	// Freeze returns what the next checkpoint consists of. Another goroutine reads the changes. If
	// Rebase doesn't follow, the next call returns them again with the later ones.
	Freeze() (head []byte, changes Changes)
	// Rebase forgets the changes of the last Freeze, which base contains.
	Rebase(base *Version)
	// Unwritten returns the memory of all changes, and how many were made since the last Freeze.
	Unwritten() (bytes uint64, changes int)
}

// An Exporter writes the snapshot of a checkpoint, as the machine would at that index.
type Exporter interface {
	Export(base *Version, head []byte, to io.Writer) error
}

// A Tree is the records of one commit. What it returns must not be changed, and stays valid. It is
// safe for concurrent use.
type Tree interface {
	// From returns the first record whose key is not below key, and a nil key if there is none.
	From(key string) (k, v []byte, err error)
	// Before returns the last record whose key is below key, and a nil key if there is none.
	Before(key string) (k, v []byte, err error)
	// Walk visits the records from a key on until visit returns false.
	Walk(from string, visit func(k, v []byte) bool) error
	// Scan is Walk for many records: it neither uses nor fills the cache.
	Scan(from string, visit func(k, v []byte) bool) error
	// Warm reports whether From would answer without waiting for the disk.
	Warm(key string) bool
}

// ErrRetired is the fault of a read from a version that later checkpoints have replaced.
var ErrRetired = errors.New("the state is older than what the store keeps")

// A Fault is the panic of a read that failed. The code that reads is pure, and no value that a read
// could return would be safe to go on with.
type Fault struct{ Err error }

func (f *Fault) Error() string { return f.Err.Error() }

// Unwrap returns the cause.
func (f *Fault) Unwrap() error { return f.Err }

// Catch calls f, and returns the cause of its [*Fault] if it has one. Other panics go on.
func Catch(f func()) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case *Fault:
			err = p.Err
		default:
			panic(p)
		}
	}()
	f()
	return nil
}

// A Version is the records of one checkpoint. It can be read until the second checkpoint after it
// begins. Its methods panic with a [*Fault] if they can't read. It is safe for concurrent use.
type Version struct {
	damaged func(error) error

	retired atomic.Bool
	mu      sync.RWMutex // held while tree is read
	tree    Tree
}

// NewVersion returns a version of a tree. damaged is told of each error, and may describe it.
func NewVersion(tree Tree, damaged func(error) error) *Version {
	return &Version{tree: tree, damaged: damaged}
}

// Replace makes the version read an equal tree. The old one is not read once it has returned.
func (v *Version) Replace(tree Tree) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.tree = tree
}

// Retire ends all reading. v may be nil.
func (v *Version) Retire() {
	if v != nil {
		v.retired.Store(true)
		v.Replace(nil)
	}
}

// Fail reports that what was read is damaged, and panics.
func (v *Version) Fail(err error) { panic(&Fault{v.damaged(err)}) }

func (v *Version) read(f func(Tree) error) {
	v.mu.RLock()
	defer v.mu.RUnlock()
	if !v.retired.Load() {
		if err := f(v.tree); err != nil {
			v.Fail(err)
		}
	}
	if v.retired.Load() {
		panic(&Fault{ErrRetired})
	}
}

// From is that of [Tree].
func (v *Version) From(key string) (k, value []byte) {
	v.read(func(t Tree) (err error) {
		k, value, err = t.From(key)
		return err
	})
	return k, value
}

// Before is that of [Tree].
func (v *Version) Before(key string) (k, value []byte) {
	v.read(func(t Tree) (err error) {
		k, value, err = t.Before(key)
		return err
	})
	return k, value
}

// Walk is that of [Tree]. visit must not read the version.
func (v *Version) Walk(from string, visit func(k, value []byte) bool) {
	v.read(func(t Tree) error { return t.Walk(from, visit) })
}

// Scan is that of [Tree]. visit must not read the version.
func (v *Version) Scan(from string, visit func(k, value []byte) bool) {
	v.read(func(t Tree) error {
		return t.Scan(from, func(k, value []byte) bool { return !v.retired.Load() && visit(k, value) })
	})
}

// Warm is that of [Tree].
func (v *Version) Warm(key string) (warm bool) {
	v.read(func(t Tree) error {
		warm = t.Warm(key)
		return nil
	})
	return warm
}
