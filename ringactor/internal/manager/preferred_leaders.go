package manager

import (
	"cmp"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// canLead reports whether a node runs a kind and does not drain.
func canLead(n *metadata.Node, kind string) bool { return runsKind(n, kind) && !n.GetDrain() }

func runsKind(n *metadata.Node, kind string) bool {
	_, runs := slices.BinarySearch(n.GetKinds(), kind)
	return runs
}

// preferredLeaders returns the node that should lead each partition of a kind that doesn't follow its owners.
// That is the kind's home if it has one, then a leader that was chosen for load, and otherwise the nodes take turns.
// No turns are assigned while replicas of the kind move, because each move may change them all. Whether a node is up
// doesn't matter, so its failure moves only the partitions that it leads. A partition that is being split has no preferred
// leader: a new leader would start copying its keys all over again.
//
// If a partition can be led from the kind's preferred zone, only the nodes there are candidates.
func preferredLeaders(state metadata.State, k *metadata.Kind) map[uint32]uint64 {
	zone := topicelections.LeaderZone(state, leaderrank.Kind(k.Name))
	leaders, moves := map[uint32]uint64{}, false
	keys := map[uint64]int{} // the share of the kind's keys that each node leads
	share := func(p *metadata.KindPartition) int { return 1 << 20 / int(k.Modulus(p)) }
	for p := range state.KindPartitionsOf(k.Name) {
		moves = moves || p.SettledVersion < p.Version
		if p.PreferredLeader != 0 && mayLeadFrom(bindingZone(state, zone, p), state.Node(p.PreferredLeader), k.Name) {
			leaders[p.Partition] = p.PreferredLeader
			keys[p.PreferredLeader] += share(p)
		}
	}
	rotation, byLoad := placement.NewRotation(k.Name), len(leaders) > 0
	var candidates []uint64
	for p := range state.KindPartitionsOf(k.Name) {
		candidates = appendCandidates(candidates[:0], state, zone, p)
		switch {
		case slices.Contains(candidates, k.Home):
			leaders[p.Partition] = k.Home
		case moves || leaders[p.Partition] != 0 || len(candidates) == 0:
		case byLoad: // a rotation would ignore the leaders that were chosen for load
			leader := slices.MinFunc(candidates, func(a, b uint64) int { return cmp.Compare(keys[a], keys[b]) })
			leaders[p.Partition] = leader
			keys[leader] += share(p)
		default:
			leaders[p.Partition] = rotation.Next(candidates)
		}
		if isSplitting(state, p) {
			delete(leaders, p.Partition)
		}
	}
	return leaders
}

// appendCandidates appends the nodes that may lead a partition, given the kind's preferred zone.
func appendCandidates(candidates []uint64, state metadata.State, zone string, p *metadata.KindPartition) []uint64 {
	binding := bindingZone(state, zone, p)
	for _, r := range p.Replicas {
		if mayLeadFrom(binding, state.Node(r.NodeId), p.Kind) {
			candidates = append(candidates, r.NodeId)
		}
	}
	return candidates
}

// bindingZone returns the preferred zone if a partition can be led from there, and otherwise "". Whether the nodes there
// are up doesn't matter.
func bindingZone(state metadata.State, preferred string, p *metadata.KindPartition) string {
	if preferred != "" && slices.ContainsFunc(p.Replicas, func(r *metadata.KindReplica) bool { return mayLeadFrom(preferred, state.Node(r.NodeId), p.Kind) }) {
		return preferred
	}
	return ""
}

// mayLeadFrom reports whether a node can lead a kind's partitions and is in zone. An empty zone allows any zone.
func mayLeadFrom(zone string, n *metadata.Node, kind string) bool {
	return canLead(n, kind) && (zone == "" || n.GetZone() == zone)
}
