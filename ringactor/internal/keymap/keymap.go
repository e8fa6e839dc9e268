// Package keymap maps the keys of a durable kind to its partitions. A [Kind] is the mapping according to
// the metadata, and a [Share] is the set of keys that a partition owns according to its own state. The
// two differ while a split is under way.
package keymap

import (
	"cmp"
	"math/bits"

	"github.com/cespare/xxhash/v2"
)

// ReasonSplit says that an internal request had no effect, because its sender and the partition disagree on which keys
// the partition owns. One of them hasn't learned of a split yet.
const ReasonSplit = "split"

// Kind describes how the keys of a durable kind are divided among partitions, according to the metadata. Every key
// belongs to exactly one partition. Kinds are comparable.
//
// Partition p owns the keys for which hash % m == p, where m is the partition's modulus. At first m is the number of
// partitions. A split turns p into the partitions p and p+m, both with the modulus 2m.
type Kind struct {
	// ID is the log index at which the kind was created, or 0 if there is no such durable kind.
	ID uint64
	// Partitions is the number of partitions that the kind was created with.
	Partitions uint32

	added string // a bitmap of the partitions that splits have created; a string keeps Kind comparable
}

// PartitionOf returns the partition of a key in a kind with so many partitions, before any split.
func PartitionOf(key string, partitions uint32) uint32 {
	return uint32(xxhash.Sum64String(key) % uint64(max(partitions, 1)))
}

// NewKind builds the mapping of a kind from its initial number of partitions and its splits. modulusOf returns the
// present modulus of a partition, or 0 if it was never split.
func NewKind(id uint64, partitions uint32, modulusOf func(index uint32) uint32) Kind {
	var added []byte
	var visit func(index, modulus uint32)
	visit = func(index, modulus uint32) {
		for last := modulusOf(index); modulus < last; modulus *= 2 {
			child := index + modulus
			for len(added) <= int(child/8) {
				added = append(added, 0)
			}
			added[child/8] |= 1 << (child % 8)
			visit(child, 2*modulus)
		}
	}
	for index := range partitions {
		visit(index, partitions)
	}
	return Kind{ID: id, Partitions: partitions, added: string(added)}
}

// Has reports whether a partition exists and owns a part of the key space.
func (k Kind) Has(index uint32) bool {
	return index < k.Partitions || int(index/8) < len(k.added) && k.added[index/8]&(1<<(index%8)) != 0
}

// All returns the numbers of the partitions, in ascending order.
func (k Kind) All() (all []uint32) {
	for index := range max(k.Partitions, uint32(8*len(k.added))) { //nolint:gosec // at most 1,024
		if k.Has(index) {
			all = append(all, index)
		}
	}
	return all
}

// Hash returns the hash that decides to which partition a key belongs.
func Hash(key string) uint64 { return xxhash.Sum64String(key) }

// Of returns the partition of a key.
func (k Kind) Of(key string) uint32 { return k.OfHash(Hash(key)) }

// OfHash returns the partition of the keys with a hash.
func (k Kind) OfHash(hash uint64) uint32 {
	modulus := uint64(max(k.Partitions, 1))
	index := uint32(hash % modulus)
	for ; modulus < uint64(8*len(k.added)); modulus *= 2 {
		next := uint32(hash % (2 * modulus))
		if !k.Has(next) {
			break
		}
		index = next
	}
	return index
}

// FirstModulus returns the modulus (see [Kind]) that a partition has when it is created, before it splits itself.
func (k Kind) FirstModulus(index uint32) uint32 {
	initial := max(k.Partitions, 1)
	return initial << bits.Len32(index/initial)
}

// Parent returns the partition from which the given partition was split off. It reports false for the
// kind's initial partitions.
func (k Kind) Parent(index uint32) (uint32, bool) {
	return index - k.FirstModulus(index)/2, index >= k.Partitions
}

// Modulus returns the modulus by which a partition selects its keys. Like Share.Modulus, it is 0 for an initial
// partition that has never split.
func (k Kind) Modulus(index uint32) uint32 {
	if k.added == "" {
		return 0
	}
	modulus := k.FirstModulus(index)
	for k.Has(index + modulus) {
		modulus *= 2
	}
	if modulus == k.Partitions {
		return 0
	}
	return modulus
}

// Divisor is like Modulus, but returns the initial number of partitions instead of 0.
func (k Kind) Divisor(index uint32) uint32 { return cmp.Or(k.Modulus(index), k.Partitions) }

// NextChild returns the number of the partition that the next split of the given partition creates.
func (k Kind) NextChild(index uint32) uint32 { return index + k.Divisor(index) }

// Owns reports whether a key belongs to the partition. The empty key stands for the partition itself. x may be nil.
func (x *Share) Owns(key string) bool {
	return x == nil || x.FilledBy == 0 && (x.Modulus == 0 || key == "" || PartitionOf(key, x.Modulus) == x.Partition)
}

// Rests reports whether a split keeps the partition from running turns: it is a child that doesn't own its keys yet, or
// a parent that has copied them all and waits for the metadata to decide the split. x may be nil.
func (x *Share) Rests() bool { return x.GetFilledBy() != 0 || x.GetSealedFor() != 0 }
