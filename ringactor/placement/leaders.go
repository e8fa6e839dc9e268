package placement

import (
	"cmp"
	"slices"
)

// moveLeaders moves leadership away from draining nodes and, with BalanceLeaders, spreads it evenly. It records a move for each partition whose leader has changed.
func (s *solver) moveLeaders(cfg Config) {
	before := make([]uint64, len(s.parts))
	for i := range s.parts {
		before[i] = s.parts[i].Leader
		s.leaveDrainingNode(&s.parts[i])
	}
	if cfg.BalanceLeaders {
		s.spreadLeaders(func(p *part) bool { return len(p.Replicas) > 0 })
	}
	for i := range s.parts {
		p := &s.parts[i]
		if p.Leader == before[i] {
			continue
		}
		reason := LeaderBalance
		if n, ok := s.find(before[i]); ok && !s.nodes[n].eligible() {
			reason = LeaderDrained
		}
		s.recordMove(p, reason)
	}
}

func (s *solver) leaveDrainingNode(p *part) {
	old, ok := s.find(p.Leader)
	if !ok || s.nodes[old].Status != Alive || s.nodes[old].eligible() && p.favours(p.Leader) {
		return
	}
	next := s.elect(p, p.ISR)
	if next < 0 {
		return
	}
	if n := &s.nodes[next]; p.favours(n.ID) && !p.favours(p.Leader) || n.eligible() && !s.nodes[old].eligible() {
		s.setLeader(p, next)
	}
}

// spreadLeaders balances the leaders of the movable partitions. It looks for a path from a loaded node to a less loaded one, in which each node leads a partition that the next could
// lead, and moves these partitions. When no path improves the balance, it is optimal (Harvey et al., Semi-matchings for bipartite graphs and load balancing, theorem 3.1).
func (s *solver) spreadLeaders(movable func(*part) bool) {
	if s.leadersAreEven() {
		return
	}
	g := newLeaderGraph(s, movable)
	for {
		moved := false
		for _, from := range g.byLoad() {
			for {
				path := g.path(from)
				if path == nil {
					break
				}
				g.move(path)
				moved = true
			}
		}
		if !moved {
			return
		}
	}
}

// leadersAreEven reports whether no node could lead one partition more in place of another node, whatever the in-sync sets are.
func (s *solver) leadersAreEven() bool {
	most, least := -1, -1
	for n := range s.nodes {
		if !s.nodes[n].eligible() {
			continue
		}
		if most < 0 || s.compareLeaders(n, s.leaders[n], most, s.leaders[most]) > 0 {
			most = n
		}
		if least < 0 || s.compareNext(n, least) < 0 {
			least = n
		}
	}
	return most < 0 || !s.improves(most, least)
}

// compareLeaders compares the loads of two nodes with the given numbers of leaders, relative to their weights. While one topic is assigned, its shares come first.
func (s *solver) compareLeaders(a int, leadersA uint64, b int, leadersB uint64) int {
	if s.quotas != nil {
		if c := cmp.Compare(s.quotas[a].rank(leadersA), s.quotas[b].rank(leadersB)); c != 0 {
			return c
		}
	}
	return cmp.Compare(leadersA*uint64(max(s.nodes[b].Weight, 1)), leadersB*uint64(max(s.nodes[a].Weight, 1)))
}

// compareNext compares the loads that two nodes would have with one more leader.
func (s *solver) compareNext(a, b int) int {
	return s.compareLeaders(a, s.leaders[a]+1, b, s.leaders[b]+1)
}

// leaderGraph has an edge from node a to node b for every movable partition that a leads and b could lead.
type leaderGraph struct {
	s *solver
	// edges[a*len(nodes)+b] has the partitions of an edge by topic. Partitions that a no longer leads are removed when they are found.
	edges [][]topicEdge
}

type topicEdge struct {
	topic int
	parts []int32
}

func newLeaderGraph(s *solver, movable func(*part) bool) *leaderGraph {
	g := &leaderGraph{s: s, edges: make([][]topicEdge, len(s.nodes)*len(s.nodes))}
	for i := range s.parts {
		if p := &s.parts[i]; movable(p) && len(p.Replicas) > 0 {
			if leader, ok := s.find(p.Leader); ok && s.nodes[leader].eligible() {
				g.add(int32(i), leader)
			}
		}
	}
	return g
}

func (g *leaderGraph) add(i int32, leader int) {
	p := &g.s.parts[i]
	for _, id := range p.ISR {
		to, ok := g.s.find(id)
		if !ok || to == leader || !g.s.nodes[to].eligible() || !p.favours(id) {
			continue
		}
		edge := &g.edges[leader*len(g.s.nodes)+to]
		// The search only matters for partitions that are added again. At first they are added in the order of their topics.
		at, found := slices.BinarySearchFunc(*edge, p.topic, func(e topicEdge, topic int) int { return cmp.Compare(e.topic, topic) })
		if !found {
			*edge = slices.Insert(*edge, at, topicEdge{topic: p.topic})
		}
		(*edge)[at].parts = append((*edge)[at].parts, i)
	}
}

// trim removes partitions that from no longer leads from the front, and reports whether one is left.
func (e *topicEdge) trim(s *solver, from int) bool {
	for len(e.parts) > 0 && s.parts[e.parts[0]].Leader != s.nodes[from].ID {
		e.parts = e.parts[1:]
	}
	return len(e.parts) > 0
}

// hasEdge reports whether from leads a partition that to could lead.
func (g *leaderGraph) hasEdge(from, to int) bool {
	edge := &g.edges[from*len(g.s.nodes)+to]
	for len(*edge) > 0 && !(*edge)[0].trim(g.s, from) {
		*edge = (*edge)[1:]
	}
	return len(*edge) > 0
}

// choosePartition returns a partition of an edge. It prefers the topic with the largest difference between the leaders on from and on to, so that the leaders of one topic are also
// spread over the nodes.
func (g *leaderGraph) choosePartition(from, to int) int32 {
	best, bestGap := int32(-1), 0
	edge := g.edges[from*len(g.s.nodes)+to]
	for i := range edge {
		if !edge[i].trim(g.s, from) {
			continue
		}
		topic := edge[i].topic
		gap := g.s.topicLeaders[topicNode{topic, from}] - g.s.topicLeaders[topicNode{topic, to}]
		if best < 0 || gap > bestGap {
			best, bestGap = edge[i].parts[0], gap
		}
	}
	return best
}

func (g *leaderGraph) byLoad() []int {
	order := make([]int, 0, len(g.s.nodes))
	for n := range g.s.nodes {
		if g.s.nodes[n].eligible() {
			order = append(order, n)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int {
		return g.s.compareNext(b, a)
	})
	return order
}

// path returns the shortest path from a node to one whose load would still be lower with one more leader, nil where there is none. Among paths of equal length it prefers the one to the
// least loaded node.
func (g *leaderGraph) path(from int) []int {
	s := g.s
	previous := make([]int, len(s.nodes))
	for i := range previous {
		previous[i] = -1
	}
	previous[from] = from
	level := []int{from}
	for len(level) > 0 {
		var next []int
		best := -1
		for _, a := range level {
			for b := range s.nodes {
				if previous[b] >= 0 || !g.hasEdge(a, b) {
					continue
				}
				previous[b] = a
				next = append(next, b)
				if s.improves(from, b) && (best < 0 || s.compareNext(b, best) < 0) {
					best = b
				}
			}
		}
		if best >= 0 {
			return pathTo(previous, from, best)
		}
		level = next
	}
	return nil
}

// improves reports whether to would have a lower load with one more leader than from has now, relative to their weights.
func (s *solver) improves(from, to int) bool {
	return s.compareLeaders(to, s.leaders[to]+1, from, s.leaders[from]) < 0
}

func pathTo(previous []int, from, to int) []int {
	path := []int{to}
	for to != from {
		to = previous[to]
		path = append(path, to)
	}
	slices.Reverse(path)
	return path
}

// move moves one partition along each edge of a path. It starts at the end, so that each node still leads the partition that it gives away.
func (g *leaderGraph) move(path []int) {
	for k := len(path) - 1; k > 0; k-- {
		from, to := path[k-1], path[k]
		i := g.choosePartition(from, to)
		g.s.setLeader(&g.s.parts[i], to)
		g.add(i, to)
	}
}
