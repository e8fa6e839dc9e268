package topicelections

import (
	"maps"
	"math"
	"slices"
)

// Links is what the nodes have reported about their connections. The zero value means that all links work.
type Links struct {
	// Unreachable lists, for each node that has any, the running nodes to which it has no connection.
	Unreachable map[uint64][]uint64
	// OutOfTouch lists the nodes that run, but reach the controller neither directly nor through another node. They
	// can't learn a new role, and as leaders they can't get rid of a follower.
	OutOfTouch []uint64
}

// Equal reports whether the same links have failed.
func (l Links) Equal(other Links) bool {
	return maps.EqualFunc(l.Unreachable, other.Unreachable, slices.Equal) && slices.Equal(l.OutOfTouch, other.OutOfTouch)
}

func (l Links) allWork() bool { return len(l.Unreachable)+len(l.OutOfTouch) == 0 }

// isCut believes either end, because a connection needs both directions.
func (l Links) isCut(a, b uint64) bool {
	return slices.Contains(l.Unreachable[a], b) || slices.Contains(l.Unreachable[b], a)
}

// team returns how many replicas could store a write if a node led the partition, including that node.
func (r *round) team(p *partitionView, leader uint64) (size int) {
	works := func(node uint64) bool {
		c := p.CopyOn(node)
		return r.IsUp(node) && r.State.IsOpen(c) && !c.Held && !slices.Contains(r.Links.OutOfTouch, node) &&
			(slices.Contains(p.Isr, node) || !slices.Contains(p.Failing, node))
	}
	// A follower that lags although the leader reaches it has a problem of its own, which no other leader would cure.
	lags := func(node uint64) bool { return slices.Contains(p.Lagging, node) && !r.Links.isCut(p.Leader, node) }
	if !works(leader) || lags(leader) {
		return 0
	}
	for _, node := range p.Replicas {
		if works(node) && !lags(node) && !r.Links.isCut(leader, node) {
			size++
		}
	}
	return size
}

// writers returns the candidates that could get the minimum of replicas together. If none could, the leader stays,
// because a successor would never learn the high watermark, and so couldn't even serve reads.
func (r *round) writers(p *partitionView, candidates []uint64) []uint64 {
	if r.Links.allWork() && len(p.Lagging) == 0 {
		return candidates
	}
	if able := filter(candidates, func(node uint64) bool { return r.team(p, node) >= int(p.topic.MinIsr) }); len(able) > 0 {
		return able
	}
	return prefer(candidates, func(node uint64) bool { return node == p.Leader && !p.vacant })
}

// reach returns the function that says how many replicas a node would keep in sync, or nil if all links work. A leader that
// could write stays until it has done so, and has gone on without the followers that it can't reach. Only that shows that
// the disks of the others work.
func (r *round) reach(p *partitionView) func(node uint64) int {
	if r.Links.allWork() {
		return nil
	}
	stays := !p.vacant && slices.ContainsFunc(p.Isr, func(node uint64) bool { return r.Links.isCut(p.Leader, node) })
	return func(node uint64) int {
		if stays && node == p.Leader {
			return math.MaxInt
		}
		return r.team(p, node)
	}
}
