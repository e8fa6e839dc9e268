// Package pauses stores the keys of a durable partition that an operator has paused.
//
// The pause of a whole kind is a record without a key in each of its partitions. It is in their logs and not in the
// metadata, so that no turn runs after the pause, even under a new leader whose metadata are out of date.
package pauses

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
)

// Max is the number of keys that can be paused one by one in a partition.
const Max = 10_000

// Reason is the reason in the error for a request to a paused key. Apps compare it, so it must not change.
const Reason = "paused"

// Table stores the pauses by key. The pause of the whole kind has the empty key, and comes first.
var Table = store.Declare(store.Spec[*Pause]{
	ID: 131, Key: func(x *Pause) string { return PositionOf(x.GetKey()) }, OwnerAt: table.Text, Split: store.FollowsOrBoth,
})

// PositionOf returns where the pause of a key is in Table.
func PositionOf(key string) string { return table.Prefix(key).String() }

// Get returns the pause of exactly this key, or the pause of the whole kind for "". It is nil if there is none.
func Get(tx *store.Tx, key string) *Pause { return Table.Get(tx, PositionOf(key)) }

// Of returns the pause that keeps a key from having turns: its own, or else the pause of its kind, or nil.
func Of(tx *store.Tx, key string) *Pause {
	if Table.Len(tx) == 0 {
		return nil
	}
	if own := Get(tx, key); own != nil {
		return own
	}
	return Get(tx, "")
}

// Holds reports whether a key is paused, alone or with its kind.
func Holds(tx *store.Tx, key string) bool { return Of(tx, key) != nil }
