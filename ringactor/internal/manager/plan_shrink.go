package manager

import (
	"cmp"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// shrink removes the surplus replicas of kinds whose replication factor was lowered, and reports whether it removed
// any. That copies no data, so the limit on concurrent moves doesn't apply.
func (k *kindPlanner) shrink(t *commandBatch) bool {
	state, before := t.state, len(t.commands)
	var loads map[uint64]int
	for kind := range state.Kinds() {
		for p := range state.KindPartitionsOf(kind.Name) {
			if len(p.Replicas) <= int(kind.ReplicationFactor) || p.SettledVersion == 0 || t.isFull() || !k.hasMajority(state, p) {
				continue
			}
			if loads == nil {
				loads = countReplicas(state)
			}
			move := &placement.ReplicaMove{Name: p.Kind, Index: p.Partition, Reason: placement.ReplicaSurplus}
			kept := slices.Clone(p.Replicas)
			for len(kept) > int(kind.ReplicationFactor) {
				r := k.leastUseful(state, kind.Name, kept, loads)
				kept = slices.DeleteFunc(kept, func(o *metadata.KindReplica) bool { return o == r })
				move.Removed = append(move.Removed, r.NodeId)
				loads[r.NodeId]--
			}
			move.Replicas = nodeIDs(kept)
			k.move(t, move)
		}
	}
	return len(t.commands) > before
}

// countReplicas returns the number of wanted replicas of kinds on each node.
func countReplicas(state metadata.State) map[uint64]int {
	loads := map[uint64]int{}
	for p := range state.KindPartitions() {
		for _, r := range p.Replicas {
			loads[r.NodeId]++
		}
	}
	return loads
}

// leastUseful returns the replica to remove first. It prefers a replica that is down, then one that can't lead, then
// one in the zone and the rack with the most replicas, and finally one on the node with the most replicas for its weight.
func (k *kindPlanner) leastUseful(state metadata.State, kind string, replicas []*metadata.KindReplica, loads map[uint64]int) *metadata.KindReplica {
	rank := func(r *metadata.KindReplica) int {
		n := state.Node(r.NodeId)
		switch {
		case !k.isUp(state, r):
			return len(replicas) + 2
		case !canLead(n, kind):
			return len(replicas) + 1
		}
		inZone := 0
		for _, other := range replicas {
			if state.Node(other.NodeId).Zone == n.Zone {
				inZone++
			}
		}
		return inZone
	}
	inRack := func(r *metadata.KindReplica) (count int) {
		for _, other := range replicas {
			if a, b := state.Node(r.NodeId), state.Node(other.NodeId); other == r || a.Rack != "" && a.Rack == b.Rack && a.Zone == b.Zone {
				count++
			}
		}
		return count
	}
	return slices.MaxFunc(replicas, func(a, b *metadata.KindReplica) int {
		weightA, weightB := int(state.Node(a.NodeId).Weight), int(state.Node(b.NodeId).Weight)
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(inRack(a), inRack(b)), cmp.Compare(loads[a.NodeId]*weightB, loads[b.NodeId]*weightA))
	})
}
