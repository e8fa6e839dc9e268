package metadata

import (
	"math"
	"slices"
)

// These rules say when a move may drop a copy. They apply to the topics with ConfirmsDrops.
//
// The in-sync set only says who had the data when the leader last looked. A member may have died since, or lost its
// disk, and an idle partition would never notice. So the controller first calls the roll, and each replica that stays
// checks its disk and answers. A roll call is void as soon as other copies would leave or stay, or one that stays has
// closed its data.

// MaxGaps is the number of gaps that are recorded for a copy. The last of that many stands for all further ones too.
// Apps don't need it.
const MaxGaps = 16

// TargetIsInSync is [Partition.TargetIsInSync] by the topic's own rules. With ConfirmsDrops every in-sync copy counts
// as redundancy, including those that a move has added. Apps don't need it.
func (x *Topic) TargetIsInSync(p *Partition) bool {
	return p.TargetIsInSync(x.MinIsr) && (!x.ConfirmsDrops || len(inBoth(p.Isr, p.Move.Target)) >= min(len(p.Isr), len(p.Move.Target)))
}

// Surplus returns the replicas that a partition's move can do without now. Once its target is in sync, those are all
// others. Until then, they are the ones that an earlier move has added in vain. Apps don't need it.
func (x *Topic) Surplus(p *Partition) []uint64 {
	switch {
	case p.Move == nil || p.Leader == 0 || len(p.Isr) < int(x.MinIsr):
		return nil
	case x.TargetIsInSync(p):
		return without(p.Replicas, p.Move.Target...)
	}
	return without(p.Replicas, slices.Concat(p.Move.Origin, p.Move.Target, p.Isr)...)
}

// DueRollCall returns the roll call that must be answered before the surplus replicas of a partition are dropped. Its
// Number is 0 if it has yet to begin. The result is nil if nothing can be dropped now. Apps don't need it.
func (x *Topic) DueRollCall(p *Partition) *RollCall {
	leaving := x.Surplus(p)
	if !x.ConfirmsDrops || len(leaving) == 0 || slices.Contains(leaving, p.Leader) {
		return nil
	}
	staying := without(p.Isr, leaving...)
	isInDoubt := func(node uint64) bool { return p.CopyOn(node).GetClosed() || slices.Contains(p.Unconfirmed, node) }
	if slices.ContainsFunc(staying, isInDoubt) || p.CouldFillGaps(leaving) {
		return nil
	}
	slices.Sort(staying)
	if call := p.Move.RollCall; slices.Equal(call.GetLeaving(), leaving) && slices.Equal(call.GetStaying(), staying) {
		return call
	}
	return &RollCall{Leaving: leaving, Staying: staying}
}

// Unanswered returns the replicas for which the roll call waits.
func (x *RollCall) Unanswered() []uint64 { return without(x.GetStaying(), x.GetAnswered()...) }

// CouldFillGaps reports whether one of the leaving copies may have events that the rest of the in-sync set has lost. A
// copy that is in sync counts if any of the rest lacks them. Another may never come back, so it counts only if they all do.
// Apps don't need it.
func (x *Partition) CouldFillGaps(leaving []uint64) bool {
	var lostByAny []*Gap
	lostByAll := []*Gap{{To: math.MaxUint64}}
	for _, node := range without(x.Isr, leaving...) {
		gaps := x.CopyOn(node).GetGaps()
		lostByAny, lostByAll = append(lostByAny, gaps...), overlaps(lostByAll, gaps)
	}
	return slices.ContainsFunc(leaving, func(node uint64) bool {
		c, lost := x.CopyOn(node), lostByAll
		if slices.Contains(x.Isr, node) {
			lost = lostByAny
		}
		return c != nil && slices.ContainsFunc(lost, c.mayHavePartOf)
	})
}

func (x *Copy) mayHavePartOf(lost *Gap) bool {
	exact := x.Gaps[:min(len(x.Gaps), MaxGaps-1)]
	return !slices.ContainsFunc(exact, func(own *Gap) bool { return own.From <= lost.From && lost.To <= own.To })
}

func overlaps(some, others []*Gap) (both []*Gap) {
	for _, a := range some {
		for _, b := range others {
			if from, to := max(a.From, b.From), min(a.To, b.To); from < to {
				both = append(both, &Gap{From: from, To: to})
			}
		}
	}
	return both
}

// callRoll numbers the roll call with the partition epoch, so that no earlier answer can count for it.
func (e edit) callRoll(nowMs int64) error {
	call := e.t.DueRollCall(e.p)
	if call == nil {
		return e.refuse(ReasonNotInSync, "none of its copies can be dropped now")
	}
	call.Number, call.CalledMs, call.Answered = e.p.PartitionEpoch, nowMs, nil
	e.p.Move.RollCall = call
	return nil
}

// forgetVoidRollCall runs after every change, so a roll call can't become valid again.
func (e edit) forgetVoidRollCall() {
	if call := e.p.Move.GetRollCall(); call != nil && e.t.DueRollCall(e.p) != call {
		e.p.Move.RollCall = nil
	}
}

// dropSurplus drops the leaving copies of a roll call, if all that stay have answered and still run.
func (e edit) dropSurplus() error {
	call := e.t.DueRollCall(e.p)
	isGone := func(node uint64) bool { return !e.s.IsOpen(e.p.CopyOn(node)) }
	if call == nil || len(call.Unanswered()) > 0 || slices.ContainsFunc(call.Staying, isGone) {
		return e.refuse(ReasonNotInSync, "no copy can be dropped until those that stay have confirmed their data")
	}
	e.drop(call.Leaving)
	return nil
}

// reportCondition counts only for the actor whose opening of the data was recorded last.
func (e edit) reportCondition(from *Node, r *ReplicaReport) error {
	c := e.p.CopyOn(from.NodeId)
	if c == nil || c.Generation != from.Generation || c.Sequence != r.Sequence {
		return e.refuse(ReasonStaleGeneration, "the report is not from the present actor of node %d", from.NodeId)
	}
	c.Gaps, c.Full, c.OwnProtocol = nil, r.Full, r.OwnProtocol
	for i, g := range r.Gaps {
		if i == MaxGaps || g.GetFrom() >= g.GetTo() || i > 0 && g.From <= r.Gaps[i-1].To {
			return e.refuse(ReasonInvalid, "want at most %d gaps, in order and apart from each other", MaxGaps)
		}
		c.Gaps = append(c.Gaps, &Gap{From: g.From, To: g.To})
	}
	if call := e.p.Move.GetRollCall(); slices.Contains(call.GetStaying(), c.NodeId) {
		// A report that was overtaken takes the answer back, because it has replaced the gaps that came with it.
		if call.Answered = without(call.Answered, c.NodeId); r.RollCall == call.Number {
			call.Answered = append(call.Answered, c.NodeId)
		}
	}
	return nil
}
