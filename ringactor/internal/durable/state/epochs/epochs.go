// Package epochs numbers the messages, activities and events of a durable partition.
//
// One counter gives out all these numbers. A restore or a repair goes back in time, and a split makes
// two partitions of one, so the same number could be given out twice. Each of them therefore begins an
// epoch with a random id, and a number is always stored together with its epoch.
package epochs

import (
	"iter"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
)

// remembered is how many epochs a partition keeps. A watcher can't resume from an event cursor of an earlier epoch.
const remembered = 64

var (
	// Table stores the epochs, ordered by the number at which each begins, so the oldest comes first.
	Table = store.DeclareResident(keyOf, store.Format[*Epoch]{
		Kind: 16, Rank: 6, Family: store.Effects, Overhead: 192,
		Tally: func(tx *store.Tx, e *Epoch, _ int64) { Last.Raise(tx, e.GetFloor()) },
	})
	// Last is the highest number that the partition has given to a message, an activity or an event.
	Last = store.NewCounter()
)

func keyOf(e *Epoch) string { return KeyOfNumber(e.GetFloor()) }

// KeyOfNumber returns the position of a record in a table that is ordered by the numbers of messages,
// activities or events.
func KeyOfNumber(n uint64) string { return make(table.Key, 0, 8).Uint(n).String() }

// NumberAtEnd returns the number of a message, an activity or an event with which a position in an index ends.
func NumberAtEnd(position string) uint64 { return table.Uint(position[len(position)-8:]) }

// Origin hashes a cluster's id and a group's name, for Epoch.Origin. The result reveals a restore, which changes the
// id, and a repair, which changes the name.
func Origin(cluster, group string) uint64 { return xxhash.Sum64String(cluster + "/" + group) }

// Begin adds an epoch, and forgets the oldest one if there are too many.
func Begin(tx *store.Tx, e *Epoch) {
	Table.Put(tx, e)
	for oldest := range All(tx) {
		if Table.Len(tx) > remembered {
			Table.Delete(tx, keyOf(oldest))
		}
		return
	}
}

// All iterates over the epochs that the partition remembers, the oldest first.
func All(tx *store.Tx) iter.Seq[*Epoch] { return Table.From(tx, "") }

// Present returns the newest epoch, in which the partition now gives out numbers, or nil if none has begun.
func Present(tx *store.Tx) (last *Epoch) {
	for e := range All(tx) {
		last = e
	}
	return last
}

// ByID returns the epoch with an id. If the partition has forgotten that epoch, only the id of the result is set.
func ByID(tx *store.Tx, id uint64) *Epoch {
	for e := range All(tx) {
		if e.GetId() == id {
			return e
		}
	}
	return &Epoch{Id: id}
}
