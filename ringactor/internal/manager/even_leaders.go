package manager

import "slices"

// evenLeaders returns a leader for each partition, so that the nodes lead as equal numbers as their weights and the partitions'
// candidates allow. It begins with the present leaders, and changes few of them. A partition without candidates gets 0.
//
// A node that leads too many may share no partition with the node that leads too few. Then the leaderships move along a chain:
//
//	partition   candidates   present   result
//	0           1 2          1         2
//	1           1 2          1         1
//	2           2 3          2         3
func evenLeaders(candidates [][]uint64, present []uint64, weight func(node uint64) uint32) []uint64 {
	b := leaderBalance{candidates: make([][]*leaderLoad, len(candidates))}
	byID := map[uint64]*leaderLoad{}
	var unled []int
	for p, ids := range candidates {
		for _, id := range ids {
			if byID[id] == nil {
				byID[id] = &leaderLoad{id: id, weight: max(int(weight(id)), 1)}
				b.nodes = append(b.nodes, byID[id])
			}
			b.candidates[p] = append(b.candidates[p], byID[id])
		}
		if slices.Contains(ids, present[p]) {
			byID[present[p]].add(p)
		} else if len(ids) > 0 {
			unled = append(unled, p)
		}
	}
	for _, p := range unled {
		slices.MinFunc(b.candidates[p], compareAfterGain).add(p)
	}
	for b.improve() {
	}
	leaders := make([]uint64, len(candidates))
	for _, n := range b.nodes {
		for _, p := range n.leads {
			leaders[p] = n.id
		}
	}
	return leaders
}

type leaderBalance struct {
	nodes      []*leaderLoad
	candidates [][]*leaderLoad // by partition
}

// leaderLoad is a node with the partitions that it is going to lead.
type leaderLoad struct {
	id     uint64
	weight int
	leads  []int
}

func (n *leaderLoad) add(partition int) { n.leads = append(n.leads, partition) }

// compareAfterGain compares the loads that two nodes would have with one more partition.
func compareAfterGain(a, b *leaderLoad) int {
	return (len(a.leads)+1)*b.weight - (len(b.leads)+1)*a.weight
}

// isRelievedBy reports whether another node, with one more partition, would still have less load than n has now.
func (n *leaderLoad) isRelievedBy(other *leaderLoad) bool {
	return (len(other.leads)+1)*n.weight < len(n.leads)*other.weight
}

// improve relieves the busiest node that can be relieved by one partition. It returns false if there is none.
func (b *leaderBalance) improve() bool {
	if len(b.nodes) == 0 {
		return false
	}
	idlest := slices.MinFunc(b.nodes, compareAfterGain)
	busiestFirst := slices.SortedStableFunc(slices.Values(b.nodes), func(x, y *leaderLoad) int { return len(y.leads)*x.weight - len(x.leads)*y.weight })
	return slices.ContainsFunc(busiestFirst, func(n *leaderLoad) bool { return n.isRelievedBy(idlest) && b.relieve(n, idlest) })
}

// handoff is a link of a chain: a node gets a partition from another.
type handoff struct {
	from      *leaderLoad
	partition int
}

// relieve searches breadth first for the shortest chain from a node to the idlest one that it can reach, and moves
// the leaderships along it if that helps. No node is idler than idlest.
func (b *leaderBalance) relieve(busy, idlest *leaderLoad) bool {
	reached, best := map[*leaderLoad]handoff{busy: {}}, busy
	for queue := []*leaderLoad{busy}; len(queue) > 0 && compareAfterGain(best, idlest) > 0; queue = queue[1:] {
		for _, p := range queue[0].leads {
			for _, n := range b.candidates[p] {
				if _, seen := reached[n]; seen {
					continue
				}
				reached[n], queue = handoff{queue[0], p}, append(queue, n)
				if compareAfterGain(n, best) < 0 {
					best = n
				}
			}
		}
	}
	if !busy.isRelievedBy(best) {
		return false
	}
	for n := best; n != busy; n = reached[n].from {
		h := reached[n]
		h.from.leads = slices.DeleteFunc(h.from.leads, func(p int) bool { return p == h.partition })
		n.add(h.partition)
	}
	return true
}
