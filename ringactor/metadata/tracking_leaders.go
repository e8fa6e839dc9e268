package metadata

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
)

// step applies one decision of the controller.
func (e edit) step(step *PartitionStep, nowMs int64) error {
	p := e.p
	if err := e.checkEpoch("partition", p.PartitionEpoch, step.PartitionEpoch); err != nil {
		return err
	}
	if !e.t.Tracked && step.Type != PartitionStep_HAND_OVER {
		return e.refuse(ReasonInvalid, "the topic is untracked")
	}
	p.PartitionEpoch++
	switch step.Type {
	case PartitionStep_ELECT:
		if step.NodeId != 0 && !e.s.IsOpen(p.CopyOn(step.NodeId)) {
			return e.refuse(ReasonNodeUnavailable, "node %d has not opened its replica", step.NodeId)
		}
		if err := e.confirmWinner(step.NodeId); err != nil {
			return err
		}
		e.setLeader(step.NodeId)
		return e.setInSync(without(p.Isr, step.Nodes...))
	case PartitionStep_SHRINK:
		return e.setInSync(without(p.Isr, step.Nodes...))
	case PartitionStep_HAND_OVER:
		p.Handover = &Handover{To: step.NodeId, Resigned: p.Handover.GetResigned()}
		return nil
	case PartitionStep_MOVE:
		return e.startMove(step.Nodes, step.Reason, nowMs)
	case PartitionStep_FINISH_MOVE:
		return e.finishMove()
	case PartitionStep_FINISH_RECOVERY:
		return e.finishRecovery()
	case PartitionStep_ACCEPT_LOSS:
		if !e.t.UncleanElection && !p.Search.GetAcceptLoss() || p.Leader != 0 {
			return e.refuse(ReasonNotInSync, "it has a leader, or the topic doesn't allow unclean elections")
		}
		return e.giveUpFor(step.NodeId, step.MarksLoss)
	case PartitionStep_CALL_ROLL:
		return e.callRoll(nowMs)
	case PartitionStep_DROP_SURPLUS:
		return e.dropSurplus()
	case PartitionStep_SEARCH:
		if e.t.RanksCopies {
			e.search(false)
			return nil
		}
	}
	return e.refuse(ReasonInvalid, "the step has the unknown type %d", step.Type)
}

// setLeader begins a new leader epoch. With node 0 the partition is offline.
func (e edit) setLeader(node uint64) {
	p := e.p
	p.Leader, p.LeaderGeneration, p.Handover = node, e.s.Node(node).GetGeneration(), nil
	p.Unused = p.Unused && node == 0
	p.LeaderEpoch++
	p.PartitionEpoch = max(p.PartitionEpoch, p.LeaderEpoch)
	p.Lagging, p.Unreachable = nil, nil
	if node != 0 && e.t.RanksCopies {
		e.forgetEnds()
	}
}

func (e edit) electForOperator(c *ElectLeader) error {
	p, node := e.p, c.NodeId
	if node != 0 {
		if err := e.s.checkRuns(node, e.t); err != nil {
			return err
		}
		if e.s.Node(node).State != NodeAlive {
			return e.refuse(ReasonNodeUnavailable, "node %d is not alive", node)
		}
	}
	p.PartitionEpoch++
	online := e.s.Node(p.Leader).GetState() == NodeAlive
	switch {
	case c.AcceptLoss && (p.CopyOn(node).GetHeld() || !online && slices.Contains(p.Unconfirmed, node)):
		return e.giveUpFor(node, c.MarksLoss)
	case slices.Contains(p.Isr, node), node == 0 && online:
		if n := e.s.Node(node); n != nil && (n.Drain || n.Weight == 0 || slices.Contains(p.Failing, node)) {
			return e.refuse(ReasonNodeUnavailable, "node %d can't take the leadership: it drains, has no weight, or its actor keeps failing", node)
		}
		p.PreferredLeader = node
		return nil
	case online:
		return e.refuse(ReasonNotInSync, "node %d is not in the in-sync set %v, and node %d leads: choose a node of that set", node, p.Isr, p.Leader)
	case !c.AcceptLoss:
		return e.refuse(ReasonNotInSync, "it is offline, and a leader from outside its in-sync set %v may lack acknowledged writes: bring the missing nodes back, or accept the loss", p.Isr)
	}
	return e.acceptLoss(node, c.MarksLoss)
}

// acceptLoss gives up the in-sync set of an offline partition. Node 0 stands for the best replica that is left.
func (e edit) acceptLoss(node uint64, isMarked bool) error {
	p, named := e.p, node != 0
	if !named {
		node = e.s.BestLeft(p, func(id uint64) bool { return e.s.Node(id).GetState() == NodeAlive })
	}
	switch {
	case node == 0:
		return e.refuse(ReasonNodeUnavailable, "no node that is alive can take it")
	case !named && e.t.RanksCopies && !p.Unused: // the controller chooses once the replicas have told their ends
		e.search(true)
		return nil
	case slices.Contains(p.Isr, node) && !p.Unused:
		return e.refuse(ReasonNotInSync, "node %d is in sync and has not been declared dead: try again shortly, or name another node", node)
	case e.t.Tracked:
		return e.giveUpFor(node, isMarked)
	}
	if !slices.Contains(p.Replicas, node) {
		p.Replicas = with(without(p.Replicas, p.Leader), node)
		p.forgetFormerReplicas()
	}
	p.Isr = []uint64{node}
	e.setLeader(node)
	return nil
}

// BestLeft returns the node with which an offline partition is likely to lose least, among those that are up.
// That may be a node without any of its data. It returns 0 if none of them runs the topic. Apps don't need it.
func (s State) BestLeft(p *Partition, isUp func(node uint64) bool) (best uint64) {
	rank := func(node uint64) int {
		switch c := p.CopyOn(node); {
		case c.GetClosed(), !s.IsOpen(c) && slices.Contains(p.Failing, node):
			return 0
		case slices.Contains(p.Isr, node):
			return 4
		case c != nil:
			return 3
		case slices.Contains(p.Replicas, node):
			return 2
		}
		return 1
	}
	t := s.Topic(p.Topic)
	for n := range s.Nodes() {
		if !isUp(n.NodeId) || !s.Runs(n, t) {
			continue
		}
		a, b := p.CopyOn(n.NodeId), p.CopyOn(best)
		if best == 0 || cmp.Or(s.compareAnswers(t, a, b), cmp.Compare(rank(n.NodeId), rank(best)), compareEnds(a, b), cmp.Compare(a.GetLeftAt(), b.GetLeftAt())) > 0 {
			best = n.NodeId
		}
	}
	return best
}

// continueFrom makes whatever a node stores the data of the partition. The node is electable once it has opened it.
func (e edit) continueFrom(node uint64) error {
	if err := e.s.checkRuns(node, e.t); err != nil {
		return err
	}
	p := e.p
	if e.t.RanksCopies {
		e.giveUpOtherCopies(node)
	}
	e.endRecovery()
	e.setLeader(0)
	e.addSurplus([]uint64{node}, "data is on another node")
	p.Unused, p.Isr, p.Source = false, nil, &CopyID{NodeId: node}
	if e.s.IsOpen(p.CopyOn(node)) {
		p.Isr, p.Source = []uint64{node}, nil
	}
	return nil
}

func (c *TrackTopic) validate() error {
	return cmp.Or(checkText("cluster id", c.GetCluster(), true), checkFloor(c.GetFloor()))
}

func (s *transition) trackTopic(c *TrackTopic) (proto.Message, error) {
	old, err := s.currentTopic(c.Topic, c.TopicId)
	switch {
	case err != nil:
		return nil, err
	case !old.isComplete():
		return nil, refuse(ReasonNotFound, "topic %q does not exist", c.Topic)
	case old.Tracked:
		return nil, refuse(ReasonAlreadyExists, "topic %q is already tracked", c.Topic)
	case !s.WouldTrack(c.Topic):
		return nil, refuse(ReasonInvalid, "topic %q can't be tracked: no node declares replicas for it, or a node still has partition actors for it", c.Topic)
	case len(c.Sources) != int(old.Partitions):
		return nil, refuse(ReasonInvalid, "topic %q has %d partitions, but %d nodes are given: name the node with the data for each", c.Topic, old.Partitions, len(c.Sources))
	}
	t := proto.CloneOf(old)
	t.Tracked, t.Cluster, t.Revision = true, c.Cluster, s.index
	s.putTopic(t)
	for i, node := range c.Sources {
		p := proto.CloneOf(s.Partition(t.Name, uint32(i)))
		p.LeaderEpoch = max(p.LeaderEpoch, c.Floor)
		p.PartitionEpoch++
		if err := (edit{s, t, p}).continueFrom(node); err != nil {
			return nil, err
		}
		s.putPartition(p)
	}
	return &TopicChanged{Topic: &TopicView{Topic: t}}, nil
}
