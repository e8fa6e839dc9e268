package cluster

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// AppendListed appends to an empty list the replicas of a partition that clients are told about: the leader, then the
// other in-sync replicas, and then the rest.
//
// It stops at the replication factor. The cluster moves replicas by itself, and tools would take the additional copy
// of a move for a changed factor.
func AppendListed(listed []uint64, p *metadata.Partition, factor int) []uint64 {
	for _, nodes := range [...][]uint64{{p.Leader}, p.Isr, p.Replicas} {
		for _, node := range nodes {
			if node != 0 && len(listed) < factor && !slices.Contains(listed, node) {
				listed = append(listed, node)
			}
		}
	}
	return listed
}

// ReplicaIn returns the broker in a rack from which clients should read a partition, or false if this node is as good
// as any.
//
// It names only a replica that Metadata lists. Java's client would ignore another one and ask here again, for ever.
func (v *View) ReplicaIn(rack string, key topic.Key) (broker int32, isBetter bool) {
	p := v.State.Partition(key.Topic, key.Partition)
	return v.replicaIn(rack, p, int(v.State.Topic(key.Topic).GetReplicationFactor()))
}

func (v *View) replicaIn(rack string, p *metadata.Partition, factor int) (broker int32, isBetter bool) {
	if p == nil || v.IsShared {
		return 0, false
	}
	nearby := slices.DeleteFunc(AppendListed(make([]uint64, 0, metadata.MaxReplicationFactor), p, factor),
		func(node uint64) bool { return !v.isInRack(BrokerID(node), rack) || !keepsUp(p, node) })
	isSelf := func(node uint64) bool { return BrokerID(node) == v.Self.NodeID }
	switch {
	case len(nearby) == 0, slices.ContainsFunc(nearby, isSelf):
		return 0, false
	case nearby[0] == p.Leader:
		return BrokerID(p.Leader), true
	}
	return BrokerID(nearby[int(p.Partition)%len(nearby)]), true
}

// isInRack is false for a broker that takes no clients, because it is dead or about to stop.
func (v *View) isInRack(broker int32, rack string) bool {
	return slices.ContainsFunc(v.List, func(b Broker) bool {
		return b.NodeID == broker && b.Rack != nil && *b.Rack == rack
	})
}

// keepsUp leaves out the replicas that stay in the in-sync set only because it must not shrink below its minimum.
func keepsUp(p *metadata.Partition, node uint64) bool {
	return slices.Contains(p.Isr, node) && !slices.Contains(p.Lagging, node) &&
		!slices.Contains(p.Unconfirmed, node) && !slices.Contains(p.Unreachable, node)
}
