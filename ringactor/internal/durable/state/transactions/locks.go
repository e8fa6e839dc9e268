package transactions

import (
	"iter"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/unique"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/storage/records"
)

const (
	// MaxLocks is the number of keys that may be locked in one partition.
	MaxLocks = 10_000
	// MaxOutcomes is the number of commit and abort decisions that a partition remembers.
	MaxOutcomes = 50_000
)

var (
	// Locks stores the lock of each key that waits for a transaction's decision.
	Locks = store.Declare(store.Spec[*Lock]{ID: 150, Key: (*Lock).GetKey, OwnerAt: func(key string) string { return key }})

	// Outcomes stores the latest commit and abort decisions that the partition has sent to other partitions, the oldest
	// first. They are needed only when a repair has made a key lose a decision.
	Outcomes = store.Declare(store.Spec[*Outcome]{ID: 151, Key: func(x *Outcome) string { return string(x.GetId()) }, Split: store.Both})
)

// IsLocked reports whether a key is locked, waiting for a transaction's decision.
func IsLocked(tx *store.Tx, key string) bool {
	if Locks.Len(tx) == 0 {
		return false
	}
	_, locked := Locks.Rows(tx).Get(key)
	return locked
}

// LockOf returns the lock of a key, or nil.
func LockOf(tx *store.Tx, key string) *Lock {
	if Locks.Len(tx) == 0 {
		return nil
	}
	return Locks.Get(tx, key)
}

// LocksAfter iterates over the locks in the order of their keys, starting after the given key.
func LocksAfter(tx *store.Tx, key string) iter.Seq[*Lock] { return Locks.Range(tx, "", key+"\x00") }

// DecodeIntent returns what the key's turn changes if the transaction commits.
func (x *Lock) DecodeIntent() *Intent { return records.Decode(x.GetIntent(), &Intent{}) }

// OutcomeOf returns the decision of a transaction, nil if the partition doesn't remember one.
func OutcomeOf(tx *store.Tx, id []byte) *Outcome { return Outcomes.Get(tx, string(id)) }

// Remember stores whether a transaction has committed, and deletes the oldest such decision if there are more than limit.
func Remember(tx *store.Tx, x *Outcome, limit int) {
	Outcomes.Put(tx, x)
	if Outcomes.Len(tx) > limit {
		oldest, _, _ := Outcomes.Rows(tx).From("")
		Outcomes.Delete(tx, oldest)
	}
}

// RememberFirst handles a commit that has travelled back to the transaction's first key. No other key asks the first
// for the decision, so it is stored only if [Outcomes] is empty, to show [MayPredate] that the partition has had a
// transaction. A turn that merely changes unique values doesn't count.
func RememberFirst(tx *store.Tx, h *Hop) {
	if Outcomes.Len(tx) == 0 && h.GetPhase() == Commit && len(h.GetSteps()) > 1 && h.Steps[1].GetKind() != unique.Kind {
		Outcomes.Put(tx, &Outcome{Id: h.GetId(), Committed: true})
	}
}

// MayPredate reports whether the partition may have taken part in a transaction that began before a Unix time.
func MayPredate(tx *store.Tx, timeMs int64) bool {
	oldest, _, found := Outcomes.Rows(tx).From("")
	return found && (oldest < string(NewID(timeMs, 0)) || Outcomes.Len(tx) >= MaxOutcomes)
}
