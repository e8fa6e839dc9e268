package store

import (
	"iter"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/tree"
)

// Resident is a table whose records stay decoded in memory, and are stored in the head (header) of each checkpoint. It
// suits a few records that almost every log entry reads or replaces. All resident tables date from the first releases.
// A split doesn't copy them generically: each needs code of its own for that.
type Resident[R Record] struct {
	*Declaration
	key   func(R) string
	tally func(*Tx, R, int64)
}

type position string

// Compare orders by bytes.
func (p position) Compare(o position) int { return strings.Compare(string(p), string(o)) }

// DeclareResident is like [Declare]. key returns the position of a record.
func DeclareResident[T any, R pointer[T]](key func(R) string, format Format[R]) *Resident[R] {
	if schema.resident == maxResident {
		panic("store: there are too many resident tables: raise maxResident")
	}
	d := declare(0, &format)
	d.resident, d.slot, d.split = true, schema.resident, Both
	schema.resident++
	t := &Resident[R]{Declaration: d, key: key, tally: format.Tally}
	d.load = loader(func() R { return new(T) }, format.Takes, t.Put)
	return t
}

// Get returns the record at a position, nil if there is none. Callers must not change it.
func (t *Resident[R]) Get(tx *Tx, at string) R {
	found, _ := tree.Of(tx.resident[t.slot]).Get(position(at))
	r, _ := found.(R)
	return r
}

// From iterates over the records from a position on, as they were when From was called.
func (t *Resident[R]) From(tx *Tx, at string) iter.Seq[R] {
	all := tree.Of(tx.resident[t.slot]).From(position(at))
	return func(yield func(R) bool) {
		all(func(_ position, r Record) bool { return yield(r.(R)) })
	}
}

// Put adds a record, or replaces the one at its position. It must not be changed afterwards.
func (t *Resident[R]) Put(tx *Tx, r R) {
	with, old, had := tree.Of(tx.resident[t.slot]).Swap(position(t.key(r)), r)
	tx.resident[t.slot] = with.Root()
	if had {
		t.count(tx, old, -1)
	}
	t.count(tx, r, 1)
}

// PutAll has the same effect as a Put for each record. Consecutive records that are sorted, and have no stored record
// between them, are inserted together, which copies a few paths of the tree instead of one for each record.
func (t *Resident[R]) PutAll(tx *Tx, all []R) {
	const shortestRun = 4
	at, values := make([]position, len(all)), make([]Record, len(all))
	for i, r := range all {
		at[i], values[i] = position(t.key(r)), r
	}
	var end int
	for first := 0; first < len(all); first = end {
		next, _, bounded := tree.Of(tx.resident[t.slot]).Ceiling(at[first])
		end = first + 1
		for end < len(all) && at[end-1] < at[end] && (!bounded || at[end] < next) {
			end++
		}
		if end-first < shortestRun {
			for _, r := range all[first:end] {
				t.Put(tx, r)
			}
			continue
		}
		tx.resident[t.slot] = tree.Of(tx.resident[t.slot]).Replace(at[first], at[first], at[first:end], values[first:end]).Root()
		for _, r := range values[first:end] {
			t.count(tx, r, 1)
		}
	}
}

// Delete removes the record at a position, if there is one.
func (t *Resident[R]) Delete(tx *Tx, at string) {
	if old, had := tree.Of(tx.resident[t.slot]).Get(position(at)); had {
		tx.resident[t.slot] = tree.Of(tx.resident[t.slot]).Without(position(at)).Root()
		t.count(tx, old, -1)
	}
}

// DeleteRange removes the records from first to last, inclusive.
func (t *Resident[R]) DeleteRange(tx *Tx, first, last string) {
	rows := tree.Of(tx.resident[t.slot])
	for at, r := range rows.From(position(first)) {
		if at > position(last) {
			tx.resident[t.slot] = rows.Replace(position(first), at, nil, nil).Root()
			return
		}
		t.count(tx, r, -1)
	}
	tx.resident[t.slot] = rows.Below(position(first)).Root()
}

// Clear removes all records.
func (t *Resident[R]) Clear(tx *Tx) {
	for _, r := range tree.Of(tx.resident[t.slot]).All() {
		t.count(tx, r, -1)
	}
	tx.resident[t.slot] = tree.Root[position, Record]{}
}

func (t *Resident[R]) count(tx *Tx, r Record, sign int64) {
	tx.count(t.Declaration, sign, "", records.Hash(t.kind, r), r.SizeVT())
	if t.tally != nil {
		t.tally(tx, r.(R), sign)
	}
}

//go:noinline // or each package that declares a table would compile the methods of the tree
func (tx *Tx) residentLen(slot int) int { return tree.Of(tx.resident[slot]).Len() }
