package metadata

import "slices"

// Target returns the replicas that the partition has once its move, if any, has ended. Apps don't need it.
func (x *Partition) Target() []uint64 {
	if x.GetMove() != nil {
		return x.Move.Target
	}
	return x.GetReplicas()
}

// Incoming returns the new replicas of the partition's move that have not caught up. Apps don't need it.
func (x *Partition) Incoming() []uint64 {
	return without(without(x.GetMove().GetTarget(), x.GetMove().GetOrigin()...), x.GetIsr()...)
}

// TargetIsInSync reports whether the replicas outside the move's target can go without reducing the redundancy.
// Apps don't need it.
func (x *Partition) TargetIsInSync(minISR uint32) bool {
	move := x.GetMove()
	if move == nil || len(x.Incoming()) > 0 {
		return false
	}
	if len(without(x.Replicas, move.Target...)) == 0 {
		return true
	}
	before := min(len(inBoth(x.Isr, move.Origin)), len(move.Target))
	return len(inBoth(x.Isr, move.Target)) >= max(before, int(minISR))
}

// setTarget queues a move, which replaces the present one. The replicas that the earlier move has added in
// vain go at once, unless they are in sync or the partition may need what they have copied. With ConfirmsDrops,
// those that have opened their data wait for a roll call.
func (e edit) setTarget(target []uint64, reason string) error {
	p := e.p
	if p.Recovery != nil {
		return e.refuse(ReasonNotInSync, "it can't move until it has recovered from the restore")
	}
	origin := p.Replicas
	if p.Move != nil {
		origin = p.Move.Origin
	}
	p.Move = &PartitionMove{Origin: slices.Clone(origin), Target: slices.Clone(target), Reason: reason}
	if p.Leader != 0 && len(p.Isr) >= int(e.t.MinIsr) {
		inVain := without(p.Replicas, slices.Concat(origin, target, p.Isr)...)
		e.drop(slices.DeleteFunc(inVain, func(node uint64) bool { return e.t.ConfirmsDrops && p.CopyOn(node) != nil }))
	}
	if len(p.Replicas) == len(target) && len(without(p.Replicas, target...))+len(p.Incoming()) == 0 {
		p.Move = nil
	}
	return nil
}

func (e edit) startMove(target []uint64, reason string, nowMs int64) error {
	if err := e.setTarget(target, reason); err != nil || e.p.Move == nil {
		return err
	}
	e.p.Move.StartedMs = max(nowMs, 1)
	e.add(target)
	return nil
}

func (e edit) finishMove() error {
	p := e.p
	if !e.t.TargetIsInSync(p) || !slices.Contains(p.Move.Target, p.Leader) || len(inBoth(p.Unconfirmed, p.Move.Target)) > 0 {
		return e.refuse(ReasonNotInSync, "the move to %v can't end with the in-sync set %v and leader %d", p.Target(), p.Isr, p.Leader)
	}
	if leaving := without(p.Replicas, p.Move.Target...); !e.t.ConfirmsDrops || len(leaving) == 0 {
		e.drop(leaving)
	} else if err := e.dropSurplus(); err != nil {
		return err
	}
	p.Move = nil
	return nil
}

func (e edit) add(nodes []uint64) {
	e.p.Replicas = append(e.p.Replicas, without(nodes, e.p.Replicas...)...)
	e.p.Dropping = without(e.p.Dropping, nodes...)
}

// addSurplus makes replicas of nodes that have data, until a move has copied it to the intended replicas.
func (e edit) addSurplus(nodes []uint64, reason string) {
	p := e.p
	if nodes = without(nodes, p.Replicas...); len(nodes) == 0 {
		return
	}
	if p.Move == nil {
		p.Move = &PartitionMove{Origin: slices.Clone(p.Replicas), Target: slices.Clone(p.Replicas), Reason: reason}
	}
	p.Move.Origin = append(p.Move.Origin, nodes...)
	e.add(nodes)
}

// drop removes replicas, and tells their nodes to delete the data.
func (e edit) drop(nodes []uint64) {
	p := e.p
	p.Replicas, p.Dropping = without(p.Replicas, nodes...), append(p.Dropping, nodes...)
	p.forgetFormerReplicas()
}

func (x *Partition) forgetFormerReplicas() {
	x.Isr, x.Failing = inBoth(x.Isr, x.Replicas), inBoth(x.Failing, x.Replicas)
	x.Copies = slices.DeleteFunc(x.Copies, func(c *Copy) bool { return !slices.Contains(x.Replicas, c.NodeId) })
	if !slices.Contains(x.Replicas, x.PreferredLeader) {
		x.PreferredLeader = 0
	}
}

func (e edit) reassign(target []uint64) error {
	p := e.p
	p.PartitionEpoch++
	if p.Pinned = len(target) > 0; !p.Pinned {
		return nil
	}
	if len(target) != int(e.t.ReplicationFactor) {
		return e.refuse(ReasonInvalid, "%d nodes are given, but the replication factor is %d", len(target), e.t.ReplicationFactor)
	}
	for _, node := range target {
		if err := e.s.checkRuns(node, e.t); err != nil {
			return err
		}
		if n := e.s.Node(node); n.Drain || n.State != NodeAlive && !slices.Contains(p.Replicas, node) {
			return e.refuse(ReasonNodeUnavailable, "node %d drains or is not alive", node)
		}
	}
	if !e.t.Tracked && e.s.Node(p.Leader).GetState() != NodeAlive {
		return e.refuse(ReasonNotInSync, "it is offline: bring node %d back, or elect another leader", p.Leader)
	}
	if !e.t.Tracked && len(p.Replicas)+len(without(target, p.Replicas...)) > MaxReplicationFactor {
		return e.refuse(ReasonLimit, "it would have more than %d replicas in between: change fewer at a time", MaxReplicationFactor)
	}
	if p.Move != nil && slices.Equal(p.Move.Target, target) {
		return nil
	}
	return e.setTarget(target, "reassigned")
}

func (e edit) cancelMove() error {
	p := e.p
	if p.Move == nil {
		return e.refuse(ReasonInvalid, "it is not moving")
	}
	// The controller would start these moves again at once.
	if len(p.Move.Origin) != int(e.t.ReplicationFactor) {
		return e.refuse(ReasonInvalid, "it had %d replicas, but the replication factor is %d: change the factor, or reassign it", len(p.Move.Origin), e.t.ReplicationFactor)
	}
	for _, node := range without(p.Move.Origin, p.Move.Target...) {
		if n := e.s.Node(node); n.GetDrain() || !e.s.Runs(n, e.t) {
			return e.refuse(ReasonNodeUnavailable, "node %d drains or doesn't declare the topic: change that first, or reassign the partition", node)
		}
	}
	p.PartitionEpoch++
	p.Pinned = true
	return e.setTarget(p.Move.Origin, "cancelled")
}
