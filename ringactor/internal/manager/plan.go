package manager

import (
	"maps"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/featurelevel"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/manager/topicelections"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// maxBatch bounds the commands in one proposal. Changes that don't fit are left to the next plan.
const maxBatch = 256

// plan proposes the changes that nodes and partitions need now, as one batch, and reports whether there are any. Each command was tried on a copy of the state,
// so the group refuses the batch only if the state changes in between; then it is planned again.
func (c *controller) plan(ctx actor.Context) bool {
	t := &commandBatch{state: c.m.cache.state, index: c.m.cache.index + 1}
	for _, command := range c.m.monitor.commands() {
		c.try(t, command)
	}
	topics := c.topicInput(t.state)
	changed := !topics.equal(c.unchangedInput) || c.resignations.Next() != 0
	if changed {
		c.unchangedInput = topicInput{}
		c.resignations.Begin(c.m.env.Boot())
	}
	if changed && !c.planLeaders(t) {
		return false
	}
	c.kinds.plan(ctx, t)
	if changed {
		c.moveTopicReplicas(t)
		c.reinstate(t)
	}
	if len(t.commands) == 0 {
		c.unchangedInput = topics
	}
	c.planTracked(ctx, t)
	for _, at := range []time.Duration{c.resignations.Next(), c.tracked.Next()} {
		if at != 0 {
			c.alarm.Set(ctx, at, &planDue{})
		}
	}
	if len(t.commands) == 0 {
		return false
	}
	c.m.log.Info("proposing a plan", zap.Int("commands", len(t.commands)), zap.Int("nodes", t.state.NodeCount()))
	c.propose(ctx, &metadata.Batch{Commands: t.commands}, func(ctx actor.Context, _ *consensus.Proposed, err error) {
		c.planNeeded = true
		if err == nil {
			c.retryDelay = planRetries.Min
			return
		}
		c.m.log.Warn("proposing a plan failed, planning again", zap.Error(err), zap.Duration("in", c.retryDelay))
		c.retryLater(ctx)
	})
	return true
}

// planLeaders adds the commands that change the leaders and in-sync sets of topics. It returns false if the partitions are inconsistent.
func (c *controller) planLeaders(t *commandBatch) bool {
	cluster := c.cluster(t.state)
	plan, err := placement.SolveFavouring(partitionTable(t.state), c.nodes(t.state), placement.Config{BalanceLeaders: len(c.m.monitor.downSince) == 0}, favourites(cluster))
	if err != nil {
		c.m.log.Error("planning failed because the partition table is inconsistent", zap.Error(err))
		return false
	}
	c.reportStuck(plan.Stuck)
	for i := range plan.Moves {
		move := &plan.Moves[i]
		if !c.try(t, moveCommand(t.state, move)) {
			continue
		}
		c.m.metrics.countMove(move.Reason)
		c.m.log.Debug("planned a move", zap.String("topic", move.Topic), zap.Uint32("partition", move.Index), zap.Stringer("reason", move.Reason),
			zap.Uint64("leader", move.Leader), zap.Uint64s("isr", move.ISR))
	}
	return true
}

// topicInput is all that the plan for untracked topics depends on.
type topicInput struct {
	state    metadata.State
	nodes    []placement.Status
	presence []topicelections.Presence
	slow     slowNodes
}

func (c *controller) topicInput(s metadata.State) topicInput {
	input := topicInput{state: s, slow: c.m.monitor.slow}
	for _, n := range c.kinds.nodes(s) {
		input.nodes = append(input.nodes, n.Status)
		input.presence = append(input.presence, c.m.exits.presence(s.Node(n.ID)))
	}
	return input
}

func (i topicInput) equal(o topicInput) bool {
	return slices.Equal(i.nodes, o.nodes) && slices.Equal(i.presence, o.presence) && maps.Equal(i.slow, o.slow) &&
		i.state.SameNodes(o.state) && i.state.SameLeaderZones(o.state) && sameUntracked(i.state, o.state)
}

// sameUntracked reports whether only tracked topics have changed between two states.
func sameUntracked(s, before metadata.State) bool {
	isUntracked := func(t *metadata.Topic) bool { return t != nil && !t.Tracked }
	for old, now := range s.ChangedTopics(before) {
		if isUntracked(old) || isUntracked(now) {
			return false
		}
	}
	for _, now := range s.ChangedPartitions(before) {
		if isUntracked(s.Topic(now.GetTopic())) {
			return false
		}
	}
	return true
}

// commandBatch collects commands for one proposal. Each is tried on a copy of the state.
type commandBatch struct {
	state    metadata.State
	index    uint64
	commands []*anypb.Any
}

func (t *commandBatch) isFull() bool { return len(t.commands) >= maxBatch }

// nameChild adds the group id to a command for a partition that a split is still filling with keys. The split may be
// cancelled and begun again before the command is applied, and the command must not affect the new group.
func (t *commandBatch) nameChild(command proto.Message) {
	groupOf := func(kind string, index uint32) uint64 {
		if p := t.state.KindPartition(kind, index); p.GetFilling() {
			return p.GetGroupId()
		}
		return 0
	}
	switch c := command.(type) {
	case *metadata.SettleKindPartition:
		c.ChildGroupId = groupOf(c.GetKind(), c.GetPartition())
	case *metadata.MoveKindPartition:
		c.ChildGroupId = groupOf(c.GetKind(), c.GetPartition())
	}
}

// try adds a command to the batch unless the state refuses it, some node doesn't know it, or the batch is full.
func (c *controller) try(t *commandBatch, command proto.Message) bool {
	if t.isFull() {
		return false
	}
	t.nameChild(command)
	if level, _ := metadata.CommandLevel(command); level > max(featurelevel.Floor, t.state.MinFeatureLevel()) {
		c.m.metrics.withheld.Add(1)
		return false
	}
	next, _, err := t.state.Apply(t.index, command)
	if err != nil {
		c.m.metrics.withheld.Add(1)
		c.m.log.Warn("left out a planned command that would be refused", zap.String("command", string(command.ProtoReflect().Descriptor().Name())), zap.Error(err))
		return false
	}
	t.state = next
	t.commands = append(t.commands, consensus.Pack(command))
	return true
}

// nodes returns the registered nodes as placement sees them.
func (c *controller) nodes(s metadata.State) []placement.Node {
	nodes := make([]placement.Node, 0, s.NodeCount())
	for n := range s.Nodes() {
		status := placement.Dead
		switch n.State {
		case metadata.NodeAlive:
			status = placement.Alive
			if _, down := c.m.monitor.downSince[n.NodeId]; down {
				status = placement.Unreachable
			}
		case metadata.NodeLeft:
			status = placement.Left
		}
		nodes = append(nodes, placement.Node{ID: n.NodeId, Zone: n.Zone, Rack: n.Rack, Weight: n.Weight, Status: status, Drain: n.Drain})
	}
	return nodes
}

// partitionTable returns the partitions of untracked topics as placement sees them.
func partitionTable(s metadata.State) []placement.Partition {
	var table []placement.Partition
	generations := make(map[uint64]uint64, s.NodeCount())
	for n := range s.Nodes() {
		generations[n.NodeId] = n.Generation
	}
	for t, p := range untracked(s) {
		table = slices.Grow(table, int(t.Partitions-p.Partition))
		table = append(table, placement.Partition{
			Topic: p.Topic, Index: p.Partition, ReplicationFactor: int(t.ReplicationFactor), MinISR: int(t.MinIsr),
			Leader: p.Leader, Replicas: p.Replicas, ISR: p.Isr, UncleanElection: t.UncleanElection,
			// An untracked topic's replicas don't report their progress, so any live replica counts as in sync.
			ImmediateSync:   true,
			LeaderRestarted: generations[p.Leader] != p.LeaderGeneration,
		})
	}
	return table
}

// moveCommand returns a move as a compare-and-set on the epochs that the partition has in the state.
func moveCommand(s metadata.State, move *placement.Move) proto.Message {
	p := s.Partition(move.Topic, move.Index)
	if move.Reason == placement.ReplicaDead || move.Reason == placement.ReplicaSynced {
		update := &metadata.UpdatePartitionISR{
			Topic: move.Topic, Partition: move.Index, LeaderEpoch: p.GetLeaderEpoch(), PartitionEpoch: p.GetPartitionEpoch(), Isr: move.ISR,
		}
		for _, id := range move.ISR {
			if !slices.Contains(p.GetIsr(), id) {
				update.Gained = append(update.Gained, generationOf(s, id))
			}
		}
		return update
	}
	return &metadata.UpdatePartitionLeader{
		Topic: move.Topic, Partition: move.Index, LeaderEpoch: p.GetLeaderEpoch(), PartitionEpoch: p.GetPartitionEpoch(),
		Leader: generationOf(s, move.Leader), Isr: move.ISR, Unclean: move.Reason == placement.UncleanElection,
	}
}

func generationOf(s metadata.State, node uint64) *metadata.NodeGeneration {
	return &metadata.NodeGeneration{NodeId: node, Generation: s.Node(node).GetGeneration()}
}

func (c *controller) reportStuck(stuck []placement.Stuck) {
	c.m.metrics.stuck.Set(float64(len(stuck)))
	if len(stuck) != c.stuck && len(stuck) > 0 {
		first := stuck[0]
		c.m.log.Warn("partitions have no electable replica, or too few nodes", zap.Int("partitions", len(stuck)),
			zap.String("topic", first.Topic), zap.Uint32("partition", first.Index), zap.String("cause", first.Cause))
	}
	c.stuck = len(stuck)
}
