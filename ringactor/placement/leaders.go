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
// The ceilings of the topics come first: no path adds to their excess.
func (s *solver) spreadLeaders(movable func(*part) bool) {
	s.spreadTopics(movable)
	if s.leadersAreEven() {
		return
	}
	g := newLeaderGraph(s, movable)
	for moved := true; moved; {
		moved = false
		for _, from := range s.byLoad() {
			for {
				path := g.path(from)
				if path == nil {
					break
				}
				g.move(path)
				moved = true
			}
		}
	}
	if g.blocked {
		s.balanceThroughFullNodes(movable)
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
	// edges[a*len(nodes)+b] has the partitions of an edge. Those that can't move along it are removed when they are found.
	edges   [][]int32
	blocked bool   // a ceiling has removed a partition from an edge
	choices uint64 // calls of choosePartition
}

func newLeaderGraph(s *solver, movable func(*part) bool) *leaderGraph {
	g := &leaderGraph{s: s, edges: make([][]int32, len(s.nodes)*len(s.nodes))}
	for i := range s.parts {
		if leader, ok := s.movableLeader(&s.parts[i], movable); ok {
			g.add(int32(i), leader)
		}
	}
	return g
}

func (g *leaderGraph) add(i int32, leader int) {
	p := &g.s.parts[i]
	for _, id := range p.ISR {
		if to, ok := g.s.successor(p, id); ok {
			edge := &g.edges[leader*len(g.s.nodes)+to]
			*edge = append(*edge, i)
		}
	}
}

// canMove reports whether from still leads a partition, and can give it away without adding to its topic's excess over the ceilings.
func (g *leaderGraph) canMove(i int32, from, to int) bool {
	p := &g.s.parts[i]
	if p.Leader != g.s.nodes[from].ID {
		return false
	}
	fits := g.s.room(p, to) > 0 || g.s.room(p, from) < 0
	g.blocked = g.blocked || !fits
	return fits
}

// hasEdge reports whether from leads a partition that to could lead. That partition is then the first of the edge.
func (g *leaderGraph) hasEdge(from, to int) bool {
	edge := &g.edges[from*len(g.s.nodes)+to]
	for len(*edge) > 0 && !g.canMove((*edge)[0], from, to) {
		*edge = (*edge)[1:]
	}
	return len(*edge) > 0
}

// sampleSize is how many partitions of an edge choosePartition compares at most.
const sampleSize = 32

// choosePartition returns a partition of an edge. It prefers the topic with the largest difference between the leaders on from and on to, so that the leaders of one topic are also
// spread over the nodes. Of a long edge it compares an evenly spaced sample.
func (g *leaderGraph) choosePartition(from, to int) int32 {
	gapOf := func(i int32) int {
		return g.s.topicLeaders(&g.s.parts[i], from) - g.s.topicLeaders(&g.s.parts[i], to)
	}
	edge := g.edges[from*len(g.s.nodes)+to]
	best, bestGap := edge[0], gapOf(edge[0])
	step := (len(edge) + sampleSize - 1) / sampleSize
	g.choices++
	for at := int(mix(g.choices) % uint64(step)); at < len(edge); at += step {
		i := edge[at]
		if !g.canMove(i, from, to) {
			continue
		}
		if gap := gapOf(i); gap > bestGap || gap == bestGap && g.s.parts[i].topic < g.s.parts[best].topic {
			best, bestGap = i, gap
		}
	}
	return best
}

// byLoad returns the eligible nodes, the most loaded first.
func (s *solver) byLoad() []int {
	order := make([]int, 0, len(s.nodes))
	for n := range s.nodes {
		if s.nodes[n].eligible() {
			order = append(order, n)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return s.compareLeaders(b, s.leaders[b], a, s.leaders[a]) })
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
