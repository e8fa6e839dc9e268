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

// Changes are what one commit does to the records. The zero value changes nothing.
type Changes struct {
	// Sorted has the changes in the order of their keys, and each key at most once.
	Sorted iter.Seq[Change]
	// Growth is by how much they change the sum of [SizeOf] over all records. The machine knows what
	// it has replaced, so the store needn't read that to find out how much of its files is garbage.
	Growth int64
}

// All is Sorted, and also works for the zero value.
func (c Changes) All() iter.Seq[Change] {
	if c.Sorted == nil {
		return func(func(Change) bool) {}
	}
	return c.Sorted
}

// SizeOf returns the size with which a record counts. Files store sums of it, so it is a format.
func SizeOf(keyBytes, valueBytes int) int64 { return int64(keyBytes + valueBytes + 6) }

// A Span is the keys from From up to To, without To, and the direction in which they are visited.
type Span struct {
	From, To string
	Backward bool
}

// From returns the span of all keys from one on.
func From(key string) Span { return Span{From: key, To: Highest} }

// Prefixed returns the span of the keys that have a prefix.
func Prefixed(prefix string) Span {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] != 0xff {
			return Span{From: prefix, To: prefix[:i] + string([]byte{prefix[i] + 1})}
		}
	}
	return From(prefix)
}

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
	// A change counts as several if it takes much longer to replay than its size in the log suggests.
	Unwritten() (bytes uint64, changes int)
}

// An Expander is a machine whose commands can write much more than their own size.
type Expander interface {
	// ExpandedBytes returns how many bytes an encoded command writes that it doesn't contain. It reads no state.
	ExpandedBytes(command []byte) int64
}

// An Exporter writes the snapshot of a checkpoint, as the machine would at that index.
type Exporter interface {
	Export(base *Version, head []byte, to io.Writer) error
}

// A Tree is the records of one commit. What it returns must not be changed, and stays valid. It is
// safe for concurrent use.
type Tree interface {
	// Get returns the value of a key, and false if there is none.
	Get(key string) (value []byte, ok bool, err error)
	// Walk visits the records of a span until visit returns false.
	Walk(span Span, visit func(k, v []byte) bool) error
	// Scan is Walk for many records: it doesn't add them to the cache.
	Scan(span Span, visit func(k, v []byte) bool) error
	// Warm reports whether Get would answer without waiting for the disk.
	Warm(key string) bool
	// WarmSpan estimates the same for the first record of a forward Walk.
	WarmSpan(span Span) bool
}

// ErrRetired is the fault of a read from a version that later checkpoints have replaced.
var ErrRetired = errors.New("the state is older than what the store keeps")

// ErrDiverged is the error of a machine whose records differ from those of its leader. The replica counts as damaged,
// and is rebuilt.
var ErrDiverged = errors.New("the replica is damaged")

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

// A Version is the records of one checkpoint. Once the machine has moved on to the next one, it
// can be read for a second, or until a further checkpoint begins.
//
// Its methods panic with a [*Fault] if they can't read. It is safe for concurrent use.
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

// Retire ends all reading. v may be nil.
func (v *Version) Retire() {
	if v != nil {
		v.retired.Store(true)
		v.mu.Lock()
		defer v.mu.Unlock()
		v.tree = nil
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

// Get is that of [Tree].
func (v *Version) Get(key string) (value []byte, ok bool) {
	v.read(func(t Tree) (err error) {
		value, ok, err = t.Get(key)
		return err
	})
	return value, ok
}

// Walk is that of [Tree]. visit must not read the version.
func (v *Version) Walk(span Span, visit func(k, value []byte) bool) {
	v.read(func(t Tree) error { return t.Walk(span, visit) })
}

// Scan is that of [Tree]. visit must not read the version.
func (v *Version) Scan(span Span, visit func(k, value []byte) bool) {
	v.read(func(t Tree) error {
		return t.Scan(span, func(k, value []byte) bool { return !v.retired.Load() && visit(k, value) })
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

// WarmSpan is that of [Tree].
func (v *Version) WarmSpan(span Span) (warm bool) {
	v.read(func(t Tree) error {
		warm = t.WarmSpan(span)
		return nil
	})
	return warm
}
