package autoscale

import (
	"cmp"
	"fmt"
	"slices"
)

// A node's load is in thousandths of all its processors, and a partition's load in thousandths of one processor.
const (
	// A node above busyLoad gives leaderships to nodes below idleLoad. A node between the two neither gives nor takes any.
	idleLoad = 600
	busyLoad = 850
	// moveGain is the margin by which the new leader's load after a move must stay below the old leader's load before it.
	moveGain = 100
	// leastMove is the lowest load at which a partition's leadership is worth moving.
	leastMove = 50
	// A partition splits when its load reaches busyPartition. On a busy node, a load of leastSplit is enough.
	busyPartition = 700
	leastSplit    = 150

	// maxLeaderMoves limits how many leaderships one plan moves.
	maxLeaderMoves = 16
)

// LeaderMove gives a partition another preferred leader.
type LeaderMove struct {
	Partition *Partition
	To        uint64
	// Exchange is set if To has no replica of Partition. The two nodes then swap: To gets the present leader's replica,
	// and that leader gets To's replica of Exchange. So both keep their numbers of replicas.
	Exchange *Partition
}

// Split is a partition that should split.
type Split struct {
	Partition *Partition
	Reason    string
	ForLoad   bool // false if it splits because of its size
}

// host is a node with the partitions that it leads, or is about to.
type host struct {
	*Node
	led  []*Partition
	busy int // the sum of the loads in led
	// follows lists the partitions of which the node has a replica, but which it doesn't lead.
	follows []*Partition
	// changes is set if leaderships are moving to or from the node, so that its measured load is outdated.
	changes bool
}

func (h *host) load(more int) int { return (h.busy + more) / int(h.Processors) }

func hostsOf(nodes []Node, partitions []Partition) ([]*host, map[uint64]*host) {
	hosts, byID := make([]*host, len(nodes)), make(map[uint64]*host, len(nodes))
	for i := range nodes {
		hosts[i] = &host{Node: &nodes[i]}
		byID[nodes[i].ID] = hosts[i]
	}
	for i := range partitions {
		p := &partitions[i]
		if h := cmp.Or(byID[p.Preferred], byID[p.Leader]); h != nil && p.Busy > 0 {
			h.led, h.busy = append(h.led, p), h.busy+int(p.Busy)
			h.changes = h.changes || h.ID != p.Leader
		}
		for _, id := range p.Replicas {
			if h := byID[id]; h != nil && id != p.Leader && id != p.Preferred {
				h.follows = append(h.follows, p)
			}
		}
	}
	return hosts, byID
}

// PlanLoad returns the leaderships to move, and the partitions to split. It splits for load only
// where no move helps, and while processors are idle. Partitions that it moves are no longer Quiet.
func PlanLoad(nodes []Node, partitions []Partition) (moves []LeaderMove, splits []Split) {
	hosts, byID := hostsOf(nodes, partitions)
	slices.SortStableFunc(hosts, func(a, b *host) int { return cmp.Compare(b.load(0), a.load(0)) })
	for _, from := range hosts {
		for len(moves) < maxLeaderMoves && from.load(0) >= busyLoad {
			move := from.bestMove(hosts, func(p *Partition, to *host) (*Partition, bool) { return nil, slices.Contains(p.Replicas, to.ID) })
			if move.Partition == nil && !from.changes {
				move = from.bestMove(hosts, func(p *Partition, to *host) (*Partition, bool) { return from.exchange(p, to, byID) })
			}
			p, to := move.Partition, byID[move.To]
			if p == nil {
				break
			}
			if p.Quiet = false; move.Exchange != nil {
				move.Exchange.Quiet = false
			}
			from.led = slices.DeleteFunc(from.led, func(other *Partition) bool { return other == p })
			from.busy, to.busy = from.busy-int(p.Busy), to.busy+int(p.Busy)
			from.changes, to.changes = true, true
			moves = append(moves, move)
		}
	}
	forSize := splitsForSize(nodes, partitions)
	splits = slices.Clip(forSize)
	for _, h := range hosts {
		splits = append(splits, h.splits(hosts, forSize)...)
	}
	return moves, splits
}

// bestMove picks a leadership for h to give away, and the node that takes it, so that the busier of the two nodes ends
// up with the lowest load. The result's Partition is nil if no possible move helps.
func (h *host) bestMove(hosts []*host, possible func(*Partition, *host) (exchange *Partition, ok bool)) (best LeaderMove) {
	lowest := h.load(0)
	for _, p := range h.led {
		if !p.Quiet || p.Leader != h.ID || 2*p.Sustained < p.Busy || p.Busy < leastMove {
			continue
		}
		for _, to := range slices.Backward(hosts) { // the least loaded nodes first
			higher := max(h.load(-int(p.Busy)), to.load(int(p.Busy)))
			if higher >= lowest || to.load(0) >= idleLoad || to.load(int(p.Busy))+moveGain > h.load(0) || !to.mayLead(p) {
				continue
			}
			if exchange, ok := possible(p, to); ok {
				best, lowest = LeaderMove{p, to.ID, exchange}, higher
			}
		}
	}
	return best
}

// exchange picks the replica that the node to gives back in exchange for h's replica of p: the replica that is closest
// in size. Both nodes must be in the same zone.
func (h *host) exchange(p *Partition, to *host, up map[uint64]*host) (best *Partition, ok bool) {
	lacksNode := func(p *Partition) bool {
		return slices.ContainsFunc(p.Replicas, func(id uint64) bool { return up[id] == nil })
	}
	// h may no longer have a replica of p: the load report that names h as the leader may be older than a move.
	if to.Zone != h.Zone || !slices.Contains(p.Replicas, h.ID) || slices.Contains(p.Replicas, to.ID) || lacksNode(p) || !p.keepsRacksApart(h.Node, to.Node) {
		return nil, false
	}
	distance := func(q *Partition) uint64 { return max(p.Bytes, q.Bytes) - min(p.Bytes, q.Bytes) }
	for _, q := range to.follows {
		if q.Quiet && h.runs(q) && !slices.Contains(q.Replicas, h.ID) && !lacksNode(q) && q.keepsRacksApart(to.Node, h.Node) && (best == nil || distance(q) < distance(best)) {
			best = q
		}
	}
	return best, best != nil
}

// used returns how much of a load is CPU time, by scaling it to what the process has really used. Loads are measured in
// elapsed time, so they include waits for a processor or for the disk. Another leader may cure such waits, but a split
// only adds work.
func (h *host) used(load int) int {
	if use := int(h.ProcessorUse); use > 0 && use < h.busy {
		return load * use / h.busy
	}
	return load
}

// splits returns the partitions led by h that should split for their load: those that use most of a processor, or else
// the busiest partition if the node is busy.
func (h *host) splits(hosts []*host, forSize []Split) (splits []Split) {
	if h.changes {
		return nil
	}
	slices.SortStableFunc(h.led, func(a, b *Partition) int { return cmp.Compare(b.Sustained, a.Sustained) })
	sustained := 0
	for _, p := range h.led {
		sustained += int(p.Sustained)
	}
	isBusy := h.used(h.load(0)) >= busyLoad && h.used(sustained)/int(h.Processors) >= idleLoad
	for _, p := range h.led {
		switch {
		case !p.MaySplit || !p.Quiet || p.HotKey || slices.ContainsFunc(forSize, func(s Split) bool { return s.Partition == p }):
		case !slices.ContainsFunc(hosts, func(other *host) bool { return other.mayLead(p) && other.load(0) < idleLoad }):
		case h.used(int(p.Sustained)) >= busyPartition:
			splits = append(splits, Split{p, fmt.Sprintf("it takes %d%% of a CPU, and others are idle", p.Busy/10), true})
		case isBusy && h.used(int(p.Sustained)) >= leastSplit && len(splits) == 0:
			splits = append(splits, Split{p, fmt.Sprintf("its leader, node %d, is %d%% busy, and others are idle", h.ID, h.load(0)/10), true})
		}
	}
	return splits
}
