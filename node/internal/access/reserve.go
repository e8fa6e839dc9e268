package access

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// HeldBack lists, for each node whose disk runs short, the users whose records it no longer wants. Package users decides that.
type HeldBack map[uint64][]string

// SetHeldBack takes ownership of its argument.
func (t *Tokens) SetHeldBack(h HeldBack) { t.heldBack.Store(&h) }

// HeldBack is empty unless a disk runs short. The caller must not change it. t may be nil.
func (t *Tokens) HeldBack() HeldBack {
	if t == nil {
		return nil
	}
	if h := t.heldBack.Load(); h != nil {
		return *h
	}
	return nil
}

// ErrHeldBack names no node and no other user, so any client may see it.
var ErrHeldBack error = &partition.Error{
	Code:   partition.CodeBusy,
	Reason: consensus.ReasonOverBudget,
	Message: "nothing was stored, because the disks are nearly full, and the rest is reserved for users who have lately " +
		"written less: set or lower a retention, trim a log, or add disk space",
}

// CheckDisks returns [ErrHeldBack] if too few of a partition's in-sync replicas want a user's records. One short disk
// stops nobody while the minimum remains, just as one full disk doesn't. t may be nil.
func (t *Tokens) CheckDisks(user string, inSync []uint64, minimum int) error {
	heldBack := t.HeldBack()
	short := 0
	for _, node := range inSync {
		if slices.Contains(heldBack[node], user) {
			short++
		}
	}
	if short > 0 && len(inSync)-short < max(minimum, 1) {
		return ErrHeldBack
	}
	return nil
}

// CountStored notes bytes that this node appends to a log for a user. A cluster without users counts none. t may be nil.
func (t *Tokens) CountStored(user string, bytes int) {
	if t == nil || user == "" {
		return
	}
	m := &t.meter
	m.mu.Lock()
	defer m.mu.Unlock()
	if usage := m.beginUsage(); usage != nil {
		usage.Stored[user] += uint64(bytes)
	}
}
