package topicelections

import (
	"cmp"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// enoughChoices ends a search for a target. The better of two spreads the replicas well, and a large cluster isn't searched for each move.
const enoughChoices = 2

// fits reports whether a copy leaves the node's disk within the copy's maxPercent. A copy of unknown size fits
// anywhere, except for the balance, which would otherwise move a new topic to the disks that it has just avoided.
func (g *moveFilter) fits(c *newCopy, node uint64) bool {
	d := g.Rooms[node].diskFor(c.p.Topic)
	if d == nil {
		return true
	}
	if !c.size.known && (c.maxPercent != balancePercent || slices.ContainsFunc(c.p.Copies, (*metadata.Copy).GetOwnProtocol)) {
		return true
	}
	return d.lack(g.promised[d]+d.yetToCopy(c.p, node, c.size.most), c.maxPercent) == 0
}

// targetFor returns the wanted node if it has room, or else another that serves the move's purpose, or 0. Only a
// partition that lacks a working replica gives up its spread over zones and racks to get one.
func (g *moveFilter) targetFor(c *newCopy, wanted uint64) uint64 {
	switch {
	case g.fits(c, wanted) && !slices.Contains(c.replicas, wanted):
		return wanted
	case onlyEvensOut(c.reason), c.size.known && c.p.Move == nil && g.fitsNowhere(c.size.most, c.maxPercent):
		return 0
	}
	lacksReplica := c.isRequired() && !g.isSound(c.p, c.from)
	return g.search(c, g.crowding(c, wanted), lacksReplica)
}

// fitsNowhere saves the searches in a cluster whose disks are all full.
func (g *moveFilter) fitsNowhere(bytes, maxPercent int64) bool {
	if largest, known := g.largestFit[maxPercent]; known {
		return bytes > largest
	}
	largest := int64(-1)
	for i := range g.Nodes {
		if node := g.Nodes[i].ID; g.Rooms[node] != nil && g.isEligible(node) {
			for _, d := range g.Rooms[node].Disks {
				largest = max(largest, d.capacity*maxPercent/100-d.used-g.promised[d])
			}
		}
	}
	g.largestFit[maxPercent] = largest
	return bytes > largest
}

// search returns a node with room, or 0. It has no more neighbours than the limit, unless there is no other and mayCrowd is set.
func (g *moveFilter) search(c *newCopy, limit neighbours, mayCrowd bool) uint64 {
	var good, others []uint64
	for i := 0; i < len(g.Nodes) && len(good) < enoughChoices; i++ {
		g.nextNode = (g.nextNode + 1) % len(g.Nodes)
		node := g.Nodes[g.nextNode].ID
		if !g.fits(c, node) {
			continue
		}
		switch spreads := g.crowding(c, node).isWithin(limit); {
		case !spreads && (!mayCrowd || len(good) > 0), !g.mayTake(c, node):
		case spreads && !slices.Contains(g.Avoided, node):
			good = append(good, node)
		case c.isRequired():
			others = append(others, node)
		}
	}
	if len(good) == 0 {
		good = prefer(others, func(node uint64) bool { return !slices.Contains(g.Avoided, node) })
	}
	if len(good) == 0 {
		delete(g.largestFit, c.maxPercent) // it may have shrunk
		return 0
	}
	return g.bestOf(c, good)
}

// mayTake leaves out a node that doesn't report, because it would get all that the others refuse.
func (g *moveFilter) mayTake(c *newCopy, node uint64) bool {
	if slices.Contains(c.replicas, node) || g.Rooms[node] == nil {
		return false
	}
	return g.isEligible(node) && g.IsUp(node) && !g.isUnfit(keyOf(c.p), node) && g.State.Node(node).Declares(c.p.Topic)
}

// neighbours counts a partition's other replicas in the zone and in the rack of a node.
type neighbours struct{ zone, rack int }

func (n neighbours) isWithin(limit neighbours) bool {
	return n.zone <= limit.zone && n.rack <= limit.rack
}

func (g *moveFilter) crowding(c *newCopy, node uint64) (count neighbours) {
	n := g.node(node)
	for _, id := range c.replicas {
		if other := g.node(id); id != c.from && other.Zone == n.Zone {
			count.zone++
			if n.Rack != "" && other.Rack == n.Rack {
				count.rack++
			}
		}
	}
	return count
}

// bestOf returns the emptiest of the candidates that spread best.
func (g *moveFilter) bestOf(c *newCopy, candidates []uint64) uint64 {
	left := func(node uint64) int64 {
		d := g.Rooms[node].diskFor(c.p.Topic)
		return d.capacity - d.used - g.promised[d]
	}
	return slices.MinFunc(candidates, func(a, b uint64) int {
		atA, atB := g.crowding(c, a), g.crowding(c, b)
		return cmp.Or(cmp.Compare(atA.zone, atB.zone), cmp.Compare(atA.rack, atB.rack), cmp.Compare(left(b), left(a)))
	})
}
