package topicelections

import (
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

const (
	// doubtTime is how long an election waits for further members of the in-sync set, once enough replicas are open to write.
	doubtTime = 10 * time.Second
	// reopenTime is how long a replica that keeps failing may take to tell its end. Its host tries every ten seconds.
	reopenTime = 15 * time.Second
)

// bestCopies returns the nodes that may lead a partition whose running in-sync replicas are all unconfirmed, or nil
// while it must wait. A replica is unconfirmed if it has opened its data again, and so may have lost its end.
//
// The promise is that fewer copies than the minimum lose data at once, so among that many members one is intact. With
// three members and a minimum of 2, the first to answer may end at 90 although 100 was acknowledged. So the election
// waits for a second, and takes the one that has more. It does with fewer answers only after doubtTime, and only if the
// partition could then take writes.
func (r *round) bestCopies(p *partitionView) []uint64 {
	best := filter(r.State.BestCopies(p.Partition), r.IsUp)
	if len(best) == 0 {
		return nil
	}
	minimum := int(p.topic.MinIsr)
	silent := filter(p.Isr, func(node uint64) bool { return !r.hasAnswered(p, node) })
	if len(p.Isr)-len(silent) < min(minimum, len(p.Isr)) {
		if r.couldWriteWithout(p, silent) && r.waits.lasted(p.Partition, fewAnswers, doubtTime) {
			return best
		}
		return nil
	}
	// A running replica answers within moments, and may have more if the loss was larger than promised.
	isOpening := func(node uint64) bool { return r.IsUp(node) && !r.hasAnswered(p, node) }
	if slices.ContainsFunc(p.Replicas, isOpening) && !r.waits.lasted(p.Partition, opening, firstElectionDelay) {
		return nil
	}
	return best
}

func (r *round) hasAnswered(p *partitionView, node uint64) bool {
	return r.IsUp(node) && r.State.HasToldEnd(p.CopyOn(node))
}

// couldWriteWithout reports whether an election would get the partition anywhere while some members of its in-sync
// set are missing: either enough other replicas are open, or the missing ones are about to be replaced. That happens
// to a replica that doesn't open after the same delay as to that of a dead node.
func (r *round) couldWriteWithout(p *partitionView, missing []uint64) bool {
	minimum := int(p.topic.MinIsr)
	if len(filter(p.Replicas, func(node uint64) bool { return r.hasAnswered(p, node) && !p.CopyOn(node).Held })) >= minimum {
		return true
	}
	var broken []uint64
	for _, node := range missing {
		if r.IsUp(node) && r.isBeyondHope(p, node) {
			broken = append(broken, node)
		}
	}
	takers := 0
	for _, n := range r.Nodes {
		if r.IsUp(n.ID) && !slices.Contains(broken, n.ID) && r.State.Node(n.ID).Declares(p.Topic) && (!n.Drain && n.Weight > 0 || slices.Contains(p.Replicas, n.ID)) {
			takers++
		}
	}
	return takers >= minimum && !slices.ContainsFunc(missing, func(node uint64) bool { return !r.mustLeave(node, "") && !slices.Contains(broken, node) })
}

// acceptLoss lets an offline partition go on with the best copy that is left, if an operator or the topic's setting
// allows that.
func (r *round) acceptLoss(p *partitionView) {
	asked := p.Search.GetAcceptLoss()
	patience := r.FailoverGrace
	if p.Recovery != nil {
		patience = r.ReplacementDelay // after a restore, operators start the nodes by hand
	}
	if !asked && (!p.topic.UncleanElection || p.Recovery.GetAdopted() || !r.waits.lasted(p.Partition, outage, patience)) {
		return
	}
	// These nodes may have data, but haven't said how much.
	silent := slices.Concat(r.State.Unanswered(p.Partition), filter(p.Replicas, func(node uint64) bool {
		return p.Recovery == nil && !r.hasAnswered(p, node) && (p.topic.RanksCopies || !r.IsUp(node))
	}))
	if p.topic.RanksCopies && r.awaitsAnswers(p, silent) {
		return
	}
	best := r.State.BestLeft(p.Partition, r.IsUp)
	chosen := p.Source.GetNodeId() == best && p.Source.GetId() == 0
	isAway := func(node uint64) bool { return r.node(node).Status != placement.Lost && !r.IsUp(node) }
	switch c := p.CopyOn(best); {
	case best == 0, chosen && !asked:
	case !asked && slices.Contains(p.Isr, best): // it may just be slow to open
	case !asked && isEmpty(c) && slices.ContainsFunc(silent, isAway):
	default:
		r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_ACCEPT_LOSS, NodeId: best})
	}
}

// awaitsAnswers reports whether any of the silent nodes can still be expected to tell its end. A large log or a slow
// disk can take any time to open, so a running node that is known to have a copy is awaited until it answers or fails.
// Any other node gets as much time as it would have to come back from the dead.
func (r *round) awaitsAnswers(p *partitionView, silent []uint64) bool {
	var patience time.Duration
	for _, node := range silent {
		switch n := r.State.Node(node); {
		case n.GetState() != metadata.NodeAlive || !n.Declares(p.Topic):
		case slices.Contains(p.Failing, node):
			patience = max(patience, reopenTime)
		case slices.Contains(p.Replicas, node) && (p.Recovery != nil || p.CopyOn(node) != nil):
			return true
		default:
			patience = max(patience, reopenTime, r.ReplacementDelay)
		}
	}
	return patience > 0 && !r.waits.lasted(p.Partition, lossAccepted, patience)
}

// isEmpty reports whether a node is known to have no record of a partition. A copy that was once in sync has data even
// if its end is zero, because not every app stores a log.
func isEmpty(c *metadata.Copy) bool {
	return c == nil || c.LeftAt == 0 && c.End != nil && c.End.Epoch == 0 && c.End.Offset == 0
}
