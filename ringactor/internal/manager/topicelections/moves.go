package topicelections

import (
	"cmp"
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

const (
	// movesPerNode bounds the moves for which a node sends or receives data at the same time.
	movesPerNode = 8
	// maxPassedOver bounds the moves to one node that a plan passes over because their leaders are busy.
	maxPassedOver = 64
)

// replicaSets returns the partitions of tracked topics as placement sees them. The replicas of an offline
// partition stay, because there is no leader to copy from. It also returns those that may be copying, which saves the moveFilter a second walk.
func (c *Cluster) replicaSets(wanted func(*metadata.Topic) bool) (sets []placement.ReplicaSet, copying []*metadata.Partition) {
	sets = make([]placement.ReplicaSet, 0, c.State.PartitionCount())
	for t := range c.State.Topics() {
		if !t.Tracked || !wanted(t) {
			continue
		}
		declares := c.declaring(t)
		kind := c.Restrict(declares)
		for p := range c.State.PartitionsOf(t.Name) {
			if c.mayBeCopying(p) {
				copying = append(copying, p)
			}
			set := setOf(t, p, kind)
			if c.unfit[keyOf(p)] != nil {
				set.Kind = c.Restrict(func(n placement.Node) bool { return declares(n) && !c.isUnfit(keyOf(p), n.ID) })
			}
			if !c.IsHeld(p, set) {
				sets = append(sets, set)
			}
		}
	}
	return sets, copying
}

func (c *Cluster) declaring(t *metadata.Topic) func(placement.Node) bool {
	return func(n placement.Node) bool { return c.State.Node(n.ID).Declares(t.Name) }
}

func setOf(t *metadata.Topic, p *metadata.Partition, kind string) placement.ReplicaSet {
	return placement.ReplicaSet{Name: t.Name, Index: p.Partition, Factor: int(t.ReplicationFactor), Kind: kind, Replicas: p.Target(), Pinned: p.Leader == 0 && !p.Unused}
}

// AllMoves returns all moves that the replicas of tracked topics should make, the most urgent first.
func (c *Cluster) AllMoves() (Verdict, error) {
	sets, copying := c.replicaSets((*metadata.Topic).GetTracked)
	moves, err := c.planReplicas(sets, placement.Unlimited)
	return c.filterMoves(Unpaused(c.State, moves), copying), err
}

// planReplicas is [placement.PlanReplicas], but uses the avoided nodes only for repairs that no other node can take.
func (c *Cluster) planReplicas(sets []placement.ReplicaSet, limit int) ([]placement.ReplicaMove, error) {
	nodes := slices.Clone(c.Nodes)
	for i := range nodes {
		if n := &nodes[i]; n.Status == placement.Alive && slices.Contains(c.Avoided, n.ID) {
			n.Status = placement.Unreachable
		}
	}
	moves, err := placement.PlanReplicas(sets, nodes, limit)
	if err == nil && len(c.Avoided) > 0 {
		repaired := map[partitionKey]bool{}
		for _, m := range moves {
			repaired[partitionKey{m.Name, m.Index}] = true
		}
		var rest []placement.ReplicaMove
		rest, err = placement.PlanReplicas(sets, c.Nodes, limit)
		moves = append(moves, slices.DeleteFunc(rest, func(m placement.ReplicaMove) bool { return isOptional(m) || repaired[partitionKey{m.Name, m.Index}] })...)
	}
	for i := range moves {
		if m := &moves[i]; m.Reason == placement.KindRemoved && c.isUnfit(partitionKey{m.Name, m.Index}, m.Removed...) {
			m.Reason = placement.ReplicaBroken
		}
	}
	return moves, err
}

func isOptional(m placement.ReplicaMove) bool {
	return m.Reason == placement.ZoneSpread || m.Reason == placement.RackSpread || m.Reason == placement.NodeJoined || m.Reason == placement.ReplicaBalance
}

// moveQueue holds the moves that wait for their turn, by the node that would get the new replica. So a busy node costs
// no time, however many moves wait for it.
type moveQueue []nodeMoves

// nodeMoves has the queued moves whose first new replica goes to one node, or to the node 0 if they add none.
type nodeMoves struct {
	node  uint64
	moves []placement.ReplicaMove
}

func (q *moveQueue) push(m placement.ReplicaMove) {
	var node uint64
	if len(m.Added) > 0 {
		node = m.Added[0]
	}
	at, found := slices.BinarySearchFunc(*q, node, func(n nodeMoves, node uint64) int { return cmp.Compare(n.node, node) })
	if !found {
		*q = slices.Insert(*q, at, nodeMoves{node: node})
	}
	(*q)[at].moves = append((*q)[at].moves, m)
}

// noteMove removes surplus replicas at once, because that copies nothing, and gives a queued move its place in line.
func (r *round) noteMove(p *partitionView) {
	set := setOf(p.topic, p.Partition, "")
	if set.Pinned {
		return
	}
	kept := r.betterSurvivors(p, set)
	if len(set.Replicas) > set.Factor {
		set.Kind = r.Restrict(r.declaring(p.topic))
		kept = r.Shrink(p.Partition, set)
	}
	if kept != nil {
		if !r.startMove(p, kept, placement.ReplicaSurplus.String()) {
			r.waits.reached(r.waits.now + refusalPause)
		}
	} else if p.Move != nil && p.Move.StartedMs == 0 {
		added := filter(p.Move.Target, func(node uint64) bool { return !slices.Contains(p.Replicas, node) })
		if r.agenda.setFlag(keyOf(p.Partition), hasQueuedMove, true) {
			r.balance.queued.push(placement.ReplicaMove{Name: p.Topic, Index: p.GetPartition(), Added: added})
		} else if len(added) == 0 { // it has replaced a move that waits for a busy node
			r.startMove(p, p.Move.Target, p.Move.Reason)
		}
	}
}

// startMoves starts repairs first, then the moves that operators have queued, and then those for balance.
func (r *round) startMoves() {
	b := &r.balance
	planned := func(p *partitionView, m *placement.ReplicaMove) bool {
		if p.Leader == 0 && !p.Unused || !isPlannedFrom(m, p.Target()) || isOptional(*m) && (p.Move != nil || p.Pinned || len(p.electable) != len(p.Replicas)) {
			r.agenda.setFlag(keyOf(p.Partition), wasSkipped, true)
			return true
		}
		started := r.startMove(p, m.Replicas, m.Reason.String())
		b.started = b.started || started
		return started
	}
	r.takeFrom(&b.repairs, planned)
	r.takeFrom(&b.queued, func(p *partitionView, _ *placement.ReplicaMove) bool {
		done := p.Move == nil || p.Move.StartedMs != 0 || p.Leader == 0 && !p.Unused || r.startMove(p, p.Move.Target, p.Move.Reason)
		r.agenda.setFlag(keyOf(p.Partition), hasQueuedMove, !done)
		return done
	})
	r.takeFrom(&b.optional, planned)
	if b.started && len(b.repairs)+len(b.optional) == 0 { // a job plans only the first move of each partition
		b.started, b.replicasAt = false, earliest(b.replicasAt, max(r.dueAt(soon, false), r.waits.now+repeatPause))
	}
}

// isPlannedFrom reports whether a move begins with the given replicas.
func isPlannedFrom(m *placement.ReplicaMove, replicas []uint64) bool {
	before := append(filter(m.Replicas, func(node uint64) bool { return !slices.Contains(m.Added, node) }), m.Removed...)
	return len(before) == len(replicas) && !slices.ContainsFunc(before, func(node uint64) bool { return !slices.Contains(replicas, node) })
}

// takeFrom offers the moves of a queue to start, which reports whether a move is done with.
func (r *round) takeFrom(q *moveQueue, start func(*partitionView, *placement.ReplicaMove) bool) {
	for i := range *q {
		line := &(*q)[i]
		for at := 0; at < min(len(line.moves), maxPassedOver) && r.movesOf(line.node) < movesPerNode && !r.isFull(); {
			m := &line.moves[at]
			if p, ok := r.loadPartition(partitionKey{m.Name, m.Index}); ok && !start(p, m) {
				at++
				continue
			}
			copy(line.moves[1:], line.moves[:at])
			line.moves = line.moves[1:]
		}
	}
	*q = slices.DeleteFunc(*q, func(line nodeMoves) bool { return len(line.moves) == 0 })
}

// movesOf counts the moves that keep a node busy. A move whose new replica is down, failing or held costs its leader
// nothing, and must not keep that node's other partitions from moving.
func (r *round) movesOf(node uint64) int {
	if r.busy != nil {
		return r.busy[node]
	}
	r.busy = map[uint64]int{}
	for _, key := range slices.SortedFunc(maps.Keys(r.tally.moving), partitionKey.compare) {
		p, copies := r.tally.moving[key], false
		for _, incoming := range p.Incoming() {
			if p.Leader != 0 && slices.Contains(p.Replicas, incoming) {
				r.busy[incoming]++
				copies = copies || r.IsUp(incoming) && !slices.Contains(p.Failing, incoming) && !p.CopyOn(incoming).GetHeld()
			}
		}
		if copies {
			r.busy[p.Leader]++
		}
	}
	return r.busy[node]
}

// startMove reports false if the move has to wait.
func (r *round) startMove(p *partitionView, target []uint64, reason string) bool {
	involved := filter(target, func(node uint64) bool { return !slices.Contains(p.Replicas, node) })
	if len(involved) > 0 && p.Leader != 0 {
		involved = append(involved, p.Leader)
	}
	if r.planned[keyOf(p.Partition)] || slices.ContainsFunc(involved, func(node uint64) bool { return r.movesOf(node) >= movesPerNode }) {
		return false
	}
	for _, node := range involved {
		r.busy[node]++
	}
	r.giveUp(p, target)
	r.add(p, &metadata.PartitionStep{Type: metadata.PartitionStep_MOVE, Nodes: target, Reason: reason})
	return true
}
