package manager

import (
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// assign chooses the replicas and leaders of a topic's new partitions, from first to end-1.
func (c *controller) assign(t *metadata.Topic, first, end uint32) ([]*metadata.Assignment, *partition.Failed) {
	cluster := c.cluster(c.m.cache.state)
	nodes, up := c.takers(cluster, t)
	// If every node gets every partition, other weights would save no room, and only make the leaders uneven.
	if t.Tracked && len(up) > int(t.ReplicationFactor) {
		cluster.WeighByRoom(t.Name, nodes)
	}
	others := maps.Clone(c.tracked.Loads(cluster.State, t.Tracked))
	table := make([]placement.Partition, 0, end)
	for p := range cluster.State.PartitionsOf(t.Name) { // with the replicas that it will have after its move
		replicas := p.Target()
		leader := replicas[max(0, slices.Index(replicas, p.Leader))]
		table = append(table, placement.Partition{Topic: t.Name, Index: p.Partition, Leader: leader, Replicas: replicas, ISR: replicas})
		for _, node := range replicas {
			load := others[node]
			if load.Replicas--; node == leader {
				load.Leaders = max(0, load.Leaders-1)
			}
			others[node] = load
		}
	}
	for i := first; i < end; i++ {
		table = append(table, placement.Partition{Topic: t.Name, Index: i, ReplicationFactor: int(t.ReplicationFactor), MinISR: int(t.MinIsr), ImmediateSync: true})
	}
	plan, err := placement.AssignTopic(table, nodes, others, up)
	if err != nil {
		return nil, failed(partition.CodeUnavailable, "%v", err)
	}
	for _, s := range plan.Stuck {
		if s.Index >= first && t.Tracked {
			return nil, failed(partition.CodeNotEnoughNodes, "topic %q: %s that can store it", t.Name, s.Cause)
		} else if s.Index >= first {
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
	for _, id := range c.tracked.Avoided {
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
