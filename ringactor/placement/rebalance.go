package placement

import (
	"math"
	"slices"
)

// balance brings the nodes to their targets, as far as possible, with the fewest moves. This is a minimum-cost flow: a unit of flow is a replica, the nodes are its sources and sinks, and
// the cost counts the replicas that are not where they were before. Each step moves one replica along each edge of a shortest path (successive shortest paths; Ahuja, Magnanti and Orlin,
// Network Flows, section 9.7). Usually all paths have one edge, and no search is needed.
//
// No step adds to a topic's excess over the ceilings. The flow doesn't model them, so where they get in the way, the result can have more moves than necessary.
func (s *replicaSolver) balance() {
	if !s.unbalanced() {
		return
	}
	b := newReplicaBalancer(s)
	above := func(n int32) bool { return s.loads[n] > s.target[n] }
	below := func(n int32) bool { return s.loads[n] < s.target[n] }
	for again := true; again; {
		again = false
		for b.improve(replicaGoal{above, below}) {
			again = true
		}
		// Moves may have made room for partitions that were skipped.
		again = again && s.topics != nil && s.unbalanced()
		b.next[twiceTheShare] = nil
	}
	for !s.spreading && !s.onlyNew && b.evenOutZones() {
	}
	for !s.spreading && b.retarget() {
	}
}

func (s *replicaSolver) unbalanced() bool {
	for n := range s.nodes {
		if s.eligible(int32(n)) && s.loads[n] != s.target[n] {
			return true
		}
	}
	return false
}

func (s *replicaSolver) eligible(n int32) bool { return s.nodes[n].eligible() }

// replicaGoal selects the nodes between which a path improves the balance.
type replicaGoal struct{ source, sink func(int32) bool }

// replicaBalancer finds partitions that can move a replica from one node to another.
type replicaBalancer struct {
	s *replicaSolver
	// home and away have, for each node, the partitions with a replica on it that was there before, and that was not. A partition is added again with each change. Entries can be outdated.
	home, away [][]int32
	// next has, for each ceiling and each pair of nodes, the first entries that may be able to move.
	next    [twiceTheShare + 1][]cursors
	changed []int32 // partitions that balance has changed, or that were changed before
}

type cursors struct{ home, away int32 }

func newReplicaBalancer(s *replicaSolver) *replicaBalancer {
	n := len(s.nodes)
	b := &replicaBalancer{s: s, home: make([][]int32, n), away: make([][]int32, n)}
	// Steps of the golden ratio visit the partitions so that each part of the list has a similar mix of topics.
	count := len(s.parts)
	step := max(1, int(uint64(count)*618_034/1_000_000))
	for gcd(step, count) != 1 {
		step++
	}
	for k, i := 0, 0; k < count; k, i = k+1, (i+step)%count {
		b.add(int32(i))
	}
	for node := range b.home {
		b.putOwnedLast(node)
	}
	return b
}

// putOwnedLast makes a node give up the partitions that it owns after all others.
func (b *replicaBalancer) putOwnedLast(node int) {
	var owned []int32
	others := slices.DeleteFunc(b.home[node], func(i int32) bool {
		isOwned := b.s.sets[i].Owner == b.s.nodes[node].ID
		if isOwned {
			owned = append(owned, i)
		}
		return isOwned
	})
	b.home[node] = append(others, owned...)
}

func gcd(a, b int) int {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

func (b *replicaBalancer) add(i int32) {
	originals := b.s.originals(i)
	if b.s.onlyNew && len(originals) > 0 {
		return
	}
	for _, n := range b.s.replicas(i) {
		if !b.s.eligible(n) {
			continue
		}
		if slices.Contains(originals, n) {
			b.home[n] = append(b.home[n], i)
		} else {
			b.away[n] = append(b.away[n], i)
		}
	}
	if b.s.parts[i].changed {
		b.changed = append(b.changed, i)
	}
}

// canMove reports whether a partition can replace its replica on one node by one on another.
func (b *replicaBalancer) canMove(i, from, to int32) bool {
	s := b.s
	c := &s.classes[s.parts[i].class]
	replicas := s.replicas(i)
	return c.up[to] && !slices.Contains(replicas, to) && slices.Contains(replicas, from) &&
		(s.zone[from] == s.zone[to] || c.limit >= c.factor || s.inZone(s.replicas(i), s.zone[to]) < c.limit) &&
		(s.rack[from] == s.rack[to] || s.rackExcess(c, replicas, from, to) == 0)
}

// replicaEdge moves the replica of a partition from one node to another.
type replicaEdge struct {
	from, to, partition int32
	cost                int // change of the number of replicas that are not where they were, -1 to 1
}

// edge returns a cheap way to move some replica between two nodes. It doesn't return moves back to a node that had the replica before, which returns has.
func (b *replicaBalancer) edge(from, to int32, c ceiling) (replicaEdge, bool) {
	if b.next[c] == nil {
		b.next[c] = make([]cursors, len(b.s.nodes)*len(b.s.nodes))
	}
	next := &b.next[c][int(from)*len(b.s.nodes)+int(to)]
	if i, ok := b.first(b.away[from], &next.away, from, to, false, c); ok {
		return replicaEdge{from, to, i, 0}, true
	}
	i, ok := b.first(b.home[from], &next.home, from, to, true, c)
	return replicaEdge{from, to, i, 1}, ok
}

// first returns the first partition of a list that can move. Those before it are skipped from now on: until they change and are added again, they still can't, unless a ceiling was the cause.
func (b *replicaBalancer) first(list []int32, next *int32, from, to int32, home bool, c ceiling) (int32, bool) {
	for ; int(*next) < len(list); *next++ {
		i := list[*next]
		originals := b.s.originals(i)
		if slices.Contains(originals, from) == home && !slices.Contains(originals, to) && b.canMove(i, from, to) && b.s.room(i, to, c) > 0 {
			return i, true
		}
	}
	return 0, false
}

// returns calls f for each move of a replica to a node that had one of the partition before.
func (b *replicaBalancer) returns(c ceiling, f func(replicaEdge)) {
	for _, i := range b.changed {
		originals := b.s.originals(i)
		for _, to := range originals {
			if !b.s.eligible(to) || slices.Contains(b.s.replicas(i), to) {
				continue
			}
			for _, from := range b.s.replicas(i) {
				if b.s.eligible(from) && b.canMove(i, from, to) && b.s.room(i, to, c) > 0 {
					cost := -1
					if slices.Contains(originals, from) {
						cost = 0
					}
					f(replicaEdge{from, to, i, cost})
				}
			}
		}
	}
}

func (b *replicaBalancer) move(e replicaEdge) {
	b.s.replace(e.partition, e.from, e.to)
	b.add(e.partition)
}

// follow makes the moves of a path and reports true, unless they conflict with each other or add to the excess over the ceilings.
func (b *replicaBalancer) follow(path []replicaEdge) bool {
	s := b.s
	made, excess := 0, 0
	for ; made < len(path) && b.canMove(path[made].partition, path[made].from, path[made].to); made++ {
		e := path[made]
		if s.room(e.partition, e.to, twiceTheShare) <= 0 && !s.sets[e.partition].Pinned {
			excess++
		}
		if s.room(e.partition, e.from, twiceTheShare) < 0 && !s.sets[e.partition].Pinned {
			excess--
		}
		s.replace(e.partition, e.from, e.to)
	}
	if made < len(path) || made == 0 || excess > 0 {
		for _, e := range slices.Backward(path[:made]) {
			s.replace(e.partition, e.to, e.from)
		}
		return false
	}
	for _, e := range path {
		b.add(e.partition)
	}
	return true
}

// pathSearch says which edges a search for a path uses.
type pathSearch struct {
	ceiling ceiling
	returns bool // also those back to a node that had the replica before, which take long to list
}

// searches returns the searches to try, in order. One that ignores the ceilings finds the cheapest path, and also paths on which a full node both gets and gives a replica of a topic. After
// topics were spread, it would mostly find ways to undo that.
func (b *replicaBalancer) searches() []pathSearch {
	switch {
	case b.s.topics == nil:
		return []pathSearch{{twiceTheShare, true}}
	case b.s.spreading:
		return []pathSearch{{twiceTheShare, false}, {twiceTheShare, true}, {noCeiling, false}}
	}
	return []pathSearch{{noCeiling, true}, {twiceTheShare, true}, {twiceTheShare, false}}
}

// improve moves replicas from a source to a sink, and reports whether it has changed anything.
func (b *replicaBalancer) improve(goal replicaGoal) bool {
	if b.s.spreading && b.moveDirectly(goal, 0) {
		return true
	}
	if (b.s.spreading || b.leastCost(goal) >= 1) && b.moveDirectly(goal, 1) {
		return true
	}
	for _, search := range b.searches() {
		if path, length := b.shortestPath(goal, search); b.follow(path) {
			b.moveDirectly(goal, length>>hopBits) // the next paths cost at least as much
			return true
		}
	}
	return false
}

// leastCost returns a lower bound of the cost of a path. All paths together cost at least as many moves as the nodes have lost replicas.
func (b *replicaBalancer) leastCost(goal replicaGoal) int {
	s := b.s
	source, sink := 1, 0
	for n := range int32(len(s.nodes)) {
		if s.eligible(n) && goal.source(n) && s.loads[n] > s.before[n] {
			source = 0 // a replica that has moved moves on
		}
		if s.eligible(n) && goal.sink(n) && s.loads[n] < s.before[n] {
			sink = -1 // a replica moves back
		}
	}
	return source + sink + lostReplicas(s.before, s.loads) - s.removed
}

// lostReplicas returns how many replicas the nodes lose that have fewer after than before. At least so many must move.
func lostReplicas(before, after []int) int {
	lost := 0
	for n := range before {
		lost += max(0, before[n]-after[n])
	}
	return lost
}

// moveDirectly moves replicas from sources to sinks as long as one move with at most the given cost is enough. It prefers topics of which the sink has less than its share.
func (b *replicaBalancer) moveDirectly(goal replicaGoal, cost int) bool {
	moved := b.s.topics != nil && b.moveBelow(onceTheShare, goal, cost)
	return b.moveBelow(twiceTheShare, goal, cost) || moved
}

func (b *replicaBalancer) moveBelow(c ceiling, goal replicaGoal, cost int) bool {
	moved := false
	for from := range int32(len(b.s.nodes)) {
		for to := range int32(len(b.s.nodes)) {
			for b.s.eligible(from) && b.s.eligible(to) && from != to && goal.source(from) && goal.sink(to) {
				e, ok := b.edge(from, to, c)
				if !ok || e.cost > cost {
					break
				}
				b.move(e)
				moved = true
			}
		}
	}
	return moved
}

// evenOutZones moves a replica if a zone is still outside its bounds, and reports whether it did. With mixed replication factors, the nodes whose shares were rounded up may
// be unable to reach their targets together. Any other node of the same rack then stands in, within its own bounds.
func (b *replicaBalancer) evenOutZones() bool {
	s := b.s
	inZone := make([]int, s.zones)
	rackNeeds := make([]int, len(s.racks))
	for n := range int32(len(s.nodes)) {
		if !s.eligible(n) && s.need(n) != 0 { // the others shouldn't make up for a node that is down
			return false
		}
		inZone[s.zone[n]] += s.loads[n]
		rackNeeds[s.rack[n]] += s.need(n)
	}
	isUneven := false
	for zone, within := range s.zoneBounds {
		isUneven = isUneven || inZone[zone] < within.low || inZone[zone] > within.high
	}
	if !isUneven {
		return false
	}
	canGive := func(n int32) bool { return rackNeeds[s.rack[n]] < 0 && s.loads[n] > s.nodeBounds[n].low }
	canGet := func(n int32) bool { return rackNeeds[s.rack[n]] > 0 && s.loads[n] < s.nodeBounds[n].high }
	path, _ := b.shortestPath(replicaGoal{canGive, canGet}, pathSearch{twiceTheShare, true})
	return b.follow(path)
}

// retarget looks for another choice of the nodes whose share is rounded up, which saves a move. Only partitions that can't move directly make this possible.
func (b *replicaBalancer) retarget() bool {
	s := b.s
	if s.removed <= lostReplicas(s.before, s.target) {
		return false
	}
	inZone, inRack := make([]int, s.zones), make([]int, len(s.racks))
	for n := range s.nodes {
		if s.eligible(int32(n)) {
			inZone[s.zone[n]] += s.loads[n]
			inRack[s.rack[n]] += s.loads[n]
		}
	}
	mayShift := func(loads []int, within []bounds, from, to int32) bool {
		return to == from || loads[from] > within[from].low && loads[to] < within[to].high
	}
	for from := range int32(len(s.racks)) {
		canGive := func(n int32) bool { return s.rack[n] == from && s.loads[n] > s.nodeBounds[n].low }
		canGet := func(n int32) bool {
			return s.loads[n] < s.nodeBounds[n].high && mayShift(inZone, s.zoneBounds, s.racks[from].zone, s.zone[n]) && mayShift(inRack, s.rackBounds, from, s.rack[n])
		}
		for _, search := range b.searches() {
			path, length := b.shortestPath(replicaGoal{canGive, canGet}, search)
			if length >= 0 {
				break
			}
			if b.follow(path) {
				return true
			}
		}
	}
	return false
}

// A cost of 1 adds 1<<hopBits to the length of a path, and each edge adds 1, so that the path with the fewest edges is preferred. Such a path uses no partition twice in a way that would
// conflict.
const hopBits = 20

// shortestPath returns the path with the lowest cost from any source to any sink (Bellman and Ford). If it runs into a cycle that saves moves, which only ceilings leave behind, it returns that.
func (b *replicaBalancer) shortestPath(g replicaGoal, search pathSearch) ([]replicaEdge, int) {
	s := b.s
	count := int32(len(s.nodes))
	distance := make([]int, count)
	last := make([]replicaEdge, count)
	for n := range count {
		distance[n] = math.MaxInt
		if s.eligible(n) && g.source(n) {
			distance[n] = 0
		}
	}
	var back []replicaEdge
	if search.returns {
		b.returns(search.ceiling, func(e replicaEdge) { back = append(back, e) })
	}
	relaxed := true
	relax := func(e replicaEdge) {
		if d := distance[e.from] + e.cost<<hopBits + 1; d < distance[e.to] {
			distance[e.to], last[e.to], relaxed = d, e, true
		}
	}
	for round := int32(0); relaxed && round <= count; round++ {
		relaxed = false
		for _, e := range back {
			if distance[e.from] < math.MaxInt {
				relax(e)
			}
		}
		for from := range count {
			for to := range count {
				if from == to || distance[from] == math.MaxInt || !s.eligible(to) || distance[to] <= distance[from] {
					continue
				}
				if e, ok := b.edge(from, to, search.ceiling); ok {
					relax(e)
				}
			}
		}
	}
	best := int32(-1)
	for n := range count {
		if s.eligible(n) && g.sink(n) && distance[n] < math.MaxInt && (best < 0 || distance[n] < distance[best]) {
			best = n
		}
	}
	if best < 0 {
		return nil, 0
	}
	return tracePath(last, best)
}

// tracePath follows the last edges of the shortest paths back from a node. It returns the path, or the cycle that it ends in, and the length.
func tracePath(last []replicaEdge, n int32) (path []replicaEdge, length int) {
	for ; last[n].from != last[n].to; n = last[n].from {
		if at := slices.IndexFunc(path, func(e replicaEdge) bool { return e.to == n }); at >= 0 {
			path = path[at:]
			break
		}
		path = append(path, last[n])
	}
	slices.Reverse(path)
	for _, e := range path {
		length += e.cost<<hopBits + 1
	}
	return path, length
}
