package topicelections

import (
	"cmp"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// WaitingMove is a move for which no node has room.
type WaitingMove struct {
	placement.ReplicaMove
	// Missing is by how many bytes the target's room for logs must grow, on top of what the earlier waiting moves need.
	Missing int64
}

// IsNeeded reports whether the move does more than even out the numbers of replicas.
func (w *WaitingMove) IsNeeded() bool { return !onlyEvensOut(w.Reason) }

func onlyEvensOut(r placement.Reason) bool {
	return r == placement.NodeJoined || r == placement.ReplicaBalance
}

// Verdict is what has become of the solver's moves, in view of the room on the disks.
type Verdict struct {
	Moves   []placement.ReplicaMove
	Waiting []WaitingMove
	// starved has the moves under way that can't end, each with the node that lacks the room.
	starved map[partitionKey]uint64
}

// moveFilter keeps moves from filling a disk, which would stop the appends to all its logs. The solver only counts
// replicas. The filter then lets each of its moves pass, gives it another target, or holds it back. With ample room it
// changes nothing. It lives for one call of filterMoves.
//
// Take a disk with room for 100 GB of logs, of which 60 are used and 5 are on their way. A log of 10 GB would take it
// to 75 %. A move that only evens out the counts may go to 70 %, so it is held back. A repair may go to 90 %, so it
// passes, and the next move finds 15 GB on their way.
//
// Room that a move will free doesn't count until its node reports it, so the moves that pass can run in any order.
type moveFilter struct {
	*Cluster
	Verdict
	// promised has the bytes that are on their way to each disk, and heldBack those of the moves that wait for it.
	promised, heldBack map[*Disk]int64
	// relieved has the nodes that a replica is leaving.
	relieved map[uint64]bool
	// diverted has the replicas of the partitions that don't go where the solver thinks.
	diverted map[partitionKey][]uint64
	// largestFit has, for some percentages, a size above which nothing fits on any node. nextNode is where the next
	// search begins.
	largestFit map[int64]int64
	nextNode   int
}

// filterMoves checks the solver's moves against the room on the disks, and adds those that relieve hot disks. Moves
// that only even out the counts get the room that is left.
func (c *Cluster) filterMoves(moves []placement.ReplicaMove, copying []*metadata.Partition) Verdict {
	if len(c.Rooms) == 0 {
		return Verdict{Moves: moves}
	}
	g := &moveFilter{
		Cluster: c, Verdict: Verdict{Moves: make([]placement.ReplicaMove, 0, len(moves)), starved: map[partitionKey]uint64{}},
		promised: map[*Disk]int64{}, heldBack: map[*Disk]int64{}, relieved: map[uint64]bool{}, diverted: map[partitionKey][]uint64{},
		largestFit: map[int64]int64{},
	}
	g.findStarved(g.countPromises(copying))
	for _, m := range moves {
		if !onlyEvensOut(m.Reason) {
			g.pass(m)
		}
	}
	g.shed(moves)
	for _, m := range moves {
		if onlyEvensOut(m.Reason) && g.diverted[partitionKey{m.Name, m.Index}] == nil {
			g.pass(m)
		}
	}
	return g.Verdict
}

// mayBeCopying reports whether a replica may need more room than its node has reported. That includes one that has just
// caught up, because the report can be older.
func (c *Cluster) mayBeCopying(p *metadata.Partition) bool {
	return len(c.Rooms) > 0 && (p.Move != nil || len(p.Isr) < len(p.Replicas) || c.justMoved[keyOf(p)])
}

// countPromises adds up what the replicas have yet to copy, and returns the partitions that are moving.
func (g *moveFilter) countPromises(copying []*metadata.Partition) (moving []*metadata.Partition) {
	for _, p := range copying {
		size := g.sizeOf(p)
		for _, node := range p.Target() {
			g.promise(p, node, size)
		}
		if p.Move != nil {
			moving = append(moving, p)
			g.relieve(without(p.Replicas, p.Move.Target...))
		}
	}
	return moving
}

func (g *moveFilter) promise(p *metadata.Partition, node uint64, size logSize) {
	if d := g.Rooms[node].diskFor(p.Topic); d != nil {
		g.promised[d] += d.yetToCopy(p, node, size.likely)
	}
}

func (g *moveFilter) relieve(nodes []uint64) {
	for _, node := range nodes {
		g.relieved[node] = true
	}
}

// findStarved chooses as many of the moves to each disk as must go, so that the others can end.
func (g *moveFilter) findStarved(moving []*metadata.Partition) {
	freed := map[*Disk]int64{}
	for _, p := range moving { // these copies are about to be dropped
		for _, node := range without(p.Replicas, slices.Concat(p.Move.Origin, p.Move.Target)...) {
			if d := g.Rooms[node].diskFor(p.Topic); d != nil {
				freed[d] += d.sizes[keyOf(p)]
			}
		}
	}
	slices.SortStableFunc(moving, func(a, b *metadata.Partition) int { return cmp.Compare(g.liveCopies(b), g.liveCopies(a)) })
	for _, p := range moving {
		size := g.sizeOf(p)
		for _, node := range p.Incoming() {
			d := g.Rooms[node].diskFor(p.Topic)
			if d == nil || !size.known {
				continue
			}
			if lack := d.lack(g.promised[d]-freed[d], cancelPercent); lack > 0 {
				freed[d] += size.likely
				g.starved[keyOf(p)] = node
				m := placement.ReplicaMove{
					Name: p.Topic, Index: p.Partition, Reason: placement.RoomLacking, Replicas: p.Move.Target,
					Added: without(p.Move.Target, p.Move.Origin...), Removed: without(p.Move.Origin, p.Move.Target...),
				}
				g.Waiting = append(g.Waiting, WaitingMove{m, lack - d.lack(g.promised[d]-freed[d], cancelPercent)})
				break
			}
		}
	}
}

func (g *moveFilter) liveCopies(p *metadata.Partition) int {
	return len(filter(p.Isr, func(node uint64) bool { return g.isSound(p, node) }))
}

// newCopy is a replica that needs a node.
type newCopy struct {
	p      *metadata.Partition
	size   logSize
	reason placement.Reason
	// maxPercent is how full the copy may make its disk.
	maxPercent int64
	// replicas are those before the move, and from is the one that it replaces, or 0.
	replicas []uint64
	from     uint64
}

// isRequired reports whether the copy is for a repair, a drain or a higher replication factor.
func (c *newCopy) isRequired() bool { return c.maxPercent > hotPercent }

// moveTo returns the move that makes only this copy.
func (c *newCopy) moveTo(node uint64) placement.ReplicaMove {
	m := placement.ReplicaMove{Name: c.p.Topic, Index: c.p.Partition, Reason: c.reason, Added: []uint64{node}}
	m.Replicas = append(without(c.replicas, c.from), node)
	slices.Sort(m.Replicas)
	if c.from != 0 {
		m.Removed = []uint64{c.from}
	}
	return m
}

func (g *moveFilter) maxPercentFor(p *metadata.Partition, m placement.ReplicaMove) int64 {
	switch {
	case onlyEvensOut(m.Reason):
		return balancePercent
	case isOptional(m):
		return hotPercent
	case g.liveCopies(p) < int(g.State.Topic(p.Topic).MinIsr):
		return rescuePercent
	}
	return repairPercent
}

// pass admits a move unchanged if its targets stay below even the lowest limit, as nearly all do. Otherwise it diverts
// it.
func (g *moveFilter) pass(m placement.ReplicaMove) {
	p := g.State.Partition(m.Name, m.Index)
	c := newCopy{p: p, size: g.sizeOf(p), reason: m.Reason, maxPercent: balancePercent, replicas: g.diverted[keyOf(p)]}
	if c.replicas != nil || slices.ContainsFunc(m.Added, func(node uint64) bool { return !g.fits(&c, node) }) {
		c.maxPercent = g.maxPercentFor(p, m)
		g.divert(&c, m)
		return
	}
	g.admit(&c, m)
}

func (g *moveFilter) admit(c *newCopy, m placement.ReplicaMove) {
	for _, node := range m.Added {
		g.promise(c.p, node, c.size)
	}
	g.relieve(m.Removed)
	g.Moves = append(g.Moves, m)
}

// divert finds a node for each new replica of a move, and admits the part of the move that has room.
func (g *moveFilter) divert(c *newCopy, m placement.ReplicaMove) {
	if c.replicas == nil {
		c.replicas = append(without(m.Replicas, m.Added...), m.Removed...)
	}
	before := c.replicas
	for i, wanted := range m.Added {
		c.from = 0
		if i < len(m.Removed) {
			c.from = m.Removed[i]
		}
		if node := g.targetFor(c, wanted); node != 0 {
			c.replicas = c.moveTo(node).Replicas
		} else {
			g.holdBack(c, wanted, m.Added)
		}
	}
	g.diverted[keyOf(c.p)] = c.replicas
	if !slices.Equal(c.replicas, before) {
		m.Replicas, m.Added, m.Removed = c.replicas, without(c.replicas, before...), without(before, c.replicas...)
		g.admit(c, m)
	}
}

// holdBack notes a copy that fits nowhere, with what the wanted node lacks. If another of the move's copies has taken
// that node, the one that it was meant for stands in.
func (g *moveFilter) holdBack(c *newCopy, wanted uint64, added []uint64) {
	if free := without(added, c.replicas...); len(free) > 0 && slices.Contains(c.replicas, wanted) {
		wanted = free[0]
	}
	d := g.Rooms[wanted].diskFor(c.p.Topic)
	if d == nil || slices.Contains(c.replicas, wanted) {
		return
	}
	bytes := d.yetToCopy(c.p, wanted, c.size.likely)
	missing := d.lack(g.promised[d]+d.yetToCopy(c.p, wanted, c.size.most), c.maxPercent)
	if earlier, isShort := g.heldBack[d]; isShort {
		earlier += g.promised[d]
		missing = d.lack(earlier+bytes, c.maxPercent) - d.lack(earlier, c.maxPercent)
	}
	g.heldBack[d] += bytes
	if g.Waiting == nil { // where one move waits, most do
		g.Waiting = make([]WaitingMove, 0, cap(g.Moves)-len(g.Moves))
	}
	g.Waiting = append(g.Waiting, WaitingMove{c.moveTo(wanted), missing})
}

// BytesOf returns how many bytes a move copies, or 0 if that is unknown.
func (c *Cluster) BytesOf(m *placement.ReplicaMove) int64 {
	return c.sizeOf(c.State.Partition(m.Name, m.Index)).likely * int64(len(m.Added))
}

// without returns the nodes that aren't among the others. Appending to the result doesn't change the argument.
func without(nodes []uint64, others ...uint64) []uint64 {
	return filter(nodes, func(node uint64) bool { return !slices.Contains(others, node) })
}
