package manager

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/placement/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// assign chooses the replicas and leaders of a topic's new partitions, from first to end-1.
func (c *controller) assign(t *metadata.Topic, first, end uint32) ([]*metadata.Assignment, *partition.Failed) {
	cluster := c.cluster(c.m.cache.state)
	nodes, up := c.takers(cluster, t)
	table := partitionTable(cluster.State)
	if t.Tracked {
		table = trackedTable(cluster.State)
	}
	for i := first; i < end; i++ {
		table = append(table, placement.Partition{Topic: t.Name, Index: i, ReplicationFactor: int(t.ReplicationFactor), MinISR: int(t.MinIsr), ImmediateSync: true})
	}
	isNew := func(topic string, index uint32) bool { return topic == t.Name && index >= first }
	plan, err := placement.SolveFavouring(table, nodes, placement.Config{}, func(topic string, index uint32) []uint64 {
		if isNew(topic, index) {
			return up
		}
		return nil
	})
	if err != nil {
		return nil, failed(partition.CodeUnavailable, "%v", err)
	}
	for _, s := range plan.Stuck {
		if isNew(s.Topic, s.Index) && t.Tracked {
			return nil, failed(partition.CodeNotEnoughNodes, "topic %q: %s that declare it", t.Name, s.Cause)
		} else if isNew(s.Topic, s.Index) {
			return nil, failed(partition.CodeNotEnoughNodes, "topic %q: %s", t.Name, s.Cause)
		}
	}
	var assignments []*metadata.Assignment
	for i := range plan.Moves {
		if move := &plan.Moves[i]; move.Reason == placement.Assign {
			assignments = append(assignments, &metadata.Assignment{Partition: move.Index, Replicas: move.Replicas, Leader: move.Leader})
		}
	}
	return assignments, nil
}

// takers returns all nodes, weighted so that only suitable nodes get new replicas of a topic, and the ids of the nodes
// that can lead at once. If the live nodes are fewer than the replication factor but reach the topic's MinIsr, nodes
// that are down get the other replicas, because they may only be restarting. Nodes whose replicas keep failing get
// none while there are enough others.
func (c *controller) takers(cluster *topicelections.Cluster, t *metadata.Topic) (nodes []placement.Node, up []uint64) {
	nodes = c.nodes(cluster.State)
	var away, withoutActors []int
	for i, n := range cluster.Nodes {
		switch runs := cluster.State.Runs(cluster.State.Node(n.ID), t); {
		case n.Drain || n.Weight == 0 || n.Status == placement.Lost:
		case runs && n.Status == placement.Alive:
			up = append(up, n.ID)
		case runs:
			away = append(away, i)
		default:
			if nodes[i].Weight = 0; !t.Tracked && n.Status == placement.Alive {
				withoutActors = append(withoutActors, i)
			}
		}
	}
	for _, id := range cluster.Avoided {
		if at := slices.Index(up, id); at >= 0 && t.Tracked && len(up) > int(t.ReplicationFactor) {
			up = slices.Delete(up, at, at+1)
			nodes[slices.IndexFunc(nodes, func(n placement.Node) bool { return n.ID == id })].Weight = 0
		}
	}
	if len(up)+len(withoutActors) < int(t.MinIsr) {
		away = nil
	}
	spare := slices.Concat(withoutActors, away)
	if missing := int(t.ReplicationFactor) - len(up); missing > 0 && missing <= len(spare) {
		for _, i := range spare[:missing] {
			nodes[i].Status, nodes[i].Weight = placement.Alive, cluster.Nodes[i].Weight
		}
	}
	return nodes, up
}

// trackedTable returns the partitions of tracked topics, with the replicas that they will have after their current moves.
func trackedTable(s metadata.State) (table []placement.Partition) {
	for t := range s.Topics() {
		if !t.Tracked {
			continue
		}
		for p := range s.PartitionsOf(t.Name) {
			nodes := p.Target()
			leader := nodes[max(0, slices.Index(nodes, p.Leader))]
			table = append(table, placement.Partition{Topic: t.Name, Index: p.Partition, Leader: leader, Replicas: nodes, ISR: nodes})
		}
	}
	return table
}
