// Package keystates stores the state of each key of a durable partition, as its handler has encoded it.
package keystates

import (
	"iter"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// Table stores a record for each key whose state is not empty. Its position is the key.
var Table = store.Declare(store.Spec[*Key]{
	ID:      1,
	Key:     (*Key).GetKey,
	OwnerAt: func(key string) string { return key },
	Reads:   func(key string, _ []byte) (string, bool) { return key, true },
	Format:  &store.Format[*Key]{Kind: 1, Rank: 1, Family: store.Keys, Overhead: 80},
})

// Get returns the state of a key, which is empty if it has none.
func Get(tx *store.Tx, key string) []byte {
	encoded, _ := Table.Rows(tx).Get(key)
	return StateIn(encoded)
}

// StateIn returns the state in an encoded Key, without a copy.
func StateIn(encoded []byte) []byte {
	const stateField = 2
	return records.BytesField(encoded, stateField)
}

// From iterates over the keys that have a state, in their order, starting at first.
func From(tx *store.Tx, first string) iter.Seq2[string, []byte] {
	all := Table.Rows(tx).Range("", first)
	return func(yield func(string, []byte) bool) {
		all(func(key string, encoded []byte) bool { return yield(key, StateIn(encoded)) })
	}
}

// With is like From, but merges in further keys, which may have no state. next returns the first further key at or
// after from, or "" if there is none.
func With(tx *store.Tx, first string, next func(from string) string) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		other := next(first)
		visit := func(key string, state []byte) bool {
			if key == other {
				other = next(key + "\x00")
			}
			return yield(key, state)
		}
		for key, state := range From(tx, first) {
			for other != "" && other < key {
				if !visit(other, nil) {
					return
				}
			}
			if !visit(key, state) {
				return
			}
		}
		for other != "" {
			if !visit(other, nil) {
				return
			}
		}
	}
}

// Set replaces the state of a key, and returns the old state. An empty state removes its record.
func Set(tx *store.Tx, k *Key) (old []byte) {
	if len(k.GetState()) == 0 {
		old, _ = Table.Delete(tx, k.GetKey())
	} else {
		old, _ = Table.Put(tx, k)
	}
	return StateIn(old)
}

// Memory estimates the bytes of memory that the record of a key with this state takes. An empty state takes none.
func Memory(key string, state []byte) int64 {
	if len(state) == 0 {
		return 0
	}
	k := Key{Key: key, State: state}
	return Table.MemoryOf(k.SizeVT())
}

// manyKeys is the number of keys from which it pays to sort them and store them together.
const manyKeys = 128

// SetAll has the effect of calling [Set] for each key in turn.
func SetAll(tx *store.Tx, keys []*Key) {
	if len(keys) < manyKeys {
		for _, k := range keys {
			Set(tx, k)
		}
		return
	}
	keys, puts := slices.Clone(keys), make([]*Key, 0, len(keys))
	slices.SortStableFunc(keys, func(a, b *Key) int { return strings.Compare(a.GetKey(), b.GetKey()) })
	for i, k := range keys {
		switch {
		case i+1 < len(keys) && keys[i+1].GetKey() == k.GetKey(): // the later state counts
		case len(k.GetState()) == 0:
			Set(tx, k)
		default:
			puts = append(puts, k)
		}
	}
	Table.PutAll(tx, puts)
}
