package topicelections

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// finishMove ends a move whose target is in sync, after moving the leadership there. A member of the target
// that is down may have lost its data, so the old replicas stay until it is back or has left the set.
func (r *round) finishMove(p *partitionView) {
	staying := filter(p.Isr, func(node uint64) bool { return slices.Contains(p.Move.Target, node) })
	surplus := p.topic.Surplus(p.Partition)
	switch {
	case !p.areElectable(staying), p.CouldFillGaps(surplus):
	case !slices.Contains(staying, p.Leader):
		best := prefer(r.rank(p, staying, p.leaderZone), func(node uint64) bool { return !slices.Contains(p.Move.Origin, node) })
		if !slices.Contains(p.Failing, best[0]) && slices.Contains(r.Staying(r.writers(p, p.electable)), best[0]) {
			r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_HAND_OVER, NodeId: best[0]})
		}
	case p.topic.ConfirmsDrops && len(surplus) > 0:
		r.dropAfterRollCall(p, metadata.PartitionStep_FINISH_MOVE)
	default:
		r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_FINISH_MOVE})
	}
}

// dropAfterRollCall calls the roll if a partition has surplus replicas, and adds the given step once it is answered. It
// needs no timer, because a replica that can't answer fails or is declared dead, which changes the partition.
func (r *round) dropAfterRollCall(p *partitionView, drop metadata.PartitionStep_Type) {
	switch call := p.topic.DueRollCall(p.Partition); {
	case call == nil || !p.areElectable(call.Staying):
	case p.Move.StartedMs == 0 && drop == metadata.PartitionStep_FINISH_MOVE: // it starts at once, which would void the roll call
	case call.Number == 0:
		r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_CALL_ROLL})
	case len(call.Unanswered()) == 0:
		r.add(p, &metadata.PartitionStep{Type: drop})
	}
}

func (p *partitionView) areElectable(nodes []uint64) bool {
	return !slices.ContainsFunc(nodes, func(node uint64) bool { return !slices.Contains(p.electable, node) })
}

// betterSurvivors returns other replicas to keep after the replication factor was lowered, if one of those that were
// chosen has turned out to be dead or broken. Otherwise it returns nil.
func (r *round) betterSurvivors(p *partitionView, set placement.ReplicaSet) []uint64 {
	if p.Move.GetReason() != placement.ReplicaSurplus.String() || len(set.Replicas) != set.Factor || len(p.Replicas) <= set.Factor {
		return nil
	}
	set.Kind, set.Replicas = r.Restrict(r.declaring(p.topic)), p.Replicas
	isGood := func(node uint64) bool { return r.isSound(p.Partition, node) && !r.mustLeave(node, set.Kind) }
	if kept := r.Shrink(p.Partition, set); len(filter(kept, isGood)) > len(filter(p.Move.Target, isGood)) {
		return kept
	}
	return nil
}

// isSound reports whether a replica of a tracked topic is in sync, and nothing is known to be wrong with its node or its disk.
func (c *Cluster) isSound(p *metadata.Partition, node uint64) bool {
	return c.IsUp(node) && slices.Contains(p.Isr, node) && c.State.IsOpen(p.CopyOn(node)) &&
		!slices.Contains(p.Unconfirmed, node) && !slices.Contains(p.Lagging, node) && !slices.Contains(p.Failing, node)
}
