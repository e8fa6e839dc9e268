// Package backupholds stores the holds of a durable partition. A backup puts a hold on each partition, so that no message
// moves between them while they are copied one after the other.
package backupholds

import (
	"iter"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
)

const (
	// Lifetime is how long a hold lasts if its backup doesn't renew it. The leader then removes it.
	Lifetime = 15 * time.Second
	// Max is the maximum number of holds on a partition. All replicas must use the same value.
	Max = 64
)

// Table stores the active holds by id.
var Table = store.DeclareResident(func(h *Active) string { return epochs.KeyOfNumber(h.GetId()) },
	store.Format[*Active]{Kind: 20, Rank: 11, Family: store.Effects, Overhead: 192})

// Any reports whether a backup is holding back the partition's messages.
func Any(tx *store.Tx) bool { return Table.Len(tx) > 0 }

// All iterates over the holds that backups have put on the partition.
func All(tx *store.Tx) iter.Seq[*Active] { return Table.From(tx, "") }

// Get returns the hold with the given id, nil if there is none.
func Get(tx *store.Tx, id uint64) *Active { return Table.Get(tx, epochs.KeyOfNumber(id)) }

// End removes a hold, if it is there.
func End(tx *store.Tx, id uint64) { Table.Delete(tx, epochs.KeyOfNumber(id)) }

// Apply begins, renews or ends a hold. It reports false, and changes nothing, if the hold has already ended or would
// exceed [Max].
func Apply(tx *store.Tx, m *Hold) bool {
	switch old := Get(tx, m.GetId()); {
	case old == nil && (m.GetStep() != Hold_STEP_BEGIN || Table.Len(tx) >= Max):
		return false
	case m.GetStep() == Hold_STEP_END:
		End(tx, m.GetId())
	default:
		Table.Put(tx, &Active{Id: m.GetId(), Origin: epochs.Origin(m.GetClusterId(), m.GetGroup()), Renewals: old.GetRenewals() + 1})
	}
	return true
}

// Same reports whether two states have the same holds, renewed equally often.
func Same(a, b *store.Tx) bool {
	for h := range All(a) {
		if other := Get(b, h.GetId()); other == nil || other.GetRenewals() != h.GetRenewals() {
			return false
		}
	}
	return Table.Len(a) == Table.Len(b)
}
