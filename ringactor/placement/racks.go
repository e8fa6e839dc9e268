package placement

import (
	"cmp"
	"slices"
)

// rack is a failure domain within a zone. Racks with the same name in two zones are different racks.
type rack struct {
	zone int32
	name string
}

func (r rack) compare(other rack) int {
	return cmp.Or(cmp.Compare(r.zone, other.zone), cmp.Compare(r.name, other.name))
}

func (s *replicaSolver) numberRacks() {
	of := func(n int) rack { return rack{s.zone[n], s.nodes[n].Rack} }
	s.racks, s.rack = make([]rack, len(s.nodes)), make([]int32, len(s.nodes))
	for n := range s.nodes {
		s.racks[n] = of(n)
	}
	slices.SortFunc(s.racks, rack.compare)
	s.racks = slices.Compact(s.racks)
	for n := range s.nodes {
		at, _ := slices.BinarySearchFunc(s.racks, of(n), rack.compare)
		s.rack[n] = int32(at)
	}
}

// rackLimits returns the smallest limits of replicas per rack with which a partition still fits into the zones, given
// the limit per zone. It returns nil if that limit already keeps the replicas as far apart as the racks could.
func (s *replicaSolver) rackLimits(c *replicaClass) []int {
	sizes, limits := make([]int, len(s.racks)), make([]int, len(s.racks))
	for n, member := range c.members {
		if member {
			sizes[s.rack[n]]++
		}
	}
	for r := range limits {
		limits[r] = c.limit
	}
	fits := func() bool {
		perZone, room := make([]int, s.zones), 0
		for r, size := range sizes {
			perZone[s.racks[r].zone] += min(size, limits[r])
		}
		for _, replicas := range perZone {
			room += min(replicas, c.limit)
		}
		return room >= min(c.factor, c.size)
	}
	limited := false
	for limit := c.limit - 1; limit >= 1; limit-- {
		for zone := range int32(s.zones) { // the racks of one zone have the same limit
			before := slices.Clone(limits)
			for r, rack := range s.racks {
				if rack.zone == zone && rack.name != "" && limits[r] == limit+1 {
					limits[r] = limit
				}
			}
			if !fits() {
				limits = before
			}
			limited = limited || !slices.Equal(limits, before)
		}
	}
	if !limited {
		return nil
	}
	return limits
}

// rackExcess returns by how much the rack of a node would exceed its limit if that node replaced the replica on from.
func (s *replicaSolver) rackExcess(c *replicaClass, replicas []int32, from, to int32) int {
	if c.rackLimits == nil || s.racks[s.rack[to]].name == "" {
		return 0
	}
	count := 1
	for _, n := range replicas {
		if n != from && s.rack[n] == s.rack[to] {
			count++
		}
	}
	return max(0, count-c.rackLimits[s.rack[to]])
}
