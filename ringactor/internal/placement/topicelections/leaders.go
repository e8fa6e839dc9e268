package topicelections

import (
	"math"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// maxBalanced bounds the leaders that are handed over at the same time for the sake of balance.
const maxBalanced = 256

// nobody stands in for a missing leader, because placement requires a leader. It treats an unknown node as dead.
const nobody = math.MaxUint64

// chooseLeaders returns the best leader for each partition that has none, or should have another.
func (r *round) chooseLeaders() (map[*part]placement.Move, error) {
	table := make([]placement.Partition, 0, len(r.parts))
	balance := r.waits.reached(r.changedAt + calmTime)
	for i := range r.parts {
		p := &r.parts[i]
		if len(p.electable) == 0 {
			continue
		}
		leader, nodes := p.Leader, p.electable
		switch {
		case slices.Contains(nodes, p.Handover.GetTo()):
			leader = p.Handover.To
		case p.vacant:
			leader = nobody
		}
		if !slices.Contains(nodes, leader) {
			nodes = append(slices.Clip(nodes), leader)
		}
		balance = balance && p.Handover == nil && (!p.vacant || p.Unused)
		table = append(table, placement.Partition{Topic: p.Topic, Index: p.GetPartition(), Leader: leader, Replicas: nodes, ISR: nodes, MinISR: len(nodes)})
	}
	plan, err := placement.SolveFavouring(table, r.Nodes, placement.Config{BalanceLeaders: balance}, func(topic string, index uint32) []uint64 {
		return r.favourites(r.part(topic, index))
	})
	choices := make(map[*part]placement.Move, len(plan.Moves))
	for _, move := range plan.Moves {
		choices[r.part(move.Topic, move.Index)] = move
	}
	return choices, err
}

func (r *round) favourites(p *part) []uint64 {
	candidates := r.writers(p, p.electable)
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

// rank returns the best of the candidates for leading a partition. Who can write at all comes first, then who is healthy
// and what an operator has asked for. The solver balances among the rest.
func (r *round) rank(p *part, candidates []uint64, zone string) []uint64 {
	return r.PreferZone(zone, r.bestConnected(p, r.Favourites(p.Partition, r.writers(p, candidates))))
}

// fill finds a leader for a partition that has none.
func (r *round) fill(p *part, choice uint64) {
	if slices.Contains(p.electable, p.Handover.GetTo()) {
		choice = p.Handover.To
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
func (r *round) canBegin(p *part) bool {
	isOpening := func(node uint64) bool { return r.IsUp(node) && !slices.Contains(p.electable, node) }
	return len(p.electable) >= int(p.topic.MinIsr) && (!slices.ContainsFunc(p.Replicas, isOpening) || r.waits.lasted(p.Partition, opening, firstElectionDelay))
}

// absentees returns the members to remove from the in-sync set because they can't take writes, or are unconfirmed. At
// least MinIsr members stay.
func (r *round) absentees(p *part, leader uint64) []uint64 {
	spare := len(p.Isr) - int(p.topic.MinIsr)
	if !slices.Contains(p.Isr, leader) {
		spare++
	} else if len(p.electable) == len(p.Isr) {
		return nil
	}
	absent := filter(p.Isr, func(node uint64) bool {
		return node != leader && !slices.Contains(p.electable, node) && r.Presence[node] != Unheard
	})
	// Replicas whose nodes are up are likely to return first, so they are removed last.
	slices.SortStableFunc(absent, func(a, b uint64) int { return int(r.Presence[a]) - int(r.Presence[b]) })
	return absent[:max(0, min(spare, len(absent)))]
}

// maintain plans the next step of a partition that has a leader: it shrinks the in-sync set, asks a stopping leader to
// resign, or finishes a move.
func (r *round) maintain(p *part) {
	switch absent := r.absentees(p, p.Leader); {
	case len(absent) > 0:
		r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_SHRINK, Nodes: absent})
	case p.Handover != nil:
	case r.Presence[p.Leader] == Leaving:
		r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_HAND_OVER})
	case p.TargetIsInSync(p.topic.MinIsr):
		r.finishMove(p)
	}
}

// handOver asks leaders to resign in favour of better ones.
func (r *round) handOver(choices map[*part]placement.Move) {
	balanced := 0
	for i := range r.parts {
		p := &r.parts[i]
		choice, ok := choices[p]
		if !ok || p.vacant || p.Handover != nil || choice.Leader == p.Leader {
			continue
		}
		if choice.Reason == placement.LeaderBalance {
			if balanced++; balanced > maxBalanced {
				continue
			}
		}
		r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_HAND_OVER, NodeId: choice.Leader})
	}
}
