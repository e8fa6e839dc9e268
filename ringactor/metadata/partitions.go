package metadata

import (
	"slices"

	"google.golang.org/protobuf/proto"
)

// currentPartition returns a partition and its topic if the partition has the epochs that the command is for.
func (s *transition) currentPartition(topic string, partition uint32, leaderEpoch, partitionEpoch uint64) (*Partition, *Topic, error) {
	p := s.Partition(topic, partition)
	if p == nil {
		return nil, nil, refuse(ReasonNotFound, "partition %s/%d does not exist", topic, partition)
	}
	if s.Topic(topic).Tracked {
		return nil, nil, refuse(ReasonInvalid, "topic %q is tracked, so its partitions change only through the reports of its replicas, moves and elections", topic)
	}
	for _, e := range []struct {
		what       string
		has, given uint64
	}{{"leader", p.LeaderEpoch, leaderEpoch}, {"partition", p.PartitionEpoch, partitionEpoch}} {
		var reason string
		switch {
		case e.given < e.has:
			reason = ReasonStaleEpoch
		case e.given > e.has:
			reason = ReasonFutureEpoch
		default:
			continue
		}
		return nil, nil, refuse(reason, "%s/%d has %s epoch %d, the command is for %d", topic, partition, e.what, e.has, e.given)
	}
	return p, s.Topic(topic), nil
}

func checkISR(p *Partition, isr []uint64, leader uint64) error {
	for i, id := range isr {
		if slices.Contains(isr[:i], id) || !slices.Contains(p.Replicas, id) {
			return refuse(ReasonInvalid, "%s/%d: in-sync set %v has %d twice, or %[4]d is not one of the replicas %[5]v", p.Topic, p.Partition, isr, id, p.Replicas)
		}
	}
	if !slices.Contains(isr, leader) {
		return refuse(ReasonNotInSync, "%s/%d: leader %d is not in the in-sync set %v", p.Topic, p.Partition, leader, isr)
	}
	return nil
}

// checkMinISR refuses an in-sync set below the topic's min ISR. Where the present set is smaller already, the new one must not be smaller than that.
func checkMinISR(p *Partition, t *Topic, isr []uint64) error {
	if least := min(len(p.Isr), int(t.MinIsr)); len(isr) < least {
		return refuse(ReasonISRTooSmall, "%s/%d: in-sync set %v has fewer than %d replicas", p.Topic, p.Partition, isr, least)
	}
	return nil
}

func (s *transition) updatePartitionLeader(c *UpdatePartitionLeader) (proto.Message, error) {
	old, t, err := s.currentPartition(c.Topic, c.Partition, c.LeaderEpoch, c.PartitionEpoch)
	if err != nil {
		return nil, err
	}
	if err := s.checkAlive(c.Leader); err != nil {
		return nil, err
	}
	leader := c.Leader.NodeId
	if err := checkISR(old, c.Isr, leader); err != nil {
		return nil, err
	}
	if c.Unclean {
		if !t.UncleanElection {
			return nil, refuse(ReasonNotInSync, "topic %q does not allow unclean election", t.Name)
		}
		if len(c.Isr) != 1 {
			return nil, refuse(ReasonInvalid, "%s/%d: after an unclean election only the leader may be in the in-sync set, not %v", c.Topic, c.Partition, c.Isr)
		}
	} else {
		for _, id := range c.Isr {
			if !slices.Contains(old.Isr, id) {
				return nil, refuse(ReasonNotInSync, "%s/%d: node %d is not in the in-sync set %v, and an election can't add it", c.Topic, c.Partition, id, old.Isr)
			}
		}
		if err := checkMinISR(old, t, c.Isr); err != nil {
			return nil, err
		}
	}
	p := proto.CloneOf(old)
	p.Leader, p.LeaderGeneration, p.Isr = leader, c.Leader.Generation, slices.Clone(c.Isr)
	p.Handover = nil
	p.LeaderEpoch++
	p.PartitionEpoch++
	s.changePartition(t, old, p)
	return &PartitionChanged{Partition: p}, nil
}

func (s *transition) updatePartitionISR(c *UpdatePartitionISR) (proto.Message, error) {
	old, t, err := s.currentPartition(c.Topic, c.Partition, c.LeaderEpoch, c.PartitionEpoch)
	if err != nil {
		return nil, err
	}
	if err := checkISR(old, c.Isr, old.Leader); err != nil {
		return nil, err
	}
	if err := checkMinISR(old, t, c.Isr); err != nil {
		return nil, err
	}
	for _, id := range c.Isr {
		if slices.Contains(old.Isr, id) {
			continue
		}
		i := slices.IndexFunc(c.Gained, func(g *NodeGeneration) bool { return g.GetNodeId() == id })
		if i < 0 {
			return nil, refuse(ReasonStaleGeneration, "%s/%d: node %d enters the in-sync set, but the command has no generation for it", c.Topic, c.Partition, id)
		}
		if err := s.checkAlive(c.Gained[i]); err != nil {
			return nil, err
		}
	}
	p := proto.CloneOf(old)
	p.Isr = slices.Clone(c.Isr)
	p.PartitionEpoch++
	s.changePartition(t, old, p)
	return &PartitionChanged{Partition: p}, nil
}

func (s *transition) reassignPartition(c *ReassignPartition) (proto.Message, error) {
	old, t, err := s.currentPartition(c.Topic, c.Partition, c.LeaderEpoch, c.PartitionEpoch)
	if err != nil {
		return nil, err
	}
	if err := s.checkReplicas(c.Topic, c.Partition, c.Replicas); err != nil {
		return nil, err
	}
	p := proto.CloneOf(old)
	p.Replicas = slices.Clone(c.Replicas)
	p.Isr = slices.DeleteFunc(p.Isr, func(id uint64) bool { return !slices.Contains(c.Replicas, id) })
	p.PartitionEpoch++
	if leader := c.Leader.GetNodeId(); leader != old.Leader {
		if err := s.checkAlive(c.Leader); err != nil {
			return nil, err
		}
		p.Leader, p.LeaderGeneration = leader, c.Leader.Generation
		p.Handover = nil
		p.LeaderEpoch++
	}
	p.Move = nil
	p.forgetFormerReplicas()
	if err := checkISR(p, p.Isr, p.Leader); err != nil {
		return nil, err
	}
	if err := checkMinISR(old, t, p.Isr); err != nil {
		return nil, err
	}
	s.changePartition(t, old, p)
	return &PartitionChanged{Partition: p}, nil
}
