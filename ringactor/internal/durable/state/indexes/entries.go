package indexes

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// A mark stands in for a key's entries in an index. Stale means that they have yet to be computed, and Failed that the
// index's function has failed on the key's state.
const (
	Stale  = Mark_MARK_STALE
	Failed = Mark_MARK_FAILED
)

// A position within an index is an encoded tuple, endOfTuple and the key. In byValue it follows the id
// of the index. A position in marks is that id, the mark and the key.
var (
	// Table stores each key's entries and marks for all indexes, in one record. Its position is the key.
	Table = store.Declare(store.Spec[*Indexed]{
		ID: 140, Key: (*Indexed).GetKey, OwnerAt: func(key string) string { return key }, Lists: []*store.List[*Indexed]{byValue, marks},
		Reads: func(key string, _ []byte) (string, bool) { return key, true },
	})
	byValue = &store.List[*Indexed]{ID: 141, Keys: func(x *Indexed) (all []string) {
		for _, in := range x.GetIndexes() {
			for _, tuple := range in.GetTuples() {
				all = append(all, prefixOf(in.GetIndex())+string(tuple)+endOfTuple+x.GetKey())
			}
		}
		return all
	}}
	marks = &store.List[*Indexed]{ID: 142, Keys: func(x *Indexed) (all []string) {
		for _, in := range x.GetIndexes() {
			if in.GetMark() != Mark_MARK_NONE {
				all = append(all, prefixOfMarks(in.GetIndex(), in.GetMark())+x.GetKey())
			}
		}
		return all
	}}
)

func prefixOf(id uint32) string { return string(binary.BigEndian.AppendUint32(make([]byte, 0, 4), id)) }

func prefixOfMarks(id uint32, mark Mark) string { return prefixOf(id) + string(rune(mark)) }

// Set replaces a key's entries and marks in all indexes. It writes nothing if they are unchanged.
func Set(tx *store.Tx, key string, all []*Entries) {
	x := &Indexed{Key: key, Indexes: slices.DeleteFunc(all, (*Entries).isEmpty)}
	if len(x.Indexes) == 0 {
		Table.Delete(tx, key)
	} else if old, _ := Table.Rows(tx).Get(key); len(old) != x.SizeVT() || !bytes.Equal(old, records.Encode(x)) {
		Table.Put(tx, x)
	}
}

func (x *Entries) isEmpty() bool { return len(x.GetTuples()) == 0 && x.GetMark() == Mark_MARK_NONE }

// In returns the key's entries in one index, or nil. x may be nil.
func (x *Indexed) In(id uint32) *Entries {
	for _, in := range x.GetIndexes() {
		if in.GetIndex() == id {
			return in
		}
	}
	return nil
}

// Positions iterates over an index's entries within a span, as positions: an encoded tuple and the actor's key.
func Positions(tx *store.Tx, id uint32, within Span, descending bool) iter.Seq[string] {
	prefix := prefixOf(id)
	all := byValue.Rows(tx).Range(prefix, prefix+within.From)
	if descending {
		all = byValue.Rows(tx).Backward(prefix, prefix+within.To)
	}
	return func(yield func(string) bool) {
		all(func(at string, _ []byte) bool { return within.Contains(at[len(prefix):]) && yield(at[len(prefix):]) })
	}
}

// Marked iterates in order over the keys that have the given mark ([Stale] or [Failed]) in an index, starting after the
// key after.
func Marked(tx *store.Tx, id uint32, mark Mark, after string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if rows := marks.Rows(tx); rows.Len() > 0 {
			prefix := prefixOfMarks(id, mark)
			rows.Range(prefix, prefix+after+"\x00")(func(at string, _ []byte) bool { return yield(at[len(prefix):]) })
		}
	}
}

// FirstMarked returns the first key that the partition owns and that has the given mark ([Stale] or [Failed]) in the
// index, or "" if there is none. x may be nil.
func (x *Index) FirstMarked(tx *store.Tx, share *keymap.Share, mark Mark) string {
	for key := range Marked(tx, x.GetId(), mark, "") {
		if share.Owns(key) {
			return key
		}
	}
	return ""
}

// AnyKey returns any key that has entries or a mark in an index, or "" if the index is empty.
func AnyKey(tx *store.Tx, id uint32) string {
	for position := range Positions(tx, id, Whole, false) {
		return KeyAt(position)
	}
	for _, mark := range [...]Mark{Stale, Failed} {
		for key := range Marked(tx, id, mark, "") {
			return key
		}
	}
	return ""
}

// Count returns how many entries and how many marks all indexes contain together.
func Count(tx *store.Tx) (entries, marked int) { return byValue.Rows(tx).Len(), marks.Rows(tx).Len() }

// Compare describes how a key's stored entries in an index differ from want, the entries computed from its state. It
// returns "" if they agree. A key that is marked Stale counts as agreeing, because the index answers no query until
// that key is updated.
func Compare(tx *store.Tx, key string, id uint32, want *Entries) string {
	got := Table.Get(tx, key).In(id)
	switch {
	case want.GetMark() == Failed:
		return want.GetError()
	case got.GetMark() == Failed:
		return got.GetError()
	case got.GetMark() == Stale:
		return ""
	case !slices.EqualFunc(got.GetTuples(), want.GetTuples(), bytes.Equal):
		return "the index has " + got.describe() + ", but the state gives " + want.describe()
	}
	for _, at := range byValue.Keys(&Indexed{Key: key, Indexes: []*Entries{got}}) {
		if _, ok := byValue.Rows(tx).Get(at); !ok {
			return "a query would miss one of " + got.describe()
		}
	}
	return ""
}

func (x *Entries) describe() string {
	var all []string
	for _, tuple := range x.GetTuples() {
		all = append(all, "("+strings.Join(TextsAt(string(tuple)), ", ")+")")
	}
	return cmp.Or(strings.Join(all, " "), "nothing")
}
