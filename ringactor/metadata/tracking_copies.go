package metadata

import (
	"math"
	"slices"

	"google.golang.org/protobuf/proto"
)

// These rules choose among the copies of a partition when its in-sync set alone isn't enough, as in Kafka's KIP-966.
// They apply to the topics for which RankCopies was committed.
//
// A disk can lose the end of a log unnoticed, so a replica that has opened its data again is unconfirmed. It is elected
// only by comparing ends. An end counts only if the replica has had no role since it told it. Epochs are compared
// first, and then a log that ends at least as high as an intact member of the in-sync set has every acknowledged write.

func (s *transition) rankCopies(c *RankCopies) {
	for _, topic := range c.Topics {
		if t := s.Topic(topic); t.GetTracked() && (!t.RanksCopies || c.ConfirmDrops && !t.ConfirmsDrops) {
			t = proto.CloneOf(t)
			t.RanksCopies, t.ConfirmsDrops, t.Revision = true, c.ConfirmDrops, s.index
			s.putTopic(t)
		}
	}
}

// noteOpening records what it means that a replica has opened its data.
func (e edit) noteOpening(c *Copy, end *LogEnd, isSource bool) {
	p := e.p
	if c.End = nil; p.Leader == 0 || c.Held {
		c.End = &LogEnd{Epoch: end.GetEpoch(), Offset: end.GetOffset()}
	}
	switch {
	case isSource && p.Source.Id == 0: // an operator has asked for whatever this node stores
		e.release(c)
	case isSource, !p.Unused && slices.Contains(p.Isr, c.NodeId):
		p.Unconfirmed = with(p.Unconfirmed, c.NodeId)
	}
}

// search takes a partition offline, and asks its replicas for their ends.
func (e edit) search(acceptLoss bool) {
	if e.p.Leader != 0 {
		e.setLeader(0)
	}
	e.p.Search = &Search{AcceptLoss: acceptLoss || e.p.Search.GetAcceptLoss()}
}

// forgetEnds ends the search, because the replicas are about to lead or follow.
func (e edit) forgetEnds() {
	e.p.Search = nil
	for _, c := range e.p.Copies {
		if !c.Held {
			c.End = nil
		}
	}
}

// HasToldEnd reports whether a copy is open, and the metadata knows where its log ends. Apps don't need it.
func (s State) HasToldEnd(c *Copy) bool { return c.GetEnd() != nil && s.IsOpen(c) }

// compareAnswers puts the copies that have told their ends above the others, in the order of those ends.
func (s State) compareAnswers(t *Topic, a, b *Copy) int {
	if !t.GetRanksCopies() {
		return 0
	}
	switch toldA, toldB := s.HasToldEnd(a), s.HasToldEnd(b); {
	case toldA && toldB:
		return compareEnds(a, b)
	case toldA:
		return 1
	case toldB:
		return -1
	}
	return 0
}

// BestCopies returns the nodes whose logs end highest, among the members of the in-sync set that have told their ends.
// A former member takes their place if its log ends still higher. The result is empty until a member has answered.
// Apps don't need it.
func (s State) BestCopies(p *Partition) (nodes []uint64) {
	var best *Copy
	for _, node := range p.Isr {
		switch c := p.CopyOn(node); {
		case !s.HasToldEnd(c):
		case best == nil || compareEnds(c, best) > 0:
			best, nodes = c, []uint64{node}
		case compareEnds(c, best) == 0:
			nodes = append(nodes, node)
		}
	}
	for _, c := range p.Copies {
		if best != nil && c.LeftAt != 0 && !c.Held && s.HasToldEnd(c) && compareEnds(c, best) > 0 {
			best, nodes = c, []uint64{c.NodeId}
		}
	}
	return nodes
}

// confirmWinner refuses to elect a node that is in doubt, unless it has the best copy. The members of the in-sync set
// whose logs end in the same place have the same records, so they are confirmed too.
func (e edit) confirmWinner(node uint64) error {
	p := e.p
	if node == 0 || !e.t.RanksCopies {
		return nil
	}
	certain := slices.Contains(p.Isr, node) && !slices.Contains(p.Unconfirmed, node)
	if !certain && !slices.Contains(e.s.BestCopies(p), node) {
		return e.refuse(ReasonNotInSync, "node %d is not known to have the best copy", node)
	}
	p.Isr = with(p.Isr, node)
	if winner := p.CopyOn(node); winner.End != nil {
		p.Unconfirmed = slices.DeleteFunc(p.Unconfirmed, func(other uint64) bool {
			return e.s.HasToldEnd(p.CopyOn(other)) && compareEnds(p.CopyOn(other), winner) == 0
		})
	}
	return nil
}

// IsBeyondRecovery reports whether a log ends in a record that was written before the topic's last restore, but after
// all that the recovery has found. Such a copy was on a node that the restored metadata didn't know, and it may be the
// only one with acknowledged writes. Apps don't need it.
func (x *Topic) IsBeyondRecovery(p *Partition, end *LogEnd) bool {
	if x.GetRestoredFloor() == 0 || p.Recovery != nil || end.GetEpoch() == 0 || end.compare(p.Found) <= 0 {
		return false
	}
	return end.Epoch <= x.RestoredFloor || end.Epoch > p.LeaderEpoch // the second if the clock has gone back too
}

// giveUpOtherCopies records that a loss was accepted in favour of one node, so that no other copy can win against it.
func (e edit) giveUpOtherCopies(node uint64) {
	p := e.p
	if p.Recovery != nil {
		p.Found = &LogEnd{Epoch: math.MaxUint64}
	}
	p.Search, p.Unconfirmed = nil, nil
	for _, c := range p.Copies {
		c.LeftAt = 0
	}
	e.release(p.CopyOn(node))
}

// release makes a held copy the partition's own. The held copies that don't end higher may then follow it.
func (e edit) release(chosen *Copy) {
	if !chosen.GetHeld() {
		return
	}
	e.p.Found = proto.CloneOf(chosen.End)
	for _, c := range e.p.Copies {
		c.Held = c.Held && compareEnds(c, chosen) > 0
	}
}
