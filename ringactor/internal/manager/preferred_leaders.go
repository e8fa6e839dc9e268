package manager

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// canLead reports whether a node runs a kind and does not drain.
func canLead(n *metadata.Node, kind string) bool {
	_, serves := slices.BinarySearch(n.GetKinds(), kind)
	return serves && !n.GetDrain()
}

// preferredLeaders returns the node that should lead each partition of a kind. While replicas of the kind move it has only those that were chosen for their load, because each
// move may change the turns of the others. Whether a node is up doesn't matter, so its failure moves only the partitions that it leads. A partition that is being split has
// none: another leader would begin the copy again.
func preferredLeaders(state metadata.State, k *metadata.Kind) map[uint32]uint64 {
	leaders, rotation, moves := map[uint32]uint64{}, placement.NewRotation(k.Name), false
	var candidates []uint64
	for p := range state.KindPartitionsOf(k.Name) {
		moves = moves || p.SettledVersion < p.Version
		candidates = candidates[:0]
		for _, r := range p.Replicas {
			if canLead(state.Node(r.NodeId), k.Name) {
				candidates = append(candidates, r.NodeId)
			}
		}
		leaders[p.Partition] = rotation.Next(candidates)
	}
	if moves {
		clear(leaders)
	}
	for p := range state.KindPartitionsOf(k.Name) {
		switch {
		case isSplitting(state, p):
			delete(leaders, p.Partition)
		case p.PreferredLeader != 0 && canLead(state.Node(p.PreferredLeader), k.Name):
			leaders[p.Partition] = p.PreferredLeader
		}
	}
	return leaders
}
