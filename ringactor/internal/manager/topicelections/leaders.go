package topicelections

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// choose returns the candidate with the fewest leaderships for each unit of weight, counting the one at stake, or 0 if
// there is no candidate. A node with weight 1 and 3 leaderships would have 4 for each unit, and one with weight 2 and 5
// would have 3, so the second wins. Nodes that aren't alive, drain or have no weight are chosen only if there is no
// other.
func (r *round) choose(p *partitionView, favourites []uint64) (best uint64) {
	load := func(node, perWeightOf uint64) int {
		return (r.tally.tracked[node].Leaders + r.gained[node] + 1) * int(max(r.node(perWeightOf).Weight, 1))
	}
	favourites = prefer(favourites, r.isEligible)
	for i := range favourites { // among equals, each partition begins with another node
		if node := favourites[(i+int(p.GetPartition()))%len(favourites)]; best == 0 || load(node, best) < load(best, node) {
			best = node
		}
	}
	return best
}

// isEligible reports whether a node should get new leaderships and replicas.
func (c *Cluster) isEligible(node uint64) bool {
	n := c.node(node)
	return n.Status == placement.Alive && !n.Drain && n.Weight > 0
}

// favourites returns the electable replicas that are best suited to lead a partition. They are equally good, apart from
// their load.
func (r *round) favourites(p *partitionView) []uint64 {
	candidates := r.Staying(r.writers(p, p.electable))
	switch {
	case p.Unused && p.leaderZone == "": // keep the spread of leaders from the topic's creation
		candidates = prefer(candidates, func(node uint64) bool { return node == p.Replicas[0] })
	case p.Move != nil:
		candidates = prefer(candidates, func(node uint64) bool {
			return !slices.Contains(p.Failing, node) && (node == p.Leader && !p.vacant || slices.Contains(p.Move.Target, node))
		})
	}
	return r.rank(p, candidates, r.zoneFor(p))
}

// rank returns the best of the candidates for leading a partition, among those that could write at all.
func (r *round) rank(p *partitionView, candidates []uint64, zone string) []uint64 {
	candidates = r.writers(p, candidates)
	if slices.ContainsFunc(p.Copies, func(c *metadata.Copy) bool { return c.Full || len(c.Gaps) > 0 }) {
		candidates = leastFlawed(p.Partition, prefer(candidates, func(node uint64) bool { return !slices.Contains(p.Failing, node) }))
		// If nobody has room, each election would use up more of the little that is left. Only an operator can ask for one.
		if !p.vacant && p.CopyOn(p.Leader).GetFull() && r.isEligible(p.Leader) && slices.Contains(candidates, p.Leader) {
			candidates = filter(candidates, func(node uint64) bool { return node == p.Leader || node == p.PreferredLeader })
		}
	}
	return r.best(p.Partition, zone, candidates, r.reach(p))
}

// leastFlawed prefers the nodes whose disks have room, and then those whose copies have no gaps. Room comes first
// because a leader can fetch what it has lost from its followers.
func leastFlawed(p *metadata.Partition, nodes []uint64) []uint64 {
	nodes = prefer(nodes, func(node uint64) bool { return !p.CopyOn(node).GetFull() })
	return prefer(nodes, func(node uint64) bool { return len(p.CopyOn(node).GetGaps()) == 0 })
}

// fill finds a leader for a partition that has none.
func (r *round) fill(p *partitionView) {
	choice := p.Handover.GetTo()
	if !slices.Contains(p.electable, choice) {
		choice = r.choose(p, r.favourites(p))
	}
	switch {
	case r.State.HasRecovered(p.Partition):
		if r.waits.reached(r.changedAt+joinTime) || r.waits.lasted(p.Partition, outage, r.ReplacementDelay) {
			r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_FINISH_RECOVERY})
		}
	case p.Recovery != nil:
		r.acceptLoss(p)
	case p.Unused && !r.canBegin(p):
	case choice != 0:
		r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_ELECT, NodeId: choice, Nodes: r.absentees(p, choice)})
	case p.topic.RanksCopies && p.Search == nil:
		r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_SEARCH})
	case p.Leader != 0:
		r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_ELECT})
	default:
		r.acceptLoss(p)
	}
}

// canBegin reports whether a new partition is ready for its first leader.
func (r *round) canBegin(p *partitionView) bool {
	isOpening := func(node uint64) bool { return r.IsUp(node) && !slices.Contains(p.electable, node) }
	return len(p.electable) >= int(p.topic.MinIsr) && (!slices.ContainsFunc(p.Replicas, isOpening) || r.waits.lasted(p.Partition, opening, firstElectionDelay))
}

// absentees returns the members to remove from the in-sync set because they can't take writes, or are unconfirmed. At
// least MinIsr members stay. With the set {1, 2, 3}, a MinIsr of 2, and the nodes 2 and 3 down, only one of those two
// is removed.
func (r *round) absentees(p *partitionView, leader uint64) []uint64 {
	spare := len(p.Isr) - int(p.topic.MinIsr)
	if !slices.Contains(p.Isr, leader) {
		spare++
	} else if len(p.electable) == len(p.Isr) {
		return nil
	}
	absent := filter(slices.Clone(p.Isr), func(node uint64) bool {
		return node != leader && !slices.Contains(p.electable, node) && r.Presence[node] != Unheard
	})
	// Replicas whose nodes are up are likely to return first, so they are removed last.
	slices.SortStableFunc(absent, func(a, b uint64) int { return int(r.Presence[a]) - int(r.Presence[b]) })
	return absent[:max(0, min(spare, len(absent)))]
}

// maintain plans the next step of a partition that has a leader: it shrinks the in-sync set, finishes a move, or asks
// the leader to resign because it is stopping or another replica should lead.
func (r *round) maintain(p *partitionView) {
	switch absent := r.absentees(p, p.Leader); {
	case len(absent) > 0:
		r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_SHRINK, Nodes: absent})
	case p.Handover != nil:
	case r.Presence[p.Leader] == Leaving:
		r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_HAND_OVER})
	default:
		if p.topic.TargetIsInSync(p.Partition) {
			r.finishMove(p)
		} else {
			r.dropAfterRollCall(p, metadata.PartitionStep_DROP_SURPLUS)
		}
		if better := r.successor(p); better != 0 {
			r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_HAND_OVER, NodeId: better})
		}
	}
}

// successor returns a replica that should take over from a running leader for another reason than balance, or 0.
func (r *round) successor(p *partitionView) uint64 {
	if !r.IsUp(p.Leader) || len(p.electable) == 0 {
		return 0
	}
	favourites := r.favourites(p)
	isFavourite := slices.Contains(favourites, p.Leader)
	if isFavourite && r.isEligible(p.Leader) {
		return 0
	}
	if r.onlyLacksRoom(p, favourites) && !r.waits.lasted(p.Partition, fullLeader, fullLeaderDelay) {
		return 0
	}
	if next := r.choose(p, favourites); !isFavourite || r.isEligible(next) {
		return next
	}
	return 0
}

// onlyLacksRoom reports whether a leader that is otherwise sound would give way to a favourite with room.
func (r *round) onlyLacksRoom(p *partitionView, favourites []uint64) bool {
	return p.CopyOn(p.Leader).GetFull() && r.isEligible(p.Leader) && !slices.Contains(p.Failing, p.Leader) &&
		slices.ContainsFunc(favourites, func(node uint64) bool { return !p.CopyOn(node).GetFull() })
}
