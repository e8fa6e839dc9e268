package topicelections

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// shed moves one replica from each node with a hot disk, unless another is already leaving that node.
func (g *gate) shed() {
	for i := range g.Nodes {
		node := g.Nodes[i].ID
		if g.Rooms[node] == nil || !g.IsUp(node) {
			continue
		}
		for _, d := range g.Rooms[node].Disks {
			if d.isHot() && !g.relieved[node] {
				g.shedLargest(node, d)
			}
		}
	}
}

// dropped returns the bytes in a report that belong to replicas which have left the node since.
func (g *gate) dropped(node uint64, d *Disk) (bytes int64) {
	for _, l := range d.largest {
		if !slices.Contains(g.State.Partition(l.Topic, l.Partition).GetReplicas(), node) {
			bytes += l.Bytes
		}
	}
	return bytes
}

func (g *gate) shedLargest(node uint64, d *Disk) {
	if len(d.largest) == 0 || g.fitsNowhere(d.largest[len(d.largest)-1].Bytes, balanceMark) || d.lack(-g.dropped(node, d), hotMark) == 0 {
		return
	}
	for _, l := range d.largest {
		if g.fitsNowhere(l.Bytes, balanceMark) {
			continue
		}
		p := g.State.Partition(l.Topic, l.Partition)
		if !slices.Contains(p.GetReplicas(), node) || p.Move != nil || p.Pinned || p.Leader == 0 {
			continue
		}
		c := newCopy{p: p, size: g.sizeOf(p), reason: placement.DiskFilling, mark: balanceMark, replicas: p.Replicas, from: node}
		to := g.search(&c, g.crowding(&c, node), false)
		isSame := func(m placement.ReplicaMove) bool { return m.Index == p.Partition && m.Name == p.Topic }
		if to != 0 && c.size.known && !slices.ContainsFunc(g.Moves, isSame) {
			m := c.moveTo(to)
			g.diverted[keyOf(p)] = m.Replicas
			g.admit(&c, m)
			return
		}
	}
}
