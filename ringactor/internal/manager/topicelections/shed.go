package topicelections

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

const (
	// clearlyEmptier is by how many points a target above balancePercent must end below the disk that sheds to it.
	clearlyEmptier = 5
	// leastRelief is the percentage of a disk that a log and all smaller ones must take together, or shedding them wouldn't help.
	leastRelief = 1
)

// shed moves one replica from each node with a hot disk, unless another is already leaving that node. planned has the
// solver's moves.
func (g *moveFilter) shed(planned []placement.ReplicaMove) {
	var belowShare []uint64
	for _, m := range planned {
		if onlyEvensOut(m.Reason) {
			belowShare = append(belowShare, m.Added...)
		}
	}
	slices.Sort(belowShare)
	belowShare = slices.Compact(belowShare)
	for i := range g.Nodes {
		node := g.Nodes[i].ID
		if g.Rooms[node] == nil || !g.IsUp(node) {
			continue
		}
		for _, d := range g.Rooms[node].Disks {
			if d.isHot() && !g.relieved[node] {
				g.shedLargest(node, d, belowShare)
			}
		}
	}
}

// dropped returns the bytes in a report that belong to replicas which have left the node since.
func (g *moveFilter) dropped(node uint64, d *Disk) (bytes int64) {
	for _, l := range d.largest {
		if !slices.Contains(g.State.Partition(l.Topic, l.Partition).GetReplicas(), node) {
			bytes += l.Bytes
		}
	}
	return bytes
}

// shedLargest moves the largest replica that fits elsewhere. Any node may take it up to balancePercent. A node with less than
// its share of replicas, such as one that is back from an absence, may go higher. If other nodes could too, the balance would
// take the move back whenever the logs shrink, and logs that swell and expire would keep moving.
func (g *moveFilter) shedLargest(node uint64, d *Disk, belowShare []uint64) {
	used := d.used - g.dropped(node, d)
	if d.lack(used-d.used, hotPercent) == 0 {
		return
	}
	maxPercent := int64(balancePercent)
	if len(belowShare) > 0 {
		maxPercent = min(hotPercent, used*100/max(d.capacity, 1)-clearlyEmptier)
	}
	if len(d.largest) == 0 || g.fitsNowhere(d.largest[len(d.largest)-1].Bytes, maxPercent) {
		return
	}
	left := d.inLogs
	for _, l := range d.largest {
		if left*100 < d.capacity*leastRelief {
			return
		}
		left -= l.Bytes
		if !g.fitsNowhere(l.Bytes, maxPercent) && g.shedLog(node, l, belowShare, maxPercent) {
			return
		}
	}
}

// shedLog reports whether it has found another node for a log.
func (g *moveFilter) shedLog(node uint64, l LogSize, belowShare []uint64, maxPercent int64) bool {
	p := g.State.Partition(l.Topic, l.Partition)
	if !slices.Contains(p.GetReplicas(), node) || p.Move != nil || p.Pinned || p.Leader == 0 {
		return false
	}
	c := newCopy{p: p, size: g.sizeOf(p), reason: placement.DiskFilling, maxPercent: balancePercent, replicas: p.Replicas, from: node}
	limit := g.crowding(&c, node)
	var to uint64
	if !g.fitsNowhere(l.Bytes, balancePercent) {
		to = g.search(&c, limit, false)
	}
	if to == 0 {
		c.maxPercent = maxPercent
		to = g.bestAmong(&c, belowShare, limit)
	}
	isSame := func(m placement.ReplicaMove) bool { return m.Index == p.Partition && m.Name == p.Topic }
	if to == 0 || !c.size.known || slices.ContainsFunc(g.Moves, isSame) {
		return false
	}
	m := c.moveTo(to)
	g.diverted[keyOf(p)] = m.Replicas
	g.admit(&c, m)
	return true
}

// bestAmong is like search, but looks only at some nodes.
func (g *moveFilter) bestAmong(c *newCopy, nodes []uint64, limit neighbours) uint64 {
	good := filter(nodes, func(node uint64) bool {
		return g.fits(c, node) && g.mayTake(c, node) && g.crowding(c, node).isWithin(limit) && !slices.Contains(g.Avoided, node)
	})
	if len(good) == 0 {
		return 0
	}
	return g.bestOf(c, good)
}
