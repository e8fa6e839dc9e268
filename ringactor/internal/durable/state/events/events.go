// Package events stores the events that the keys of a durable partition have published, and builds the pages in which
// watchers read them.
package events

import (
	"iter"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

var (
	// Table stores the published events, ordered by number.
	Table = store.Declare(store.Spec[*Event]{
		ID:      36,
		Key:     func(e *Event) string { return epochs.KeyOfNumber(e.GetNumber()) },
		Indexes: []*store.Index[*Event]{byKey},
		Owner:   (*Event).GetKey,
		Format:  &store.Format[*Event]{Kind: 19, Rank: 10, Family: store.Effects, Overhead: overhead, Tally: tally},
	})
	byKey = &store.Index[*Event]{ID: 37, Key: func(e *Event) (string, bool) { return keyOf(e.GetKey(), e.GetNumber()), true }}

	// Last is the number of the last event that was published.
	Last = store.NewCounter()
	// Dropped is the number of the last event that was removed for its age or for room. A cursor before it would miss
	// events, though perhaps only the events of other keys.
	Dropped = store.NewCounter()
	// Bytes estimates the memory of all events.
	Bytes = store.NewCounter()
)

const overhead = 192

func keyOf(key string, number uint64) string { return table.Prefix(key).Uint(number).String() }

func tally(tx *store.Tx, e *Event, sign int64) {
	Bytes.Add(tx, sign*e.Memory())
	if sign > 0 {
		Last.Raise(tx, e.GetNumber())
		epochs.Last.Raise(tx, e.GetNumber())
	}
}

// Memory estimates the bytes that the event takes in a state.
func (x *Event) Memory() int64 { return overhead + records.HeapBytes(x.SizeVT()) }

// Publish stores an event. It ignores an event whose number isn't above [Last], which a correct leader never proposes.
func Publish(tx *store.Tx, e *Event) {
	if e.GetNumber() > Last.Get(tx) {
		Table.Put(tx, e)
	}
}

// Remove deletes an event without counting it as dropped, so watchers' cursors stay valid. That suits an event whose
// key a split has moved to another partition.
func Remove(tx *store.Tx, number uint64) { Table.Delete(tx, epochs.KeyOfNumber(number)) }

// After iterates over the events of a key with numbers above after. An empty key means all keys.
func After(tx *store.Tx, key string, after uint64) iter.Seq[*Event] {
	if key == "" {
		return Table.Range(tx, "", epochs.KeyOfNumber(after+1))
	}
	rows, index := Table.Rows(tx), byKey.Rows(tx).Range(table.Prefix(key).String(), keyOf(key, after+1))
	return func(yield func(*Event) bool) {
		index(func(at string, _ []byte) bool {
			encoded, _ := rows.Get(epochs.KeyOfNumber(epochs.NumberAtEnd(at)))
			return yield(Table.Decode(encoded))
		})
	}
}
