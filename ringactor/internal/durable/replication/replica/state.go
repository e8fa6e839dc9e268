package replica

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

// State is the replicated state of one partition at one log index. Replicas that have applied the same entries have
// equal states. Each entry names the entry that it builds on, and applies only if that is Last.
//
// A copy is cheap and doesn't change with its original, so any goroutine may read a copy. The zero value is the state
// before the first entry.
type State struct {
	Last   uint64        // id of the last entry
	TimeMs int64         // Unix time of the last entry
	Clock  *entry.Clock  // the partition's clock at the last entry; nil until an entry has one
	Share  *keymap.Share // the keys that the partition owns; nil until it takes part in a split

	tables store.Tx
	// footing identifies the checkpoint and the frozen changes below the tables. It changes with every freeze, rebase
	// or restore, and isn't replicated.
	footing uint64
}

// Tx returns the state's tables. Unless the State is your own copy, call Fork on the result before you change anything.
func (s *State) Tx() *store.Tx { return &s.tables }

// SameFooting reports whether two states of one replica read from the same checkpoint, and from the same changes that
// are frozen for the next checkpoint.
func (s *State) SameFooting(other *State) bool { return s.footing == other.footing }

// Bytes estimates the memory of all records.
func (s *State) Bytes() int64 { return s.tables.Bytes() }

// ElapsedMs returns the time of the last entry on the clock by which request ids and sessions age.
func (s *State) ElapsedMs() int64 {
	if s.Clock == nil {
		return s.TimeMs
	}
	return s.Clock.GetElapsedMs()
}

// HasEffects reports whether the partition has a hold, or has ever had a message, an activity or an event. Most
// partitions never do, and their leaders skip all related work.
func (s *State) HasEffects() bool {
	return epochs.Last.Get(&s.tables) != 0 || s.tables.Sum(store.Effects).Bytes != 0
}

// counters returns the counters and the digest that a snapshot stores for messages, activities, events and holds, or
// nil if the partition never had any.
func (s *State) counters() *entry.Counters {
	if !s.HasEffects() {
		return nil
	}
	c := entry.CountersOf(&s.tables)
	c.Digest = s.tables.Sum(store.Effects).Digest
	return c
}

// Digest returns a hash of the state, which is equal on replicas that have applied the same entries. An empty table
// adds nothing, so a new type of record doesn't change the digest of a partition that doesn't use it.
func (s *State) Digest() uint64 {
	const multiplier = 0x9e3779b97f4a7c15 // any large odd number
	tx := &s.tables
	digest := s.Last*multiplier + tx.Sum(store.Keys).Digest + tx.Sum(store.Items).Digest + tx.Sum(store.Plain).Digest
	if c := s.counters(); c != nil {
		digest += records.Hash(kindCounters, c)
	}
	if s.Clock != nil {
		digest += records.Hash(kindClock, s.Clock)
	}
	if s.Share != nil {
		digest += records.Hash(kindShare, s.Share)
	}
	return digest
}
