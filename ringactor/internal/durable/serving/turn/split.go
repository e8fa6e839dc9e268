package turn

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/entry"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/replication/split"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/epochs"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/messages"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// splitter writes the entries of a split. They change which keys the partition owns (its share), fill a child with
// the records of its parent, and sweep away the records of keys that have moved.
type splitter struct{ *builder }

// isFill reports whether a request carries records that a split copies from the parent partition to the child.
func isFill(r *Request) bool {
	return r.OfRuntime && r.Message.MessageName() == "rivven.effects.v1.Fill"
}

// IsForFilling reports whether a partition may evaluate a request while a split is still copying its keys to it. Any
// other request comes from a router that already knows that the split is complete, and waits until this node knows it
// too. A former leader's handover of attempts must not wait: it may be meant for the child of a cancelled split, and
// would hold up the copy for ever.
func IsForFilling(r *Request) bool {
	return r.Job != nil || isFill(r) || r.OfRuntime && r.Message.MessageName() == "rivven.effects.v1.Handover"
}

// Takes reports whether the batch may evaluate a request. Most requests have to wait while a split fills this partition.
func (sp *splitter) Takes(r *Request) bool { return !sp.filling || IsForFilling(r) }

// fits reports whether a request to the whole partition was sent with an up-to-date view of its splits, and so of the
// keys it owns.
func (sp *splitter) fits(r *Request) bool {
	return r.Modulus == sp.base.Share.GetModulus() || isFill(r)
}

// takeFill stores a chunk of the records that a split copies to this partition, if it is the next in sequence. The
// answer tells the parent how far the copy has got.
func (sp *splitter) takeFill(r *Request, m *split.Fill) (*split.Filled, *partition.Failed) {
	share := sp.share()
	order := cmp.Or(cmp.Compare(m.GetSource(), share.GetFilledBy()), cmp.Compare(m.GetAttempt(), share.GetAttempt()))
	if share.GetOrigin() != sp.p.Origin {
		order = 1
	}
	answer := &split.Filled{GroupId: sp.p.Group.KindID}
	switch {
	case r.Refusal != nil:
		return nil, r.Refusal
	case !sp.filling || order < 0 || m.GetSource() == 0:
		return nil, protocol.Failedf(partition.CodeInvalid, "the attempt to fill the partition has ended")
	case order > 0 && m.GetPosition() == 1:
		next := &keymap.Share{Partition: sp.p.Group.Partition, Origin: sp.p.Origin, FilledBy: m.GetSource(), Attempt: m.GetAttempt()}
		next.Sweeps = share != nil || sp.base.Bytes() > 0
		if !next.Sweeps {
			next.Position = 1
		}
		sp.setShare(next)
	case order > 0:
		return answer, nil
	case !share.GetSweeps() && m.GetPosition() == share.GetPosition()+1:
		if failed := sp.addFill(m); failed != nil {
			return nil, failed
		}
	}
	answer.Position = sp.share().GetPosition()
	return answer, nil
}

func (sp *splitter) addFill(m *split.Fill) *partition.Failed {
	parts := make([]*entry.Entry, len(m.GetParts()))
	for i, encoded := range m.GetParts() {
		parts[i] = &entry.Entry{}
		if err := parts[i].UnmarshalVT(encoded); err != nil || parts[i].HasUnknownFields() {
			return protocol.Failedf(partition.CodeInvalid, "the records for the partition are malformed, or of a newer version")
		}
	}
	if len(parts) == 0 || parts[len(parts)-1].GetClock() == nil {
		return protocol.Failedf(partition.CodeInvalid, "the records for the partition have no clock")
	}
	clock, parts := parts[len(parts)-1], parts[:len(parts)-1]
	for _, part := range parts {
		if err := entry.CheckPart(part); err != nil {
			return protocol.FailedFrom("", err)
		}
	}
	if budget := sp.allowance.budget; budget != nil {
		if err := budget.Admit(0); err != nil { // no growth: the records are already counted for the parent partition
			return protocol.NewFailed(partition.CodeBusy, consensus.ReasonOverBudget, err.Error())
		}
	}
	sp.addParts(parts...)
	sp.Entry.Clock, sp.Entry.TimeMs = clock.GetClock(), max(sp.Entry.TimeMs, clock.GetTimeMs())
	share := proto.CloneOf(sp.share())
	share.Position++
	// The child of the split notes that it has all its records, so that a repair can tell it from a child that still lacks keys.
	if slices.ContainsFunc(parts, split.EndsCopy) {
		share.Modulus = sp.p.Directory().Kind(sp.p.Group.Kind).FirstModulus(share.Partition)
	}
	sp.setShare(share)
	return nil
}

func (sp *splitter) setShare(share *keymap.Share) {
	sp.edited(0)
	sp.Entry.Share = share
}

// share returns which keys the partition owns, and how far a split has got, after the batch's changes so far.
func (sp *splitter) share() *keymap.Share { return cmp.Or(sp.Entry.Share, sp.base.Share) }

func (sp *splitter) addParts(parts ...*entry.Entry) {
	for _, part := range parts {
		sp.edited(part.SizeVT())
		sp.Entry.Parts = append(sp.Entry.Parts, part)
	}
}

// Reshare sets the partition's share, which says which keys it owns. The batch must evaluate nothing else. It reports
// whether the set of keys has changed.
func (sp *splitter) Reshare(next *keymap.Share) (moved bool) {
	old := sp.base.Share
	sp.setShare(next)
	moved = next.GetModulus() != old.GetModulus() || old.GetFilledBy() != 0 || old != nil && old.GetPartition() != next.GetPartition()
	if moved && epochs.Present(sp.tx) != nil {
		sp.beginEpoch() // or both halves of the split would give out the same message numbers in one epoch
	}
	// A repair may have rebuilt this partition from the state of one that it was split from. The dead letters without a
	// key, which report lost messages, belong to that ancestor, so they are removed here.
	g := sp.p.Group
	if _, isChild := sp.p.Directory().Kind(g.Kind).Parent(g.Partition); isChild && old.GetPartition() != g.Partition {
		for it := range messages.KeptFor(sp.tx, "") {
			sp.Change(entry.Remove(it.GetNumber()))
		}
	}
	return moved
}

// Sweep removes some more records of the keys that a split has moved away, and returns the position at which to continue.
func (sp *splitter) Sweep(from split.Sweep) split.Sweep {
	switch {
	case !sp.share().GetSweeps():
		return split.Sweep{}
	case len(sp.Entry.Parts) > 0: // the sweep reads the state before the batch, which lacks these changes
		return from
	}
	parts, done := from.Step(sp.base.Tx(), sp.share(), sp.p.Low)
	sp.addParts(parts...)
	if done != nil {
		sp.setShare(done)
	}
	return from
}
