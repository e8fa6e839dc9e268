package autopilot

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// Rank says how likely a node is to stay, and so how good a voter it is. It excludes no node.
type Rank uint8

// The ranks, the lowest first.
const (
	// RankUnknown is that of a node which the membership hasn't heard of yet. It doesn't lose its vote for that.
	RankUnknown Rank = iota
	// RankStateless is that of a node without kinds and topics, such as a gateway.
	RankStateless
	// RankWorker is that of a node with kinds or topics.
	RankWorker
	// RankVoter is that of an initial voter, and of a node that its operator has marked.
	RankVoter
)

// followRanks moves a vote to a learner of a higher rank, unless the zones or the racks would become less even. A silent
// voter gives its vote up first, and then the one with the lowest rank. No other vote moves while a voter is silent.
func followRanks(members []replica, l limits) plan {
	now := voters(members)
	slices.SortStableFunc(now, func(a, b replica) int { return cmp.Compare(a.rank, b.rank) })
	isSilent := func(r replica) bool { return !r.inContact(l) }
	var leader plan
	for i, from := range now {
		others := slices.Delete(slices.Clone(now), i, i+1)
		if from.rank == RankUnknown || !isSilent(from) && slices.ContainsFunc(others, isSilent) {
			continue
		}
		better := slices.DeleteFunc(slices.Clone(members), func(r replica) bool {
			return r.rank <= from.rank || !keepsSpread(others, from, r)
		})
		to, ok := candidate(better, others, l)
		if !ok {
			continue
		}
		reason := fmt.Sprintf("node %d is a better voter than node %d", to.peer.GetNodeId(), from.peer.GetNodeId())
		if !from.self {
			return plan{changes: []*consensus.Change{promotion(to), change(consensus.ChangeDemote, from)}, reason: reason}
		}
		for _, r := range others { // the last has the highest rank
			if r.rank > from.rank && r.caughtUp && !r.drains {
				leader = plan{nextLeader: r.peer, reason: reason}
			}
		}
	}
	return leader
}

// keepsSpread reports whether the voters are spread at least as well with one replica as with another. A voter whose zone or
// rack is unknown adds nothing to the spread.
func keepsSpread(others []replica, from, to replica) bool {
	inZones := from.zone == "" || to.zone != "" && inZone(others, to.zone) <= inZone(others, from.zone)
	inRacks := from.rack == "" || to.rack != "" && inRack(others, to) <= inRack(others, from)
	return inZones && inRacks
}
