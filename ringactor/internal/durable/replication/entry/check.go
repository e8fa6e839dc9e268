package entry

import (
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// RecordBytes is about what a record adds to an entry beside the application's data.
const RecordBytes = 32

// Changes reports whether an entry changes records or the partition's share of the keys, and doesn't just advance the clock.
func Changes(e *Entry) bool {
	return e.Share != nil || len(e.Keys)+len(e.Answered)+len(e.Ids)+len(e.Added)+len(e.Removed)+len(e.Closed)+
		len(e.Cancelled)+len(e.Effects)+len(e.Items)+len(e.Parts)+len(e.Records)+len(e.Patches) > 0
}

// Check refuses a malformed entry, without looking at any state. Its error is a *consensus.Refusal.
func Check(e *Entry) error {
	if e.HasUnknownFields() {
		return Invalid("the entry has fields that this version doesn't know: upgrade this node")
	}
	if e.GetId() == 0 || e.GetId() == e.GetBase() {
		return Invalid("the entry has id %x on base %x", e.GetId(), e.GetBase())
	}
	for _, part := range e.GetParts() {
		if err := CheckPart(part); err != nil {
			return err
		}
	}
	for _, p := range e.GetPatches() {
		if size := p.StateBytes(); len(p.GetKey()) > protocol.MaxKey || size == 0 || size > protocol.MaxState {
			return Invalid("the patch for key %.100q gives a state of %d bytes, allowed are 1 to %d", p.GetKey(), size, protocol.MaxState)
		}
	}
	return checkRecords(e)
}

// CheckPart is like Check for one of Entry.Parts.
func CheckPart(part *Entry) error {
	if part.GetId()|part.GetBase()|part.GetTerm() != 0 || part.GetTimeMs() != 0 || part.GetClock() != nil || part.GetShare() != nil || len(part.GetParts())+len(part.GetPatches()) > 0 {
		return Invalid("a part of the entry has more than records")
	}
	return checkRecords(part)
}

func checkRecords(e *Entry) error {
	for _, k := range e.GetKeys() {
		if len(k.GetKey()) > protocol.MaxKey || len(k.GetState()) > protocol.MaxState {
			return Invalid("key %.100q has %d bytes and a state of %d, allowed are %d and %d", k.GetKey(), len(k.GetKey()), len(k.GetState()), protocol.MaxKey, protocol.MaxState)
		}
	}
	for _, a := range e.GetAnswered() {
		if a.GetNodeId() == 0 || slices.Contains(a.GetReplies(), nil) {
			return Invalid("the entry has answers for node %d", a.GetNodeId())
		}
	}
	for _, r := range e.GetAdded() {
		if r.GetId().GetNumber() == 0 || len(r.GetKey()) > protocol.MaxKey {
			return Invalid("the entry has an invalid reminder for key %.100q", r.GetKey())
		}
	}
	for i, c := range e.GetEffects() {
		if !c.Valid() {
			return Invalid("effect %d of the entry is invalid", i)
		}
	}
	for _, c := range e.GetItems() {
		if !c.Valid() || c.GetKey() == "" || len(c.GetKey()) > protocol.MaxKey {
			return Invalid("the entry has invalid items for key %.100q", c.GetKey())
		}
	}
	for _, c := range e.GetRecords() {
		if err := c.Check(); err != nil {
			return Invalid("the entry is invalid: %v", err)
		}
	}
	return nil
}

// Invalid returns the error with which a replica refuses a malformed command or query.
func Invalid(format string, args ...any) error {
	return &consensus.Refusal{Reason: "invalid", Message: fmt.Sprintf(format, args...)}
}
