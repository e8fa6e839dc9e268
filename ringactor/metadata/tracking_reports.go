package metadata

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
)

func (s *transition) reportReplicas(c *ReportReplicas) (proto.Message, error) {
	from, err := s.currentNode(c.NodeId, c.Generation)
	if err != nil {
		return nil, err
	}
	for _, id := range c.DroppedTopics {
		s.topicDropped(s.DeletedTopic(id), from.NodeId)
	}
	return applyEach(c.Reports, func(r *ReplicaReport) error {
		_, err := s.edit(r, func(e edit) error { return e.report(from, r) })
		if t := s.Topic(r.GetTopic()); err == nil && r.StoredPartitions > t.StoredPartitions {
			t = proto.CloneOf(t)
			t.StoredPartitions = r.StoredPartitions
			s.putTopic(t)
		}
		return err
	})
}

// report applies the reports that the partition actors of releases up to 0.12 made too, and passes the others on.
func (e edit) report(from *Node, r *ReplicaReport) error {
	p := e.p
	switch r.Type {
	case ReplicaReport_FAILING:
		p.Failing = inBoth(with(p.Failing, from.NodeId), p.Replicas)
	case ReplicaReport_RECOVERED:
		p.Failing = without(p.Failing, from.NodeId)
	case ReplicaReport_RESIGNED:
		p.Handover = &Handover{To: p.Handover.GetTo(), Resigned: true}
		return e.checkLeader(from, r)
	default:
		return e.reportData(from, r)
	}
	return nil
}

func (e edit) reportData(from *Node, r *ReplicaReport) error {
	p := e.p
	if !e.t.Tracked {
		return e.refuse(ReasonInvalid, "the topic is untracked")
	}
	switch r.Type {
	case ReplicaReport_OPENED, ReplicaReport_CLOSED, ReplicaReport_ABSENT:
		return e.reportCopy(from, r)
	case ReplicaReport_IN_SYNC:
		return e.reportInSync(from, r)
	case ReplicaReport_PROGRESS:
		for _, follower := range r.Copies {
			if c := p.CopyOn(follower.GetNodeId()); c != nil && c.Id == follower.GetId() && !slices.Contains(p.Isr, c.NodeId) {
				c.Progress = proto.CloneOf(r.Progress)
			}
		}
		return e.checkLeader(from, r)
	case ReplicaReport_DROPPED:
		p.Dropping = without(p.Dropping, from.NodeId)
		return e.checkEpoch("partition", p.PartitionEpoch, r.PartitionEpoch)
	case ReplicaReport_CONDITION:
		if e.t.ConfirmsDrops {
			return e.reportCondition(from, r)
		}
	case ReplicaReport_TROUBLE:
		if e.t.RanksCopies {
			p.Lagging, p.Unreachable = inBoth(p.Isr, r.Lagging), inBoth(p.Replicas, r.Unreachable)
			return e.checkLeader(from, r)
		}
	}
	return e.refuse(ReasonInvalid, "the report has the unknown type %d", r.Type)
}

func (e edit) checkLeader(from *Node, r *ReplicaReport) error {
	if err := e.checkEpoch("leader", e.p.LeaderEpoch, r.LeaderEpoch); err != nil {
		return err
	}
	if e.p.Leader != from.NodeId || e.p.LeaderGeneration != from.Generation {
		return e.refuse(ReasonStaleGeneration, "this process of node %d is not the leader", from.NodeId)
	}
	return nil
}

// reportInSync replaces the in-sync set. It raises the partition epoch even if the set stays the same,
// which is how a leader makes sure that its earlier reports can no longer take effect.
func (e edit) reportInSync(from *Node, r *ReplicaReport) error {
	p := e.p
	if err := cmp.Or(e.checkLeader(from, r), e.checkEpoch("partition", p.PartitionEpoch, r.PartitionEpoch)); err != nil {
		return err
	}
	var isr []uint64
	for _, member := range r.Copies {
		c := p.CopyOn(member.GetNodeId())
		if c == nil || c.Id != member.GetId() {
			return e.refuse(ReasonStaleGeneration, "node %d doesn't have the replica %016x", member.GetNodeId(), member.GetId())
		}
		c.Progress = nil
		isr = append(isr, c.NodeId)
	}
	p.PartitionEpoch++
	// The leader lists only the replicas that it vouches for. The unconfirmed stay as far as the minimum needs them.
	p.Unconfirmed = without(p.Unconfirmed, isr...)
	missing := max(0, int(e.t.MinIsr)-len(isr))
	return e.setInSync(append(isr, p.Unconfirmed[:min(missing, len(p.Unconfirmed))]...))
}

// setInSync changes the in-sync set unless that takes it below the minimum.
func (e edit) setInSync(isr []uint64) error {
	if err := checkMinISR(e.p, e.t, isr); err != nil {
		return err
	}
	for _, node := range without(e.p.Isr, isr...) {
		e.p.CopyOn(node).LeftAt = e.p.PartitionEpoch
	}
	e.p.Isr = isr
	return nil
}

// reportCopy records what has become of a node's own data.
func (e edit) reportCopy(from *Node, r *ReplicaReport) error {
	p, node := e.p, from.NodeId
	old := p.CopyOn(node)
	switch {
	case old.GetGeneration() == from.Generation && old.GetSequence() >= r.Sequence:
		return e.refuse(ReasonStaleGeneration, "node %d has already made report %d", node, old.Sequence)
	case p.Recovery == nil && (r.Type == ReplicaReport_ABSENT || !slices.Contains(p.Replicas, node)):
		return e.refuse(ReasonStaleEpoch, "no such report is expected from node %d", node)
	case r.Type == ReplicaReport_OPENED && r.Id == 0, r.Type == ReplicaReport_CLOSED && old == nil:
		return e.refuse(ReasonInvalid, "the replica on node %d has no id", node)
	}
	p.PartitionEpoch++
	switch {
	case p.Leader == node: // the next actor may lack records that this one has sent out, so they must not share an epoch
		e.setLeader(0)
	case p.Leader != 0 && e.t.RanksCopies && e.s.Node(p.Leader).GetGeneration() != p.LeaderGeneration:
		e.setLeader(0) // a replica that follows a leader which is gone would have to open again to tell its end
	}
	if r.Type == ReplicaReport_CLOSED {
		old.Generation, old.Sequence, old.Closed = from.Generation, r.Sequence, true
		return nil
	}
	if old != nil && (old.Id != r.Id || r.Type == ReplicaReport_ABSENT) {
		e.lose(old)
	}
	if p.Recovery != nil {
		p.Recovery.Answered = with(p.Recovery.Answered, node)
	}
	if r.Type == ReplicaReport_OPENED {
		e.open(from, r)
	}
	return nil
}

// lose forgets a copy whose data is gone. The last in-sync copy is remembered, because its disk may only
// have been missing when the node started.
func (e edit) lose(c *Copy) {
	p := e.p
	if slices.Equal(p.Isr, []uint64{c.NodeId}) && !p.Unused {
		p.Source = &CopyID{NodeId: c.NodeId, Id: c.Id}
	}
	p.Isr = without(p.Isr, c.NodeId)
	p.Copies = slices.DeleteFunc(p.Copies, func(other *Copy) bool { return other == c })
}

func (e edit) open(from *Node, r *ReplicaReport) {
	p := e.p
	c := p.CopyOn(from.NodeId)
	if c == nil {
		c = &Copy{NodeId: from.NodeId, Id: r.Id}
		p.Copies = append(p.Copies, c)
	}
	c.Generation, c.Sequence, c.Closed = from.Generation, r.Sequence, false
	c.Held = c.Held || e.t.IsBeyondRecovery(p, r.End)
	if stored := min(r.End.GetEpoch(), maxTokenFloor); stored > p.LeaderEpoch {
		// The metadata has gone back in time, and so has the clock. The epochs in a log must never fall.
		p.LeaderEpoch = stored
		e.setLeader(0)
	}
	isSource := p.Source.GetNodeId() == c.NodeId && (p.Source.Id == 0 || p.Source.Id == c.Id)
	if e.t.RanksCopies {
		e.noteOpening(c, r.End, isSource)
	}
	switch {
	case p.Recovery != nil:
		c.End = proto.CloneOf(r.End)
	case p.Unused && !c.Held, isSource:
		p.Isr, p.Source = with(p.Isr, c.NodeId), nil
	}
}
