package placement

import (
	"cmp"
	"math"
	"math/big"
	"slices"
)

// bounds are the lowest and the highest number of replicas that a node, a rack or a zone should have: its share, rounded down and up.
type bounds struct{ low, high int }

func boundsOf(share *big.Rat) bounds {
	low := int(new(big.Int).Quo(share.Num(), share.Denom()).Int64())
	if share.IsInt() {
		return bounds{low, low}
	}
	return bounds{low, low + 1}
}

// computeShares sets the bounds of each node, rack and zone. A node's share follows its weight, but it can't have two replicas of a partition, and a rack or a zone no more than its limit; what exceeds
// this is shared by the other nodes. Partitions with the same constraints are shared evenly on their own, so there is always an assignment within the bounds. The shares depend on numbers
// only, not on where the replicas are now: a plan that was partly carried out leads to the same shares.
func (s *replicaSolver) computeShares() {
	shares := make([]big.Rat, len(s.nodes))
	for i := range s.classes {
		s.addShares(&s.classes[i], shares)
	}
	s.nodeBounds = make([]bounds, len(s.nodes))
	for n := range shares {
		s.nodeBounds[n] = boundsOf(&shares[n])
	}
	s.zoneBounds, s.rackBounds = boundsOfDomains(shares, s.zone, s.zones), boundsOfDomains(shares, s.rack, len(s.racks))
	s.chooseTargets()
}

// boundsOfDomains adds up the shares of the nodes in each zone or rack. domain has the number of each node's zone or rack.
func boundsOfDomains(shares []big.Rat, domain []int32, count int) []bounds {
	sums, result := make([]big.Rat, count), make([]bounds, count)
	for n := range shares {
		sums[domain[n]].Add(&sums[domain[n]], &shares[n])
	}
	for d := range sums {
		result[d] = boundsOf(&sums[d])
	}
	return result
}

// chooseTargets decides which nodes have their share rounded up. It prefers those that have more replicas already, because this saves moves. Nodes that are down come first if they have more,
// and last if they don't, because they can neither give nor get replicas.
func (s *replicaSolver) chooseTargets() {
	total := 0
	for i := range s.classes {
		total += s.classes[i].replicas
	}
	s.target = make([]int, len(s.nodes))
	inZone, inRack := make([]int, s.zones), make([]int, len(s.racks))
	var rounded []int // the nodes whose share is no integer
	for n, b := range s.nodeBounds {
		s.target[n] = b.low
		inZone[s.zone[n]] += b.low
		inRack[s.rack[n]] += b.low
		total -= b.low
		if b.low < b.high {
			rounded = append(rounded, n)
		}
	}
	surplus := func(n int) int {
		more := s.loads[n] - s.nodeBounds[n].low
		switch {
		case s.eligible(int32(n)):
			return more
		case more > 0:
			return math.MaxInt
		}
		return math.MinInt
	}
	slices.SortStableFunc(rounded, func(a, b int) int { return cmp.Compare(surplus(b), surplus(a)) })
	roundUp := func(mayGrow func(zone, rack int32) bool) {
		rounded = slices.DeleteFunc(rounded, func(n int) bool {
			if total == 0 || !mayGrow(s.zone[n], s.rack[n]) {
				return false
			}
			s.target[n]++
			inZone[s.zone[n]]++
			inRack[s.rack[n]]++
			total--
			return true
		})
	}
	roundUp(func(_, rack int32) bool { return inRack[rack] < s.rackBounds[rack].low })
	roundUp(func(zone, rack int32) bool {
		return inZone[zone] < s.zoneBounds[zone].low && inRack[rack] < s.rackBounds[rack].high
	})
	roundUp(func(zone, rack int32) bool {
		return inZone[zone] < s.zoneBounds[zone].high && inRack[rack] < s.rackBounds[rack].high
	})
}

// shareGroup is a set of nodes that can have at most a number of replicas.
type shareGroup struct {
	nodes []int
	limit *big.Rat
}

// addShares adds the shares of one class. It raises the shares of all nodes in proportion to their weights. The group whose limit is reached first gets its final shares, then the rest go on.
func (s *replicaSolver) addShares(c *replicaClass, shares []big.Rat) {
	var members []int
	perZone, perRack := make([][]int, s.zones), make([][]int, len(s.racks))
	for n, member := range c.members {
		if member {
			members = append(members, n)
			perZone[s.zone[n]] = append(perZone[s.zone[n]], n)
			perRack[s.rack[n]] = append(perRack[s.rack[n]], n)
		}
	}
	groups := []shareGroup{{members, big.NewRat(int64(c.replicas), 1)}}
	for _, nodes := range perZone {
		if c.limit < c.factor && len(nodes) > 0 {
			groups = append(groups, shareGroup{nodes, big.NewRat(int64(c.partitions*min(c.limit, len(nodes))), 1)})
		}
	}
	for r, limit := range c.rackLimits {
		if limit < min(c.limit, len(perRack[r])) {
			groups = append(groups, shareGroup{perRack[r], big.NewRat(int64(c.partitions*limit), 1)})
		}
	}
	for _, n := range members {
		groups = append(groups, shareGroup{[]int{n}, big.NewRat(int64(c.partitions), 1)})
	}
	final := make([]*big.Rat, len(s.nodes))
	for left := len(members); left > 0; {
		var first *shareGroup
		var level *big.Rat // share per weight
		for g := range groups {
			if at := s.levelOf(&groups[g], final); at != nil && (level == nil || at.Cmp(level) < 0) {
				first, level = &groups[g], at
			}
		}
		for _, n := range first.nodes {
			if final[n] == nil {
				final[n] = new(big.Rat).Mul(level, big.NewRat(int64(s.nodes[n].Weight), 1))
				shares[n].Add(&shares[n], final[n])
				left--
			}
		}
	}
}

// levelOf returns the share per weight with which a group reaches its limit, nil if all its nodes have their final shares.
func (s *replicaSolver) levelOf(g *shareGroup, final []*big.Rat) *big.Rat {
	weight := int64(0)
	rest := new(big.Rat).Set(g.limit)
	for _, n := range g.nodes {
		if final[n] != nil {
			rest.Sub(rest, final[n])
		} else {
			weight += int64(s.nodes[n].Weight)
		}
	}
	if weight == 0 {
		return nil
	}
	return rest.Quo(rest, big.NewRat(weight, 1))
}
