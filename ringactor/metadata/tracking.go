package metadata

import (
	"cmp"
	"errors"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
)

// maxCopies bounds the replicas of a tracked partition. Moves and recoveries take it above its replication factor.
const maxCopies = 4 * MaxReplicationFactor

// applyTracking applies the commands of tracking.proto, and passes the others on.
func (s *transition) applyTracking(command proto.Message) (proto.Message, error) {
	switch c := command.(type) {
	case *ReportReplicas:
		return s.reportReplicas(c)
	case *SteerPartitions:
		return applyEach(c.Steps, func(step *PartitionStep) error {
			_, err := s.edit(step, func(e edit) error { return e.step(step, c.NowMs) })
			return err
		})
	case *RecoverTopics:
		s.recoverTopics(c)
		return &Noop{}, nil
	case *RankCopies:
		s.rankCopies(c)
		return &Noop{}, nil
	case *MovePartition:
		return s.edit(c, func(e edit) error { return e.reassign(c.Replicas) })
	case *CancelMove:
		return s.edit(c, edit.cancelMove)
	case *ElectLeader:
		return s.edit(c, func(e edit) error { return e.electForOperator(c) })
	case *TrackTopic:
		return s.trackTopic(c)
	}
	return s.coordinate(command)
}

// applyEach applies the parts of a command one by one. A part that is refused doesn't hold up the others,
// because among thousands of partitions some have nearly always changed since the command was made.
func applyEach[T proto.Message](parts []T, apply func(T) error) (proto.Message, error) {
	if len(parts) > PartitionsPerCommand {
		return nil, refuse(ReasonInvalid, "the command is for %d partitions, want at most %d", len(parts), PartitionsPerCommand)
	}
	result := &PartlyApplied{}
	for _, part := range parts {
		err := apply(part)
		if err == nil {
			continue
		}
		refusal, ok := errors.AsType[*consensus.Refusal](err)
		if !ok {
			return nil, err
		}
		if result.Refused++; result.Refused == 1 {
			result.Reason, result.Message = refusal.Reason, refusal.Message
		}
	}
	return result, nil
}

// edit is a private copy of a partition's record while a command changes it. The copy is stored only if the
// change succeeds and passes checkPartition, so a method may fail half-way.
type edit struct {
	s *transition
	t *Topic
	p *Partition
}

// partitionCommand is a command, or a part of one, that names a partition.
type partitionCommand interface {
	GetTopic() string
	GetTopicId() []byte
	GetPartition() uint32
}

func (s *transition) edit(c partitionCommand, change func(edit) error) (proto.Message, error) {
	t, err := s.currentTopic(c.GetTopic(), c.GetTopicId())
	if err != nil {
		return nil, err
	}
	old := s.Partition(t.Name, c.GetPartition())
	if old == nil {
		return nil, refuse(ReasonNotFound, "partition %s/%d does not exist", t.Name, c.GetPartition())
	}
	p := proto.CloneOf(old)
	if err := change(edit{s, t, p}); err != nil {
		return nil, err
	}
	p.Unconfirmed, p.Lagging, p.Unreachable = inBoth(p.Unconfirmed, p.Isr), inBoth(p.Lagging, p.Isr), inBoth(p.Unreachable, p.Replicas)
	if err := s.checkPartition(t, p); err != nil {
		return nil, err
	}
	edit{s, t, p}.forgetVoidRollCall()
	s.changePartition(t, old, p)
	s.epochFloor = max(s.epochFloor, p.LossEpoch)
	return &PartitionChanged{Partition: p}, nil
}

func (e edit) refuse(reason, format string, args ...any) error {
	return refuse(reason, "%s/%d: "+format, append([]any{e.p.Topic, e.p.Partition}, args...)...)
}

// checkEpoch refuses a command that was made for another epoch than the partition has.
func (e edit) checkEpoch(what string, has, given uint64) error {
	if has == given {
		return nil
	}
	reason := ReasonStaleEpoch
	if given > has {
		reason = ReasonFutureEpoch
	}
	return e.refuse(reason, "the %s epoch is %d, the command is for %d", what, has, given)
}

// checkPartition checks what holds for every stored partition.
func (s *draft) checkPartition(t *Topic, p *Partition) error {
	if p.Move != nil {
		if err := cmp.Or(s.checkReplicas(p.Topic, p.Partition, p.Move.Target), checkText("reason", p.Move.Reason, false)); err != nil {
			return err
		}
	}
	if !t.Tracked {
		return cmp.Or(s.checkReplicas(p.Topic, p.Partition, p.Replicas), checkISR(p, p.Isr, p.Leader))
	}
	if err := s.checkNodes(p.Topic, p.Partition, p.Replicas, maxCopies); err != nil {
		return err
	}
	if len(p.Copies) > maxCopies || slices.ContainsFunc(p.Isr, func(node uint64) bool { return p.CopyOn(node) == nil }) {
		return refuse(ReasonInvalid, "%s/%d has %d copies, want one for each of %v and at most %d", p.Topic, p.Partition, len(p.Copies), p.Isr, maxCopies)
	}
	switch {
	case p.Leader != 0:
		return checkISR(p, p.Isr, p.Leader)
	case len(p.Isr) > 0:
		return checkISR(p, p.Isr, p.Isr[0])
	}
	return nil
}

// CopyOn returns what is known about a node's data of a tracked partition, or nil. Apps don't need it.
func (x *Partition) CopyOn(node uint64) *Copy {
	for _, c := range x.GetCopies() {
		if c.GetNodeId() == node {
			return c
		}
	}
	return nil
}

// IsOpen reports whether a copy's node is alive, and has shown the copy's id in its present process. Only
// then do we know that the data is still there. Apps don't need it.
func (s State) IsOpen(c *Copy) bool { return c.IsOpenOn(s.Node(c.GetNodeId())) }

// IsOpenOn is [State.IsOpen] for a caller that has the record of the copy's node.
func (x *Copy) IsOpenOn(n *Node) bool {
	return n.GetState() == NodeAlive && n.Generation == x.GetGeneration() && !x.Closed
}

// with returns a list that contains a node. Like without, it leaves its argument unchanged.
func with(nodes []uint64, node uint64) []uint64 {
	if slices.Contains(nodes, node) {
		return nodes
	}
	return append(slices.Clip(nodes), node)
}

func without(nodes []uint64, removed ...uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(nodes), func(node uint64) bool { return slices.Contains(removed, node) })
}

func inBoth(a, b []uint64) []uint64 { return without(a, without(a, b...)...) }
