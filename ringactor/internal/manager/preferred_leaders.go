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

// preferredLeaders returns the node that should lead each partition of a kind. It returns nil while replicas of the kind move, because each move may change the result for
// other partitions. Whether a node is up doesn't matter, so its failure moves only the partitions that it leads.
func preferredLeaders(state metadata.State, k *metadata.Kind) []uint64 {
	leaders, rotation := make([]uint64, k.Partitions), placement.NewRotation(k.Name)
	var candidates []uint64
	for p := range state.KindPartitionsOf(k.Name) {
		if p.SettledVersion < p.Version {
			return nil
		}
		candidates = candidates[:0]
		for _, r := range p.Replicas {
			if canLead(state.Node(r.NodeId), k.Name) {
				candidates = append(candidates, r.NodeId)
			}
		}
		leaders[p.Partition] = rotation.Next(candidates)
	}
	return leaders
}
