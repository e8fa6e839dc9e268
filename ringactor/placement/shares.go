package placement

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
)

// bounds are the lowest and the highest number of replicas that a node, a rack or a zone should have: its share, rounded down and up.
type bounds struct{ low, high int }

// share is a number of replicas or leaders in fixed point, with shareBits bits after the point.
type share uint64

const (
	shareBits = 32
	// shareNoise is the most that rounding adds to a sum of shares. A share this close to an integer is that integer.
	shareNoise = 1 << 12
)

func whole(count int) share { return share(count) << shareBits }

// times returns the share multiplied by a fraction, rounded up.
func (s share) times(numerator, denominator uint64) share {
	high, low := bits.Mul64(uint64(s), numerator)
	quotient, rest := bits.Div64(high, low, denominator)
	return share(quotient + min(rest, 1))
}

func (s share) bounds() bounds {
	return bounds{int(s >> shareBits), int((s + whole(1) - shareNoise) >> shareBits)}
}

// computeShares sets the bounds of each node, rack and zone. A node's share follows its weight, but it can't have two replicas of a partition, and a rack or a zone no more than its limit; what exceeds
// this is shared by the other nodes. Partitions with the same constraints are shared evenly on their own, so there is always an assignment within the bounds. The shares depend on numbers
// only, not on where the replicas are now: a plan that was partly carried out leads to the same shares.
func (s *replicaSolver) computeShares() {
	s.shares = make([]share, len(s.nodes))
	for i := range s.classes {
		c := &s.classes[i]
		c.shares = s.sharesOf(c)
		for n := range c.shares {
			s.shares[n] += c.shares[n]
		}
	}
	s.nodeBounds = make([]bounds, len(s.nodes))
	for n := range s.shares {
		s.nodeBounds[n] = s.shares[n].bounds()
	}
	s.zoneBounds, s.rackBounds = boundsOfDomains(s.shares, s.zone, s.zones), boundsOfDomains(s.shares, s.rack, len(s.racks))
}

// boundsOfDomains adds up the shares of the nodes in each zone or rack. domain has the number of each node's zone or rack.
func boundsOfDomains(shares []share, domain []int32, count int) []bounds {
	sums, result := make([]share, count), make([]bounds, count)
	for n := range shares {
		sums[domain[n]] += shares[n]
	}
	for d := range sums {
		result[d] = sums[d].bounds()
	}
	return result
}

// bySurplus puts the nodes first that have more replicas already, because rounding their shares up saves moves. Nodes that are down come first if they have more, and last if they don't,
// because they can neither give nor get replicas.
func (s *replicaSolver) bySurplus(a, b int) int {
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
	return cmp.Or(cmp.Compare(surplus(b), surplus(a)), cmp.Compare(a, b))
}

// chooseTargets decides which nodes have their share rounded up: the first in the given order, as far as the bounds of their zones and racks allow.
func (s *replicaSolver) chooseTargets(order func(a, b int) int) {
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
	slices.SortFunc(rounded, order)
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
	limit int
}

// sharesOf returns the shares of one class. It raises the shares of all nodes in proportion to their weights. The group whose limit is reached first gets its final shares, then the rest go on.
func (s *replicaSolver) sharesOf(c *replicaClass) []share {
	var members []int
	perZone, perRack := make([][]int, s.zones), make([][]int, len(s.racks))
	for n, member := range c.members {
		if member {
			members = append(members, n)
			perZone[s.zone[n]] = append(perZone[s.zone[n]], n)
			perRack[s.rack[n]] = append(perRack[s.rack[n]], n)
		}
	}
	groups := append(make([]shareGroup, 0, 1+s.zones+len(members)), shareGroup{members, c.replicas})
	for _, nodes := range perZone {
		if c.limit < c.factor && len(nodes) > 0 {
			groups = append(groups, shareGroup{nodes, c.partitions * min(c.limit, len(nodes))})
		}
	}
	for r, limit := range c.rackLimits {
		if limit < min(c.limit, len(perRack[r])) {
			groups = append(groups, shareGroup{perRack[r], c.partitions * limit})
		}
	}
	for k := range members {
		groups = append(groups, shareGroup{members[k : k+1], c.partitions})
	}
	shares, final := make([]share, len(s.nodes)), make([]bool, len(s.nodes))
	for left := len(members); left > 0; {
		var first *shareGroup
		var rest, weight uint64
		for g := range groups {
			if r, w := s.roomOf(&groups[g], shares, final); w > 0 && (first == nil || compareProducts(r, weight, rest, w) < 0) {
				first, rest, weight = &groups[g], r, w
			}
		}
		for _, n := range first.nodes {
			if !final[n] {
				shares[n], final[n] = whole(int(rest)).times(uint64(s.nodes[n].Weight), weight), true
				left--
			}
		}
	}
	return shares
}

// roomOf returns how many replicas a group has left for its nodes without a final share, and the weight of these nodes. The number is whole, because the other nodes belong to smaller groups that
// have reached their limits.
func (s *replicaSolver) roomOf(g *shareGroup, shares []share, final []bool) (rest, weight uint64) {
	var taken share
	for _, n := range g.nodes {
		if final[n] {
			taken += shares[n]
		} else {
			weight += uint64(s.nodes[n].Weight)
		}
	}
	return uint64(max(0, g.limit-taken.bounds().low)), weight
}

// compareProducts compares a·b with c·d.
func compareProducts(a, b, c, d uint64) int {
	leftHigh, leftLow := bits.Mul64(a, b)
	rightHigh, rightLow := bits.Mul64(c, d)
	if leftHigh != rightHigh {
		return cmp.Compare(leftHigh, rightHigh)
	}
	return cmp.Compare(leftLow, rightLow)
}
