package effects

import (
	"cmp"
	"iter"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/table"
)

type number uint64

// Compare orders by number.
func (k number) Compare(o number) int { return cmp.Compare(k, o) }

type name string

// Compare orders by name.
func (k name) Compare(o name) int { return strings.Compare(string(k), string(o)) }

// The keys of tables are a stored format.

func keyOfNumber(n uint64) string { return make(table.Key, 0, 8).Uint(n).String() }

// numberAtEnd returns the number with which the key of an index ends.
func numberAtEnd(key string) uint64 { return table.Uint(key[len(key)-8:]) }

func prefixOf(text string) table.Key { return make(table.Key, 0, 64).Text(text) }

// keyOfPair keeps the items between two keys together.
func keyOfPair(it *Item, place Place) table.Key {
	return prefixOf(it.GetKey()).Byte(byte(place)).Text(it.GetOtherKind()).Text(it.GetOtherKey())
}

func keyOfItem(it *Item) string { return keyOfPair(it, it.GetPlace()).Uint(it.GetNumber()).String() }

// dueOf returns an item's key in the schedule, and false if it has none.
func dueOf(it *Item) (string, bool) {
	lane := InboxLane
	if it.GetPlace() == Activities {
		lane = it.GetMessage().GetTypeUrl()
	} else if it.GetPlace() != Inbox || it.GetWaits() {
		return "", false
	}
	return prefixOf(lane).Int(it.GetDueMs()).Uint(it.GetNumber()).String(), true
}

func keyOfEvent(key string, number uint64) string { return prefixOf(key).Uint(number).String() }

// streamKey has the epoch of a stream that is received, or the receiver of one that is sent. The
// position of a receiver from before its split stays, because it still holds for the other half.
type streamKey struct {
	epoch     uint64
	kind      string
	partition uint32
	modulus   uint32
}

func keyOfStream(x *Stream) streamKey {
	if x.GetKindId() == 0 {
		return streamKey{epoch: x.GetEpoch()}
	}
	return streamKey{kind: x.GetKind(), partition: x.GetPartition(), modulus: x.GetModulus()}
}

// Compare orders by all fields.
func (k streamKey) Compare(o streamKey) int {
	return cmp.Or(cmp.Compare(k.epoch, o.epoch), strings.Compare(k.kind, o.kind), cmp.Compare(k.partition, o.partition), cmp.Compare(k.modulus, o.modulus))
}

// mapped iterates over what f makes of each pair.
func mapped[K, V, T any](all iter.Seq2[K, V], f func(K, V) T) iter.Seq[T] {
	return func(yield func(T) bool) { all(func(k K, v V) bool { return yield(f(k, v)) }) }
}

func values[K, V any](all iter.Seq2[K, V]) iter.Seq[V] {
	return mapped(all, func(_ K, v V) V { return v })
}

func first[V any](all iter.Seq[*V]) *V {
	for v := range all {
		return v
	}
	return nil
}
