package durable

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/effects"
)

// isFill reports whether a request is an effects.Fill.
func isFill(r *request) bool {
	return r.ofRuntime && r.message.MessageName() == "rivven.effects.v1.Fill"
}

// isForFilling reports whether a child may evaluate a request before it has its keys. Any other
// comes from a router that knows more, and waits until this node does.
func isForFilling(r *request) bool { return r.job != nil || isFill(r) }

// fits reports whether the sender of a request of the runtime knows which keys the partition has.
func (b *batch) fits(r *request) bool { return r.modulus == b.base.share.GetModulus() || isFill(r) }

var wrongModulus = &partition.Failed{
	Code: partition.CodeUnavailable, Reason: effects.ReasonSplit, Message: "the partition was just split, and the request had no effect: try again",
}

// takeFill adds the records of a Fill to a child if it is the next one.
func (b *batch) takeFill(r *request, m *effects.Fill) (*effects.Filled, *partition.Failed) {
	share := b.share()
	order := cmp.Or(cmp.Compare(m.GetSource(), share.GetFilledBy()), cmp.Compare(m.GetAttempt(), share.GetAttempt()))
	if share.GetOrigin() != b.around.origin {
		order = 1
	}
	answer := &effects.Filled{GroupId: b.around.group.KindID}
	switch {
	case r.refusal != nil:
		return nil, r.refusal
	case !b.filling || order < 0 || m.GetSource() == 0:
		return nil, failedf(partition.CodeInvalid, "the attempt to fill the partition has ended")
	case order > 0 && m.GetPosition() == 1:
		next := &effects.Share{Partition: b.around.group.Partition, Origin: b.around.origin, FilledBy: m.GetSource(), Attempt: m.GetAttempt()}
		if next.Sweeps = share != nil || b.base.bytes() > 0; !next.Sweeps {
			next.Position = 1
		}
		b.setShare(next)
	case order > 0:
		return answer, nil
	case !share.GetSweeps() && m.GetPosition() == share.GetPosition()+1:
		if failed := b.addFill(m); failed != nil {
			return nil, failed
		}
	}
	answer.Position = b.share().GetPosition()
	return answer, nil
}

func (b *batch) addFill(m *effects.Fill) *partition.Failed {
	parts := make([]*Entry, len(m.GetParts()))
	for i, encoded := range m.GetParts() {
		parts[i] = &Entry{}
		if err := parts[i].UnmarshalVT(encoded); err != nil || parts[i].HasUnknownFields() {
			return failedf(partition.CodeInvalid, "the records for the partition are malformed, or of a newer version")
		}
	}
	if len(parts) == 0 || parts[len(parts)-1].GetClock() == nil {
		return failedf(partition.CodeInvalid, "the records for the partition have no clock")
	}
	clock, parts := parts[len(parts)-1], parts[:len(parts)-1]
	for _, part := range parts {
		if err := checkPart(part); err != nil {
			return failure("", err)
		}
	}
	if budget := b.allowance.budget; budget != nil {
		if err := budget.Admit(0); err != nil { // the records count with the parent
			return newFailed(partition.CodeBusy, consensus.ReasonOverBudget, err.Error())
		}
	}
	b.addParts(parts...)
	b.entry.Clock, b.entry.TimeMs = clock.GetClock(), max(b.entry.TimeMs, clock.GetTimeMs())
	share := proto.CloneOf(b.share())
	share.Position++
	if slices.ContainsFunc(parts, endsCopy) {
		share.Modulus = b.around.cluster.Directory().Kind(b.around.group.Kind).FirstModulus(share.Partition)
	}
	b.setShare(share)
	return nil
}

// endsCopy reports whether a part has the end of the parent's history, which a parent sends only
// after all of the child's records. The child notes that in its share, so that a repair can tell it
// from one that lacks keys.
func endsCopy(part *Entry) bool {
	return slices.ContainsFunc(part.GetEffects(), func(c *effects.Change) bool { return c.GetInherit() != nil })
}
