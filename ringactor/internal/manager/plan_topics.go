package manager

import (
	"slices"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// commandsPerMove is the most commands that it takes to move the replicas of one topic partition.
const commandsPerMove = 3

// moveTopicReplicas adds the commands that spread the replicas of untracked topics over the nodes. Each move is complete within the batch, so the metadata has no moves in flight.
func (c *controller) moveTopicReplicas(t *commandBatch) {
	room := (maxBatch - len(t.commands)) / commandsPerMove
	if room == 0 { // more urgent commands have filled the batch
		return
	}
	cluster := c.cluster(t.state)
	sets := topicReplicaSets(cluster)
	moves := requestedMoves(cluster, sets)
	if len(moves) == 0 {
		var err error
		if moves, err = placement.PlanReplicas(sets, cluster.Nodes, room); err != nil {
			c.m.log.Error("planning the replicas of topics failed", zap.Error(err))
			return
		}
		moves = topicelections.Unpaused(t.state, moves)
	}
	for i := range moves[:min(len(moves), room)] {
		move := &moves[i]
		if c.moveTopicReplica(t, move) {
			c.m.metrics.countMove(move.Reason)
			c.m.log.Info("moving replicas", zap.String("topic", move.Name), zap.Uint32("partition", move.Index), zap.Stringer("reason", move.Reason),
				zap.Uint64s("added", move.Added), zap.Uint64s("removed", move.Removed))
		}
	}
}

// topicReplicaSets returns the partitions of untracked topics as placement sees them.
func topicReplicaSets(c *topicelections.Cluster) (sets []placement.ReplicaSet) {
	kind := ""
	for t, p := range untracked(c.State) {
		if p.Partition == 0 {
			sets, kind = slices.Grow(sets, int(t.Partitions)), ""
		}
		if p.Partition == 0 && c.State.HasActors(t.Name) {
			// A node that is down keeps its replicas: it may have stopped before the metadata recorded which partition
			// actors it runs.
			kind = c.Restrict(func(n placement.Node) bool {
				return n.Status != placement.Alive || c.State.Node(n.ID).RunsActorsOf(t.Name)
			})
		}
		set := placement.ReplicaSet{
			Name: p.Topic, Index: p.Partition, Factor: int(t.ReplicationFactor), Kind: kind, Replicas: p.Replicas, Pinned: waitsForData(c.State, t, p),
		}
		if !c.IsHeld(p, set) {
			sets = append(sets, set)
		}
	}
	return sets
}

// requestedMoves returns the moves of untracked partitions that operators have asked for, by reassigning them or
// by lowering the replication factor. A move waits while it would leave too few live replicas.
func requestedMoves(c *topicelections.Cluster, sets []placement.ReplicaSet) (moves []placement.ReplicaMove) {
	outside := func(nodes, of []uint64) []uint64 {
		return slices.DeleteFunc(slices.Clone(nodes), func(id uint64) bool { return slices.Contains(of, id) })
	}
	add := func(p *metadata.Partition, target []uint64, reason placement.Reason) {
		added := outside(target, p.Replicas)
		live := slices.DeleteFunc(slices.Concat(p.Isr, added), func(id uint64) bool { return !c.IsUp(id) || !slices.Contains(target, id) })
		if c.IsUp(p.Leader) && len(outside(added, live)) == 0 && len(live) >= int(c.State.Topic(p.Topic).MinIsr) {
			moves = append(moves, placement.ReplicaMove{Name: p.Topic, Index: p.Partition, Reason: reason, Replicas: target, Added: added, Removed: outside(p.Replicas, target)})
		}
	}
	for _, p := range untracked(c.State) {
		if p.Move != nil {
			add(p, p.Move.Target, placement.Reassigned)
		}
	}
	for _, set := range sets {
		if len(set.Replicas) <= set.Factor || !c.State.Topic(set.Name).FactorChanged {
			continue
		}
		if p := c.State.Partition(set.Name, set.Index); p.Move == nil {
			add(p, c.Shrink(p, set), placement.ReplicaSurplus)
		}
	}
	return moves
}

// waitsForData reports whether the data of a partition is only on nodes that have failed. Then its replicas stay,
// because the nodes may return with the data. The data of nodes that have left is given up, and so is the data of a
// topic with unclean election.
func waitsForData(s metadata.State, t *metadata.Topic, p *metadata.Partition) bool {
	if t.GetUncleanElection() {
		return false
	}
	failed := false
	for _, id := range p.Isr {
		switch s.Node(id).GetState() {
		case metadata.NodeAlive:
			return false
		case metadata.NodeDead:
			failed = true
		}
	}
	return failed
}

// moveTopicReplica adds the new replicas, lets them enter the in-sync set, and then removes the old replicas, so that
// the set never shrinks. It does all or nothing.
func (c *controller) moveTopicReplica(t *commandBatch, move *placement.ReplicaMove) bool {
	before := *t
	p := t.state.Partition(move.Name, move.Index)
	all := append(slices.Clone(p.Replicas), move.Added...)
	ok := true
	if len(move.Added) > 0 && len(all) <= metadata.MaxReplicationFactor { // otherwise the new replicas enter the in-sync set with the next plan
		synced := &placement.Move{Topic: move.Name, Index: move.Index, Reason: placement.ReplicaSynced, ISR: append(slices.Clone(p.Isr), move.Added...)}
		ok = c.try(t, reassignment(t.state, move, all, p.Leader)) && c.try(t, moveCommand(t.state, synced))
	}
	if !ok || !c.try(t, reassignment(t.state, move, move.Replicas, leaderAfter(t.state, move))) {
		*t = before
		return false
	}
	return true
}

func reassignment(s metadata.State, move *placement.ReplicaMove, replicas []uint64, leader uint64) *metadata.ReassignPartition {
	p := s.Partition(move.Name, move.Index)
	return &metadata.ReassignPartition{
		Topic: move.Name, Partition: move.Index, LeaderEpoch: p.GetLeaderEpoch(), PartitionEpoch: p.GetPartitionEpoch(),
		Replicas: replicas, Leader: generationOf(s, leader),
	}
}

// leaderAfter returns the leader of a partition after a move. Where the present leader is removed, a new
// replica takes its place.
func leaderAfter(s metadata.State, move *placement.ReplicaMove) uint64 {
	p := s.Partition(move.Name, move.Index)
	if slices.Contains(move.Replicas, p.Leader) {
		return p.Leader
	}
	for _, id := range slices.Concat(move.Added, move.Replicas) {
		if slices.Contains(p.Isr, id) && s.Node(id).GetState() == metadata.NodeAlive {
			return id
		}
	}
	return p.Leader // no replica can take over, so the metadata will refuse the move
}
