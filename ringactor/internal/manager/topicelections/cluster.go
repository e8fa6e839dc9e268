package topicelections

import (
	"cmp"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// Presence is what the controller knows about the registered process of a node. It changes at once, while the
// node's state in the metadata changes only after the grace period.
type Presence uint8

const (
	// Down means that the process has exited, or that the membership has declared it dead.
	Down Presence = iota
	// Unheard means that the membership doesn't know the node yet. It keeps its roles, and gets no new roles.
	Unheard
	// Leaving means that the process is stopping, and can still resign.
	Leaving
	// Up means that the process runs.
	Up
	// Retiring means that the process runs, but is about to stop. It counts as up, and leads only where no other node can.
	Retiring
)

// Cluster is what the planner knows of the cluster: the metadata, and which nodes are up.
type Cluster struct {
	State metadata.State
	// Nodes lists the registered nodes in the order of their ids.
	Nodes    []placement.Node
	Presence map[uint64]Presence
	// Slow lists the nodes that would delay writes as leaders.
	Slow map[uint64]leaderrank.Slowness
	// Links says which running nodes can't reach each other.
	Links Links
	// Rooms has the reports of the nodes that have disks for logs. Nobody changes the map.
	Rooms map[uint64]*Room
	// Troubles says which replicas and nodes keep failing. See [Planner.CurrentTroubles].
	Troubles
}

func (c *Cluster) node(id uint64) placement.Node {
	if i, ok := slices.BinarySearchFunc(c.Nodes, id, func(n placement.Node, id uint64) int { return cmp.Compare(n.ID, id) }); ok {
		return c.Nodes[i]
	}
	return placement.Node{ID: id, Status: placement.Left}
}

// IsUp reports whether a node's process runs and isn't stopping.
func (c *Cluster) IsUp(node uint64) bool { return c.Presence[node] >= Up }

// AnyRetires reports whether the presence of any node is [Retiring].
func (c *Cluster) AnyRetires() bool {
	return slices.ContainsFunc(c.Nodes, func(n placement.Node) bool { return c.Presence[n.ID] == Retiring })
}

// Staying returns the candidates that aren't [Retiring], or all if there are none.
func (c *Cluster) Staying(candidates []uint64) []uint64 {
	return prefer(candidates, func(node uint64) bool { return c.Presence[node] != Retiring })
}

// LeaderRuns reports whether the process that was elected may still be leading a partition.
func (c *Cluster) LeaderRuns(p *metadata.Partition) bool {
	return c.Presence[p.Leader] != Down && c.State.Node(p.Leader).GetGeneration() == p.LeaderGeneration
}

// Restrict makes up a kind name and adds it to the allowed nodes. As a placement.ReplicaSet.Kind, the name confines
// replicas to those nodes. It is "" if all nodes are allowed. Topics with the same nodes share a name, which keeps the
// placement fast.
func (c *Cluster) Restrict(allowed func(placement.Node) bool) string {
	isAllowed := make([]byte, len(c.Nodes))
	for i, n := range c.Nodes {
		if allowed(n) {
			isAllowed[i] = 1
		}
	}
	if !slices.Contains(isAllowed, 0) {
		return ""
	}
	kind := string(isAllowed) // no real kind can have such a name
	for i := range c.Nodes {
		if n := &c.Nodes[i]; isAllowed[i] == 1 && !slices.Contains(n.Kinds, kind) {
			n.Kinds = append(slices.Clip(n.Kinds), kind)
		}
	}
	return kind
}

// mustLeave reports whether replicas have to move away from a node. restriction is their result of [Cluster.Restrict].
func (c *Cluster) mustLeave(id uint64, restriction string) bool {
	n := c.node(id)
	return n.Drain || n.Status == placement.Lost || n.Status == placement.Left || restriction != "" && !slices.Contains(n.Kinds, restriction)
}

// IsHeld reports whether a partition stays out of the placement, because an operator has chosen its replicas
// and nothing is wrong with them.
func (c *Cluster) IsHeld(p *metadata.Partition, set placement.ReplicaSet) bool {
	return p.Pinned && len(set.Replicas) == set.Factor && !slices.ContainsFunc(set.Replicas, func(id uint64) bool { return c.mustLeave(id, set.Kind) })
}

// Shrink chooses the replicas that stay when a partition has more than its replication factor.
func (c *Cluster) Shrink(p *metadata.Partition, set placement.ReplicaSet) (kept []uint64) {
	for len(kept) < set.Factor {
		best := filter(set.Replicas, func(id uint64) bool { return !slices.Contains(kept, id) })
		best = prefer(best, func(id uint64) bool { return c.IsUp(id) && slices.Contains(p.Isr, id) })
		best = prefer(best, func(id uint64) bool { return !c.mustLeave(id, set.Kind) })
		best = prefer(best, func(id uint64) bool { return c.isSound(p, id) })
		best = leastFlawed(p, best)
		best = prefer(best, func(id uint64) bool {
			return !slices.ContainsFunc(kept, func(other uint64) bool { return c.node(other).Zone == c.node(id).Zone })
		})
		best = prefer(best, func(id uint64) bool {
			n := c.node(id)
			return n.Rack == "" || !slices.ContainsFunc(kept, func(other uint64) bool { return c.node(other).Zone == n.Zone && c.node(other).Rack == n.Rack })
		})
		best = prefer(best, func(id uint64) bool { return id == p.Leader })
		kept = append(kept, best[int(p.Partition)%len(best)])
	}
	return kept
}

// Favourites returns the best of the candidates for leading a partition. zone is the preferred one, or "".
func (c *Cluster) Favourites(p *metadata.Partition, zone string, candidates []uint64) []uint64 {
	return c.best(p, zone, candidates, nil)
}

// best is Favourites with a function that returns [leaderrank.Standing.Reach], or nil. The solver balances among the
// result. Because it also avoids draining nodes, most partitions need no ranking.
func (c *Cluster) best(p *metadata.Partition, zone string, candidates []uint64, reach func(node uint64) int) []uint64 {
	if len(p.Failing) == 0 && p.PreferredLeader == 0 && len(c.Slow) == 0 && zone == "" && reach == nil {
		return candidates
	}
	best, _ := leaderrank.Best(candidates, p.Leader, func(id uint64) leaderrank.Standing {
		n, chosen := c.node(id), id == p.PreferredLeader
		s := leaderrank.Standing{
			Unable: slices.Contains(p.Failing, id), Draining: n.Drain || n.Weight == 0 && !chosen, Slowness: c.Slow[id], Zone: n.Zone,
			Chosen: chosen && !n.Drain, Outside: zone != "" && (n.Zone != zone || n.Status != placement.Alive),
		}
		if reach != nil {
			s.Reach = reach(id)
		}
		return s
	})
	return best
}

// filter returns the wanted nodes. Mostly all are, and then the result is the argument itself.
func filter(nodes []uint64, wanted func(uint64) bool) []uint64 {
	unwanted := func(id uint64) bool { return !wanted(id) }
	if !slices.ContainsFunc(nodes, unwanted) {
		return slices.Clip(nodes)
	}
	return slices.DeleteFunc(slices.Clone(nodes), unwanted)
}

// prefer returns the wanted nodes, or all if none is wanted.
func prefer(nodes []uint64, wanted func(uint64) bool) []uint64 {
	if some := filter(nodes, wanted); len(some) > 0 {
		return some
	}
	return nodes
}
