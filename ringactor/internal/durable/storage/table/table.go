// Package table implements a persistent sorted map of records that may be larger than memory. It keeps its changes in
// memory, and reads the rest from a checkpoint. Without a checkpoint, all records are in memory.
//
// Methods that read panic with a *stored.Fault if the checkpoint can't be read.
package table

import (
	"iter"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/tree"
)

// A Table is a sorted map in up to three layers: recent changes, frozen changes that a checkpoint is writing, and the
// last checkpoint. A higher layer overrides the lower ones.
//
// Copying a Table is cheap, and the copy doesn't change with its original. Byte slices must not be changed once they
// are in it. The zero value is empty.
type Table struct {
	puts tree.Root[key, []byte]
	// hidden contains exactly the keys that exist in the lower layer and were deleted. If a key is also
	// in puts, the put wins.
	hidden tree.Root[key, struct{}]
	below  *lower // nil if all records are in puts

	count  int
	bytes  int64 // memory of puts and hidden
	growth int64 // by how many bytes the changes grow the stored records; see stored.Changes
}

// lower is the layer below a table's recent changes: either the frozen changes that a checkpoint is writing, or the
// last checkpoint.
type lower struct {
	frozen *Table
	base   *stored.Version
	prefix string // what the table's keys begin with in base
	marks  marks
}

type key string

// Compare orders by bytes.
func (k key) Compare(o key) int { return strings.Compare(string(k), string(o)) }

// nodeBytes is the memory of a change beside its key and its value.
const nodeBytes = 80

func memoryOf(k string, v []byte) int64 {
	return nodeBytes + records.HeapBytes(len(k)) + records.HeapBytes(len(v))
}

// sizeOf returns the size of a record in a checkpoint, including the table's id, with which a stored key begins.
func sizeOf(k string, v []byte) int64 { return stored.SizeOf(1+len(k), len(v)) }

// Len returns the number of records.
func (t *Table) Len() int { return t.count }

// Get returns the value of a key, and false if there is none.
func (t *Table) Get(k string) ([]byte, bool) {
	if v, ok := tree.Of(t.puts).Get(key(k)); ok {
		return v, true
	}
	return t.getBelow(k)
}

func (t *Table) getBelow(k string) ([]byte, bool) {
	if t.below == nil || t.count == 0 {
		return nil, false
	}
	if _, hidden := tree.Of(t.hidden).Get(key(k)); hidden {
		return nil, false
	}
	if t.below.frozen != nil {
		return t.below.frozen.Get(k)
	}
	return t.below.base.Get(t.below.prefix + k)
}

// Warm reports whether Get would answer without waiting for the disk.
func (t *Table) Warm(k string) bool {
	if t.below == nil {
		return true
	}
	if _, ok := tree.Of(t.puts).Get(key(k)); ok {
		return true
	}
	if t.below.frozen != nil {
		return t.below.frozen.Warm(k)
	}
	return t.below.base.Warm(t.below.prefix + k)
}

// WarmRange estimates whether the first stored record with a prefix can be read without waiting for the disk.
func (t *Table) WarmRange(prefix string) bool {
	switch {
	case t.below == nil:
		return true
	case t.below.frozen != nil:
		return t.below.frozen.WarmRange(prefix)
	}
	return t.below.base.WarmSpan(stored.Prefixed(t.below.prefix + prefix))
}

// Put sets a record. It returns the previous value, and false if there was none.
func (t *Table) Put(k string, v []byte) (old []byte, had bool) {
	puts, old, had := tree.Of(t.puts).Swap(key(k), v)
	t.puts = puts.Root()
	return t.countSwap(k, v, old, had)
}

// PutAll sets records whose keys are ascending. It passes the results that Put would return for each of them to visit,
// which must not use the table.
func (t *Table) PutAll(keys []string, values [][]byte, visit func(i int, old []byte, had bool)) {
	puts, typed := tree.Of(t.puts), make([]key, len(keys))
	for i, k := range keys {
		typed[i] = key(k)
		old, had := puts.Get(key(k))
		old, had = t.countSwap(k, values[i], old, had)
		visit(i, old, had)
	}
	t.puts = puts.WithAll(typed, values).Root()
}

// countSwap updates the sizes for a put. It takes the key's previous value in t.puts, and returns its previous value
// in the whole table.
func (t *Table) countSwap(k string, v, old []byte, had bool) ([]byte, bool) {
	if had {
		t.bytes -= memoryOf(k, old)
	} else {
		old, had = t.getBelow(k)
	}
	if had {
		t.uncount(k, old)
	}
	t.countPut(k, v)
	return old, had
}

// Delete removes a record. It returns its value, and false if there was none.
func (t *Table) Delete(k string) (old []byte, had bool) {
	if old, had = t.getBelow(k); had {
		t.hide(k)
	}
	if v, ok := tree.Of(t.puts).Get(key(k)); ok {
		old, had = v, true
		t.unput(k, v)
	}
	if had {
		t.uncount(k, old)
	}
	return old, had
}

// Add inserts a key, which the table must not contain yet. Add and [Table.Drop] read nothing from the checkpoint. They
// are for a table without values that is changed in no other way, and whose owner knows which keys it contains.
func (t *Table) Add(k string) {
	t.puts = tree.Of(t.puts).With(key(k), nil).Root()
	t.countPut(k, nil)
}

// Drop removes a key, which the table must contain, without reading the checkpoint. See [Table.Add].
func (t *Table) Drop(k string) {
	if _, added := tree.Of(t.puts).Get(key(k)); added { // then the lower layer lacks the key, or it is already hidden
		t.unput(k, nil)
	} else {
		t.hide(k)
	}
	t.uncount(k, nil)
}

func (t *Table) countPut(k string, v []byte) {
	t.count++
	t.growth += sizeOf(k, v)
	t.bytes += memoryOf(k, v)
}

func (t *Table) uncount(k string, v []byte) {
	t.count--
	t.growth -= sizeOf(k, v)
}

func (t *Table) unput(k string, v []byte) {
	t.puts = tree.Of(t.puts).Without(key(k)).Root()
	t.bytes -= memoryOf(k, v)
}

func (t *Table) hide(k string) {
	t.hidden = tree.Of(t.hidden).With(key(k), struct{}{}).Root()
	t.bytes += memoryOf(k, nil)
}

// From returns the first record whose key is not below from, and false if there is none.
func (t *Table) From(from string) (k string, v []byte, ok bool) { return t.first(course{}, from) }

// Before returns the last record whose key is below end, and false if there is none.
func (t *Table) Before(end string) (k string, v []byte, ok bool) {
	return t.first(course{backward: true}, end)
}

func (t *Table) first(way course, start string) (k string, v []byte, ok bool) {
	c := cursor{table: *t, course: way}
	r := c.begin(start)
	return r.key, r.value, r.ok
}

// Range iterates over the records that have a prefix, from a key on. It shows the table as it was
// when Range was called.
func (t *Table) Range(prefix, from string) iter.Seq2[string, []byte] {
	was, from := *t, max(prefix, from)
	return func(yield func(string, []byte) bool) {
		if was.below == nil {
			was.walkPuts(prefix, from, yield)
			return
		}
		was.walk(course{prefix: prefix}, from, yield)
	}
}

// walkPuts is Range for a table whose records are all in memory.
//
//go:noinline // or each package that calls Range would compile the methods of the tree
func (t *Table) walkPuts(prefix, from string, yield func(string, []byte) bool) {
	tree.Of(t.puts).From(key(from))(func(k key, v []byte) bool { return strings.HasPrefix(string(k), prefix) && yield(string(k), v) })
}

// Backward iterates downwards over the records that have a prefix and whose keys are below end, which
// has that prefix too. It shows the table as it was when Backward was called.
func (t *Table) Backward(prefix, end string) iter.Seq2[string, []byte] {
	was := *t
	return func(yield func(string, []byte) bool) { was.walk(course{prefix: prefix, backward: true}, end, yield) }
}

func (t *Table) walk(way course, start string, yield func(string, []byte) bool) {
	c := cursor{table: *t, course: way}
	r := c.begin(start)
	for r.ok && yield(r.key, r.value) {
		r = c.pass(r.key)
	}
}
