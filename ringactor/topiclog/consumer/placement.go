package consumer

import (
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// hosts lists the nodes that can run a consumer, in ascending order.
type hosts []uint64

// hostsOf leaves out the nodes that drain, unless there are no others.
func hostsOf(state metadata.State, kind string) hosts {
	var staying, draining hosts
	for n := range state.Nodes() {
		switch {
		case n.State != metadata.NodeAlive || !slices.Contains(n.Kinds, kind):
		case n.Drain:
			draining = append(draining, n.NodeId)
		default:
			staying = append(staying, n.NodeId)
		}
	}
	if len(staying) == 0 {
		return draining
	}
	return staying
}

// choose returns the node that runs a partition, or 0 while it has no leader or no host. It prefers the leader, and then the
// in-sync replicas. Among equals it uses rendezvous hashing, so that a node which comes or goes moves only its own share.
// With the hosts 2, 3 and 4, the leader 1 and the in-sync set 1, 2 and 3, the hash decides between 2 and 3.
func (h hosts) choose(partition uint32, leader uint64, inSync []uint64) (chosen uint64) {
	if leader == 0 || slices.Contains(h, leader) {
		return leader
	}
	var best uint64
	for _, id := range h {
		score := xxhash.Sum64(fmt.Appendf(nil, "%d/%d", partition, id)) >> 1
		if slices.Contains(inSync, id) {
			score |= 1 << 63
		}
		if score >= best {
			chosen, best = id, score
		}
	}
	return chosen
}
