// Package table has a persistent sorted map of records that may be larger than memory. It keeps its
// changes in memory, and reads the rest from a checkpoint. Without one, all records are changes.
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

// A Table is a value: a copy is cheap, and doesn't change with its original. Values must not be
// changed once they are in it. The zero value is empty.
type Table struct {
	puts tree.Tree[key, []byte]
	// gaps are the runs of deleted records among those below, as last key and first key. So a search
	// doesn't step over each record that a queue has lost since the checkpoint. puts count before them.
	gaps  tree.Tree[key, string]
	below *lower // nil if there are no records but puts

	count   int
	deleted int   // records in gaps
	bytes   int64 // memory of puts and gaps
}

// lower is either the changes that a checkpoint is writing, or the last checkpoint.
type lower struct {
	frozen *Table
	base   *stored.Version
	prefix string // of the table's keys in base
}

type key string

// Compare orders by bytes.
func (k key) Compare(o key) int { return strings.Compare(string(k), string(o)) }

// nodeBytes is the memory of a change beside its key and its value.
const nodeBytes = 80

func memoryOf(k string, v []byte) int64 {
	return nodeBytes + records.HeapBytes(len(k)) + records.HeapBytes(len(v))
}

// Len returns the number of records.
func (t *Table) Len() int { return t.count }

// Get returns the value of a key, and false if there is none.
func (t *Table) Get(k string) ([]byte, bool) {
	if v, ok := t.puts.Get(key(k)); ok {
		return v, true
	}
	return t.getBelow(k)
}

func (t *Table) getBelow(k string) ([]byte, bool) {
	if t.below == nil || t.count == 0 {
		return nil, false
	}
	if _, _, hidden := t.gapAt(k); hidden {
		return nil, false
	}
	if t.below.frozen != nil {
		return t.below.frozen.Get(k)
	}
	full := t.below.prefix + k
	if found, v := t.below.base.From(full); string(found) == full {
		return v, true
	}
	return nil, false
}

// Warm reports whether Get would answer without waiting for the disk.
func (t *Table) Warm(k string) bool {
	if t.below == nil {
		return true
	}
	if _, ok := t.puts.Get(key(k)); ok {
		return true
	}
	if t.below.frozen != nil {
		return t.below.frozen.Warm(k)
	}
	return t.below.base.Warm(t.below.prefix + k)
}

func (t *Table) gapAt(k string) (first, last string, ok bool) {
	end, first, ok := t.gaps.Ceiling(key(k))
	return first, string(end), ok && first <= k
}

// Put sets a record. It returns the value before, and false if there was none.
func (t *Table) Put(k string, v []byte) (old []byte, had bool) {
	if t.puts, old, had = t.puts.Swap(key(k), v); had {
		t.bytes -= memoryOf(k, old)
	} else if old, had = t.getBelow(k); !had {
		t.count++
	}
	t.bytes += memoryOf(k, v)
	return old, had
}

// Add is Put for a key that the table doesn't have. It reads nothing from the checkpoint.
func (t *Table) Add(k string, v []byte) {
	t.puts = t.puts.With(key(k), v)
	t.count++
	t.bytes += memoryOf(k, v)
}

// Delete removes a record. It returns its value, and false if there was none.
func (t *Table) Delete(k string) (old []byte, had bool) {
	if old, had = t.getBelow(k); had {
		t.hide(k)
	}
	if v, ok := t.puts.Get(key(k)); ok {
		old, had = v, true
		t.puts = t.puts.Without(key(k))
		t.bytes -= memoryOf(k, v)
	}
	if had {
		t.count--
	}
	return old, had
}

// hide adds a record below to the gaps, and joins it with those that it touches.
func (t *Table) hide(k string) {
	first, last := k, k
	if end, start, ok := t.gaps.Before(key(k)); ok {
		if before, _, _ := t.below.before(k); before == string(end) {
			first, t.gaps = start, t.gaps.Without(end)
		}
	}
	if end, start, ok := t.gaps.Ceiling(key(k)); ok {
		if next, _, _ := t.below.from(after(k), nil); next == start {
			last = string(end)
		}
	}
	t.gaps = t.gaps.With(key(last), first)
	t.deleted++
	t.bytes += memoryOf(k, nil)
}

// after returns the lowest key above k.
func after(k string) string { return k + "\x00" }

// from reads the checkpoint through a cursor, unless that is nil.
func (l *lower) from(k string, c *cursor) (string, []byte, bool) {
	switch {
	case l.frozen != nil:
		return l.frozen.from(k, c)
	case c != nil:
		return c.from(l, k)
	}
	return l.own(l.base.From(l.prefix + k))
}

func (l *lower) before(k string) (string, []byte, bool) {
	if l.frozen != nil {
		return l.frozen.Before(k)
	}
	return l.own(l.base.Before(l.prefix + k))
}

// own returns a record of the checkpoint if it is of this table.
func (l *lower) own(k, v []byte) (string, []byte, bool) {
	if len(k) == 0 || k[0] != l.prefix[0] {
		return "", nil, false
	}
	return string(k[1:]), v, true
}

// From returns the first record whose key is not below from, and false if there is none.
func (t *Table) From(from string) (k string, v []byte, ok bool) { return t.from(from, nil) }

// from may move the cursor beyond the record that it returns, but only over records in gaps. So the
// next call misses nothing, although the cursor doesn't go back.
func (t *Table) from(from string, c *cursor) (k string, v []byte, ok bool) {
	put, value, isPut := t.puts.Ceiling(key(from))
	for t.below != nil && t.count > 0 {
		if k, v, ok = t.below.from(from, c); !ok || isPut && k >= string(put) {
			break
		}
		_, last, hidden := t.gapAt(k)
		if !hidden {
			return k, v, true
		}
		from = after(last)
	}
	return string(put), value, isPut
}

// Before returns the last record whose key is below end, and false if there is none.
func (t *Table) Before(end string) (k string, v []byte, ok bool) {
	put, value, isPut := t.puts.Before(key(end))
	for t.below != nil && t.count > 0 {
		if k, v, ok = t.below.before(end); !ok || isPut && k <= string(put) {
			break
		}
		first, _, hidden := t.gapAt(k)
		if !hidden {
			return k, v, true
		}
		end = first
	}
	return string(put), value, isPut
}

// Range iterates over the records that have a prefix, from a key on. It shows the table as it was
// when Range was called.
func (t *Table) Range(prefix, from string) iter.Seq2[string, []byte] {
	was, from := *t, max(prefix, from)
	return func(yield func(string, []byte) bool) {
		if was.below == nil {
			was.puts.From(key(from))(func(k key, v []byte) bool { return strings.HasPrefix(string(k), prefix) && yield(string(k), v) })
			return
		}
		c := &cursor{prefix: prefix}
		k, v, ok := was.from(from, c)
		for ok && strings.HasPrefix(k, prefix) && yield(k, v) {
			k, v, ok = was.from(after(k), c)
		}
	}
}

// Backward iterates downwards over the records that have a prefix and whose keys are below end, which
// has that prefix too. It shows the table as it was when Backward was called.
func (t *Table) Backward(prefix, end string) iter.Seq2[string, []byte] {
	was := *t
	return func(yield func(string, []byte) bool) {
		k, v, ok := was.Before(end)
		for ok && strings.HasPrefix(k, prefix) && yield(k, v) {
			k, v, ok = was.Before(k)
		}
	}
}
