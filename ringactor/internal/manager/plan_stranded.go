package manager

import (
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// A group is stranded if it has a leader although most of its wanted replicas are down or have lost their data. That
// happens after a restore, or when the nodes that it is moving to fail. Routers then look for the group on the wrong
// nodes, so the controller records its actual voters as the wanted replicas, and plans further moves from there.

// noteStranded remembers the groups in a leader's report that are stranded: they have a leader, but no majority of
// their wanted replicas is up.
func (k *kindPlanner) noteStranded(state metadata.State, from uint64, groups []*partition.UnsettledGroup) {
	for _, g := range groups {
		p := partitionAt(state, g.GetGroup(), g.GetVersion())
		if p != nil && slices.Index(g.GetVoters(), state.Node(from).GetReplica()) == 0 && !k.hasMajority(state, p) {
			k.stranded[g.GetGroup()] = g
		}
	}
}

// isUp reports whether a replica's node runs, with the data directory that the replica belongs to.
func (k *kindPlanner) isUp(state metadata.State, r *metadata.KindReplica) bool {
	n := state.Node(r.NodeId)
	return n.GetReplica() == r.Replica && k.m.monitor.isUp(n)
}

func (k *kindPlanner) hasMajority(state metadata.State, p *metadata.KindPartition) bool {
	up := 0
	for _, r := range p.Replicas {
		if k.isUp(state, r) {
			up++
		}
	}
	return 2*up > len(p.Replicas)
}

// adoptStranded makes the voters of stranded groups their wanted replicas.
func (k *kindPlanner) adoptStranded(t *commandBatch) {
	for _, group := range slices.Sorted(maps.Keys(k.stranded)) {
		if len(t.commands)+2 > maxBatch {
			return
		}
		report := k.stranded[group]
		delete(k.stranded, group)
		p := partitionAt(t.state, group, report.GetVersion())
		if p == nil {
			continue
		}
		kind := t.state.Kind(p.Kind)
		voters := report.GetVoters()[:min(len(report.GetVoters()), max(int(kind.ReplicationFactor), len(p.Replicas)))]
		adopted := &metadata.KindPartition{}
		for n := range t.state.Nodes() {
			if slices.Contains(voters, n.Replica) {
				adopted.Replicas = append(adopted.Replicas, &metadata.KindReplica{NodeId: n.NodeId, Replica: n.Replica})
			}
		}
		if k.hasMajority(t.state, p) || !k.hasMajority(t.state, adopted) {
			continue
		}
		if p.SettledVersion == 0 { // record that the group exists, so that no replica creates it again
			k.m.controller.try(t, &metadata.SettleKindPartition{Kind: p.Kind, Id: kind.Id, Partition: p.Partition, Version: p.Version})
		}
		ids := nodeIDs(adopted.Replicas)
		k.move(t, &placement.ReplicaMove{
			Name: p.Kind, Index: p.Partition, Reason: placement.NodeDown, Replicas: ids, Added: ids, Removed: nodeIDs(p.Replicas),
		})
	}
}
