package manager

import (
	"slices"

	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// commandsPerMove is the highest number of commands that move the replicas of a partition of a topic.
const commandsPerMove = 3

// moveTopicReplicas adds the commands that spread the replicas of topics over the nodes. Each move is complete within the batch, so the metadata has no moves in flight.
func (c *controller) moveTopicReplicas(t *commandBatch) {
	room := (maxBatch - len(t.commands)) / commandsPerMove
	if room == 0 { // after more urgent commands
		return
	}
	moves, err := placement.PlanReplicas(topicReplicaSets(t.state), c.kinds.nodes(t.state), room)
	if err != nil {
		c.m.log.Error("planning the replicas of topics failed", zap.Error(err))
		return
	}
	for i := range moves {
		move := &moves[i]
		if c.moveTopicReplica(t, move) {
			c.m.metrics.countMove(move.Reason)
			c.m.log.Info("moving replicas", zap.String("topic", move.Name), zap.Uint32("partition", move.Index), zap.Stringer("reason", move.Reason),
				zap.Uint64s("added", move.Added), zap.Uint64s("removed", move.Removed))
		}
	}
}

// topicReplicaSets returns the partitions of all topics as placement sees them.
func topicReplicaSets(s metadata.State) []placement.ReplicaSet {
	sets := make([]placement.ReplicaSet, 0, s.PartitionCount())
	var t *metadata.Topic
	for p := range s.Partitions() {
		if t.GetName() != p.Topic {
			t = s.Topic(p.Topic)
		}
		sets = append(sets, placement.ReplicaSet{
			Name: p.Topic, Index: p.Partition, Factor: int(t.GetReplicationFactor()), Replicas: p.Replicas, Pinned: waitsForData(s, t, p),
		})
	}
	return sets
}

// waitsForData reports whether the data of a partition is only on nodes that have failed. Then its replicas stay, because the nodes may return with the data. The data of nodes that have left
// is given up, and so is that of a topic with unclean election.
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

// moveTopicReplica adds the new replicas, lets them enter the in-sync set, and then removes the old ones, so that the set never shrinks. It does all or nothing.
func (c *controller) moveTopicReplica(t *commandBatch, move *placement.ReplicaMove) bool {
	before := *t
	p := t.state.Partition(move.Name, move.Index)
	all := append(slices.Clone(p.Replicas), move.Added...)
	ok := true
	if len(all) <= metadata.MaxReplicationFactor { // otherwise the new replicas enter the in-sync set with the next plan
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

// leaderAfter returns the leader of a partition after a move. Where the present one is removed, a new replica takes its place.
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
	return p.Leader // the metadata refuses the move
}
