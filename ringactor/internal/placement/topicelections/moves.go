package topicelections

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// movesPerNode bounds the moves for which a node sends or receives data at the same time.
const movesPerNode = 8

// replicaSets returns the partitions of tracked topics as placement sees them. The replicas of an offline
// partition stay, because there is no leader to copy from.
func (c *Cluster) replicaSets() (sets []placement.ReplicaSet) {
	for t := range c.State.Topics() {
		if !t.Tracked {
			continue
		}
		declares := func(n placement.Node) bool { return c.State.Node(n.ID).Declares(t.Name) }
		kind := c.Restrict(declares)
		for p := range c.State.PartitionsOf(t.Name) {
			set := placement.ReplicaSet{
				Name: t.Name, Index: p.Partition, Factor: int(t.ReplicationFactor), Kind: kind, Replicas: p.Target(), Pinned: p.Leader == 0 && !p.Unused,
			}
			if c.unfit[keyOf(p)] != nil {
				set.Kind = c.Restrict(func(n placement.Node) bool { return declares(n) && !c.isUnfit(keyOf(p), n.ID) })
			}
			if !c.IsHeld(p, set) {
				sets = append(sets, set)
			}
		}
	}
	return sets
}

// AllMoves returns all moves that the replicas of tracked topics should make, the most urgent first.
func (c *Cluster) AllMoves() ([]placement.ReplicaMove, error) {
	return c.planReplicas(c.replicaSets(), placement.Unlimited)
}

// planReplicas is [placement.PlanReplicas], but uses the avoided nodes only for repairs that no other node can take.
func (c *Cluster) planReplicas(sets []placement.ReplicaSet, limit int) ([]placement.ReplicaMove, error) {
	nodes := slices.Clone(c.Nodes)
	for i := range nodes {
		if n := &nodes[i]; n.Status == placement.Alive && slices.Contains(c.Avoided, n.ID) {
			n.Status = placement.Unreachable
		}
	}
	moves, err := placement.PlanReplicas(sets, nodes, limit)
	if err == nil && len(c.Avoided) > 0 {
		repaired := map[partitionKey]bool{}
		for _, m := range moves {
			repaired[partitionKey{m.Name, m.Index}] = true
		}
		var rest []placement.ReplicaMove
		rest, err = placement.PlanReplicas(sets, c.Nodes, limit)
		moves = append(moves, slices.DeleteFunc(rest, func(m placement.ReplicaMove) bool { return isOptional(m) || repaired[partitionKey{m.Name, m.Index}] })...)
	}
	for i := range moves {
		if m := &moves[i]; m.Reason == placement.KindRemoved && c.isUnfit(partitionKey{m.Name, m.Index}, m.Removed...) {
			m.Reason = placement.ReplicaBroken
		}
	}
	return moves, err
}

func isOptional(m placement.ReplicaMove) bool {
	return m.Reason == placement.ZoneSpread || m.Reason == placement.RackSpread || m.Reason == placement.NodeJoined || m.Reason == placement.ReplicaBalance
}

// startMoves starts repairs first, then the moves that operators have queued, and then those for balance.
func (r *round) startMoves() error {
	sets := slices.DeleteFunc(r.replicaSets(), func(set placement.ReplicaSet) bool {
		_, current := r.first[set.Name]
		return !current
	})
	busy := r.countMoves()
	for _, set := range sets {
		if p := r.part(set.Name, set.Index); len(set.Replicas) > set.Factor && !set.Pinned {
			r.startMove(busy, p, r.Shrink(p.Partition, set), placement.ReplicaSurplus.String())
		}
	}
	if len(r.steps) > 0 {
		return nil
	}
	moves, err := r.planReplicas(sets, len(sets))
	for _, m := range moves {
		if !isOptional(m) {
			r.startMove(busy, r.part(m.Name, m.Index), m.Replicas, m.Reason.String())
		}
	}
	for i := range r.parts {
		if p := &r.parts[i]; p.Move != nil && p.Move.StartedMs == 0 && (p.Leader != 0 || p.Unused) {
			r.startMove(busy, p, p.Move.Target, p.Move.Reason)
		}
	}
	for _, m := range moves {
		if p := r.part(m.Name, m.Index); isOptional(m) && p.Move == nil && !p.Pinned && len(p.electable) == len(p.Replicas) {
			r.startMove(busy, p, m.Replicas, m.Reason.String())
		}
	}
	return err
}

// countMoves counts, for each node, the moves that keep it busy. A move whose new replica is down, failing or held
// costs its leader nothing, and must not keep that node's other partitions from moving.
func (r *round) countMoves() map[uint64]int {
	busy := map[uint64]int{}
	for i := range r.parts {
		p := &r.parts[i]
		if p.Move == nil || p.Leader == 0 {
			continue
		}
		copies := false
		for _, node := range p.Incoming() {
			if slices.Contains(p.Replicas, node) {
				busy[node]++
				copies = copies || r.IsUp(node) && !slices.Contains(p.Failing, node) && !p.CopyOn(node).GetHeld()
			}
		}
		if copies {
			busy[p.Leader]++
		}
	}
	return busy
}

func (r *round) startMove(busy map[uint64]int, p *part, target []uint64, reason string) {
	involved := filter(target, func(node uint64) bool { return !slices.Contains(p.Replicas, node) })
	if len(involved) > 0 && p.Leader != 0 {
		involved = append(involved, p.Leader)
	}
	if p.planned || slices.ContainsFunc(involved, func(node uint64) bool { return busy[node] >= movesPerNode }) {
		return
	}
	for _, node := range involved {
		busy[node]++
	}
	r.noteMove(p, target)
	r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_MOVE, Nodes: target, Reason: reason})
}

// finishMove ends a move whose target is in sync, after moving the leadership there. A member of the target
// that is down may have lost its data, so the old replicas stay until it is back or has left the set.
func (r *round) finishMove(p *part) {
	staying := filter(p.Isr, func(node uint64) bool { return slices.Contains(p.Move.Target, node) })
	switch {
	case slices.ContainsFunc(staying, func(node uint64) bool { return !slices.Contains(p.electable, node) }):
	case slices.Contains(staying, p.Leader):
		r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_FINISH_MOVE})
	default:
		best := prefer(r.rank(p, staying, p.leaderZone), func(node uint64) bool { return !slices.Contains(p.Move.Origin, node) })
		if !slices.Contains(p.Failing, best[0]) && slices.Contains(r.writers(p, p.electable), best[0]) {
			r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_HAND_OVER, NodeId: best[0]})
		}
	}
}
