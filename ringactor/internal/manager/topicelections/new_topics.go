package topicelections

import (
	"math"

	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// WeighByRoom changes the weights with which nodes share a topic's new partitions. A disk above balancePercent gets a share in
// proportion to its room, compared with the roomiest disk. The other disks keep their shares, which the balance would restore anyway.
// No weight falls to zero, so the replicas spread over zones and racks as well as they would on empty disks.
func (c *Cluster) WeighByRoom(topic string, nodes []placement.Node) {
	heaviest := uint32(1)
	roomiest := 0.0
	for _, n := range nodes {
		heaviest = max(heaviest, n.Weight)
		roomiest = max(roomiest, c.roomPerWeight(topic, n))
	}
	// Weights are whole numbers, and usually 1. Only large ones can express a part of a share.
	scale := placement.MaxWeight / heaviest
	for i, n := range nodes {
		share := 1.0
		if room := c.roomPerWeight(topic, n); room > 0 && c.Rooms[n.ID].diskFor(topic).lack(0, balancePercent) > 0 {
			share = room / roomiest
		}
		nodes[i].Weight = uint32(math.Ceil(share * float64(n.Weight*scale)))
	}
}

// roomPerWeight returns the bytes that a node has left below repairPercent for each unit of its weight. The result is 0 only
// if the node reports no disk, or can't take a replica now.
func (c *Cluster) roomPerWeight(topic string, n placement.Node) float64 {
	d := c.Rooms[n.ID].diskFor(topic)
	if d == nil || n.Weight == 0 || !c.isEligible(n.ID) {
		return 0
	}
	return float64(max(d.capacity*repairPercent/100-d.used, 1)) / float64(n.Weight)
}
