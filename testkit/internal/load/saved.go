package load

import (
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
)

// SavedPartition is a partition in a backup, with what the backup's metadata say of it.
type SavedPartition struct {
	durable.State
	Kind      *metadata.Kind
	Partition *metadata.KindPartition
}

// has reports whether a restore takes a key from this partition. In a split both halves have its
// records. The metadata decide, unless the parent has given them up since these were read.
func (s SavedPartition) has(key string) bool {
	index := s.Partition.GetPartition()
	modulus := max(s.Kind.Modulus(s.Partition), s.Share().GetModulus())
	return router.PartitionOf(key, modulus) == index
}

// SavedPartitions are those of one kind.
type SavedPartitions []SavedPartition

// of returns the state that has a key.
func (all SavedPartitions) of(key string) (state durable.State) {
	for _, s := range all {
		if s.has(key) && !s.Partition.GetFilling() {
			return s.State
		}
		if s.has(key) {
			state = s.State
		}
	}
	return state
}
