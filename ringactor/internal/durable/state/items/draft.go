package items

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Limits of one turn, in bytes. An item counts its name, its value and ItemBytes.
const (
	MaxWritten = 3 << 20
	MaxRead    = 16 << 20
	ItemBytes  = 32
)

// ErrEnded is the value with which a [Draft] panics if it is used after its turn.
var ErrEnded = errors.New("the items of a turn were used after its handler had returned")

// A Spec describes a collection of items as the program declares it.
type Spec struct {
	Name     string
	Type     string // the full protobuf name of the values' type
	Numbered bool
}

// A Draft reads and changes the items of one key during one turn. It changes the turn's transaction, and collects what
// the log entry needs to repeat the changes on every replica. The ids of new collections may differ from those that the
// entry will give them.
//
// A method that fails has no correct result to return, so it panics with a *partition.Error or a *stored.Fault. The
// draft then stays failed, so a handler that recovers from the panic can't hide the failure.
type Draft struct {
	tx      *store.Tx
	key     string
	current func(typeName string) string // follows renames; may be nil

	changes []*Change // one for each collection
	written int
	read    int
	// justGot names the collection and the item of the last Get, until something is written.
	justGot [2]string

	err   error
	ended bool
}

// NewDraft returns the draft of a key's items for one turn. current maps the name of a renamed type to its present
// name, and may be nil.
func NewDraft(tx *store.Tx, key string, current func(typeName string) string) *Draft {
	return &Draft{tx: tx, key: key, current: current}
}

// End closes the draft, and returns the error with which it has failed, or nil. It panics if that error is a
// *stored.Fault. It may be called more than once. Like Changes and Written, it accepts a nil d.
func (d *Draft) End() error {
	if d == nil {
		return nil
	}
	d.ended = true
	if fault, ok := errors.AsType[*stored.Fault](d.err); ok {
		panic(fault)
	}
	return d.err
}

// Changes returns the draft's changes, for the log entry.
func (d *Draft) Changes() []*Change {
	if d == nil {
		return nil
	}
	return d.changes
}

// Written returns an upper bound on the bytes that the changes add to the log entry.
func (d *Draft) Written() int {
	if d == nil {
		return 0
	}
	return d.written
}

// Try calls use, and returns a failure of the draft as an error instead of a panic. A *stored.Fault still panics.
func (d *Draft) Try(use func()) (err error) {
	defer func() {
		if d.err != nil {
			_ = recover() // the panic's value is d.err
			err = d.End()
		}
	}()
	use()
	return nil
}

// Fail marks the draft as failed with an error about a collection, and panics with that error, which fails the turn.
func (d *Draft) Fail(code partition.Code, collection, format string, args ...any) {
	d.check()
	d.err = &partition.Error{Code: code, Message: fmt.Sprintf("the items %.100q: ", collection) + fmt.Sprintf(format, args...)}
	panic(d.err)
}

func (d *Draft) check() {
	if d.ended {
		panic(ErrEnded)
	}
	if d.err != nil {
		panic(d.err)
	}
}

// guard runs f, which reads the state. If the disk fails, it marks the draft as failed before it panics.
func (d *Draft) guard(f func()) {
	d.check()
	if err := stored.Catch(f); err != nil {
		d.err = &stored.Fault{Err: err}
		panic(d.err)
	}
}

// summary returns the record that describes a collection, without checking its type, or nil if the collection is empty.
func (d *Draft) summary(name string) (c *Collection) {
	if !validCollection(name) {
		d.Fail(partition.CodeInvalid, name, "want a name of 1 to %d letters, digits, _ and -", maxCollectionName)
	}
	d.guard(func() { c = CollectionOf(d.tx, d.key, name) })
	return c
}

// open is like summary, but fails the turn unless the stored collection has the types of names and values
// that spec expects.
func (d *Draft) open(spec Spec) *Collection {
	c := d.summary(spec.Name)
	switch {
	case c == nil:
	case c.GetNumbered() && !spec.Numbered:
		d.Fail(partition.CodeInvalid, spec.Name, "their names are numbers, not strings: clear them, or use another collection")
	case !c.GetNumbered() && spec.Numbered:
		d.Fail(partition.CodeInvalid, spec.Name, "their names are strings, not numbers: clear them, or use another collection")
	case c.GetType() != spec.Type && (d.current == nil || d.current(c.GetType()) != d.current(spec.Type)):
		d.Fail(partition.CodeInvalid, spec.Name, "they are of type %s, not %.200s: give the kind the option Renamed, or clear them", c.GetType(), spec.Type)
	}
	return c
}

func (d *Draft) countRead(collection, name string, value []byte) {
	if d.read += len(name) + len(value) + ItemBytes; d.read > MaxRead {
		d.Fail(partition.CodeTooLarge, collection, "the turn has read more than %d bytes of items: read the rest in later turns", MaxRead)
	}
}

// Len returns the number of items in a collection.
func (d *Draft) Len(collection string) int { return int(d.summary(collection).GetCount()) }

// Get returns the value of an item, which must not be changed, and false if there is none.
func (d *Draft) Get(spec Spec, name string) (value []byte, ok bool) {
	d.justGot = [2]string{}
	value, ok = d.get(d.open(spec), spec.Name, name)
	d.justGot = [2]string{spec.Name, name}
	return value, ok
}

// get reads an item, and counts it towards the turn's read limit. Writes use it too, because every replica reads the
// value that they replace. An item that is got and then replaced counts once.
func (d *Draft) get(c *Collection, collection, name string) (value []byte, ok bool) {
	d.guard(func() { value, ok = Get(d.tx, c, name) })
	if d.justGot != [2]string{collection, name} {
		d.countRead(collection, name, value)
	}
	d.justGot = [2]string{}
	return value, ok
}

// Range iterates over a range of a collection's items. Each loop sees the items as they were when it began.
func (d *Draft) Range(spec Spec, r Range) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		all := In(d.tx, d.open(spec), r)
		d.guard(func() {
			for name, value := range all {
				d.countRead(spec.Name, name, value)
				if !yield(name, value) {
					return
				}
				d.check() // a loop that iter.Pull has suspended may go on after the turn
			}
		})
	}
}

// Put sets an item. value must not be changed afterwards.
func (d *Draft) Put(spec Spec, name string, value []byte) {
	c := d.open(spec)
	switch {
	case !validName(name, spec.Numbered):
		d.Fail(partition.CodeInvalid, spec.Name, "an item has the name %.100q of %d bytes: want 1 to %d bytes of UTF-8", name, len(name), MaxName)
	case len(value) > MaxValue:
		d.Fail(partition.CodeTooLarge, spec.Name, "item %.100q has %d bytes, allowed are %d%s", Text(name, spec.Numbered), len(value), MaxValue, protocol.Base64Hint(value))
	case len(spec.Type) > MaxName:
		d.Fail(partition.CodeInvalid, spec.Name, "the name of their type has %d bytes, allowed are %d", len(spec.Type), MaxName)
	}
	old, had := d.get(c, spec.Name, name)
	d.guard(func() {
		if c == nil && len(Of(d.tx, d.key)) >= MaxPerKey {
			d.Fail(partition.CodeTooLarge, spec.Name, "the key has %d other collections, which is the limit", MaxPerKey)
		}
		if !had || !bytes.Equal(old, value) {
			d.write(spec, &Write{Name: []byte(name), Value: value})
		}
	})
}

// Delete removes an item, and reports whether there was one.
func (d *Draft) Delete(spec Spec, name string) (had bool) {
	c := d.open(spec)
	_, had = d.get(c, spec.Name, name)
	d.guard(func() {
		switch {
		case !had:
		case c.GetCount() == 1: // a Change has one type, and a later Put may have another
			d.clear(c)
		default:
			d.write(spec, &Write{Name: []byte(name), Deleted: true})
		}
	})
	return had
}

// Clear removes all items of a collection.
func (d *Draft) Clear(collection string) {
	if c := d.summary(collection); c != nil {
		d.guard(func() { d.clear(c) })
	}
}

// ClearAll removes all items of the key.
func (d *Draft) ClearAll() {
	d.guard(func() {
		for _, c := range Of(d.tx, d.key) {
			d.clear(c)
		}
	})
}

// Repeat applies the changes of another draft. The key's items must be as they were when that draft began.
func (d *Draft) Repeat(changes []*Change) {
	for _, c := range changes {
		d.changes, d.written = append(d.changes, c), d.written+c.SizeVT()+ItemBytes
		apply(d.tx, c)
	}
}

func (d *Draft) write(spec Spec, w *Write) {
	change := d.changeOf(spec.Name)
	if len(change.Writes) == 0 {
		change.Type, change.Numbered = spec.Type, spec.Numbered
		d.countWritten(spec.Name, len(spec.Type))
	}
	d.countWritten(spec.Name, len(w.Name)+len(w.Value)+ItemBytes)
	change.Writes = append(change.Writes, w)
	apply(d.tx, &Change{Key: d.key, Collection: spec.Name, Writes: []*Write{w}, Type: spec.Type, Numbered: spec.Numbered})
}

func (d *Draft) clear(c *Collection) {
	change := d.changeOf(c.GetName())
	change.Clear, change.Writes = true, nil
	change.Type, change.Numbered = "", false
	apply(d.tx, change)
	d.tx.WillFree(int64(c.GetCount()*overhead + c.GetBytes())) // a slight underestimate
}

func (d *Draft) changeOf(collection string) *Change {
	if i := slices.IndexFunc(d.changes, func(c *Change) bool { return c.Collection == collection }); i >= 0 {
		return d.changes[i]
	}
	d.countWritten(collection, len(d.key)+len(collection)+ItemBytes)
	d.changes = append(d.changes, &Change{Key: d.key, Collection: collection})
	return d.changes[len(d.changes)-1]
}

func (d *Draft) countWritten(collection string, size int) {
	if d.written += size; d.written > MaxWritten {
		d.Fail(partition.CodeTooLarge, collection, "the turn has written more than %d bytes of items: write the rest in later turns", MaxWritten)
	}
}
