package metadata

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
)

// beginTracking prepares the new partitions of a tracked topic. A restore may have forgotten partitions with
// the same numbers, whose data must then be found and not overwritten.
func (s *transition) beginTracking(t *Topic, partitions []*Partition) {
	var recovers, adopted bool
	for p := range s.PartitionsOf(t.Name) {
		recovers, adopted = recovers || p.Recovery != nil, adopted || p.Recovery.GetAdopted()
	}
	for _, p := range partitions {
		p.Leader, p.LeaderGeneration, p.Isr = 0, 0, nil
		if p.Unused = !recovers && p.Partition >= t.StoredPartitions; !p.Unused {
			p.Recovery = &Recovery{Adopted: adopted}
		}
	}
}

func (c *RecoverTopics) validate() error {
	return cmp.Or(checkText("cluster id", c.GetCluster(), true), checkFloor(c.GetFloor()))
}

func (s *transition) recoverTopics(c *RecoverTopics) {
	for d := range s.DeletedTopics() {
		if d.Cluster != c.Cluster {
			s.removeDeletedTopic(d)
		}
	}
	for _, topic := range c.Topics {
		t := proto.CloneOf(s.Topic(topic))
		if !t.GetTracked() || t.Cluster == c.Cluster {
			continue
		}
		adopted := t.Cluster == ""
		t.Cluster, t.Revision = c.Cluster, s.index
		if t.RanksCopies {
			t.RestoredFloor = c.Floor
		}
		if !adopted {
			t.Settings = withoutRetention(t.Settings)
		}
		s.putTopic(t)
		s.epochFloor = max(s.epochFloor, c.Floor)
		records := make([]*Partition, 0, t.Partitions)
		for p := range s.PartitionsOf(topic) {
			records = append(records, recovering(t, p, c.Floor, adopted))
		}
		s.replacePartitions(topic, 0, t.Partitions, records)
	}
}

// recovering returns a partition without all that may have changed since the backup.
func recovering(t *Topic, old *Partition, floor uint64, adopted bool) *Partition {
	replicas := old.Replicas
	if old.Move != nil {
		replicas = old.Move.Origin
	}
	needed := old.Recovery.GetNeeded()
	if old.Recovery == nil && !old.Unused {
		// A write is on MinIsr copies, so it is found if fewer than that are missing.
		needed = uint32(max(1, min(len(old.Copies), int(t.ReplicationFactor))-int(t.MinIsr)+1))
	}
	epoch := max(old.PartitionEpoch, floor) + 1
	p := &Partition{
		Topic: old.Topic, Partition: old.Partition, LeaderEpoch: epoch, PartitionEpoch: epoch,
		Replicas: slices.Clone(replicas[:min(len(replicas), MaxReplicationFactor)]), Pinned: old.Pinned, Recovery: &Recovery{Needed: needed},
		LossEpoch: old.LossEpoch,
	}
	if t.RanksCopies {
		p.Recovery.Adopted = adopted
		if slices.Contains(p.Replicas, old.PreferredLeader) {
			p.PreferredLeader = old.PreferredLeader
		}
	}
	return p
}

// Unanswered returns the nodes that may store a recovering partition, and have not said whether they do.
// Apps don't need it.
func (s State) Unanswered(p *Partition) []uint64 {
	if p.GetRecovery() == nil {
		return nil
	}
	nodes := s.declaring(p.Topic)
	return without(append(nodes, without(p.Replicas, nodes...)...), p.Recovery.Answered...)
}

// HasRecovered reports whether a recovering partition has all the answers and copies that it waits for. Apps don't need it.
func (s State) HasRecovered(p *Partition) bool {
	if p.GetRecovery().GetAdopted() && s.Topic(p.Topic).GetStoredPartitions() == 0 {
		return false // the id is probably mistyped
	}
	return p.GetRecovery() != nil && len(p.Copies) >= int(p.Recovery.Needed) && len(s.Unanswered(p)) == 0
}

func compareEnds(a, b *Copy) int { return a.GetEnd().compare(b.GetEnd()) }

func (x *LogEnd) compare(other *LogEnd) int {
	return cmp.Or(cmp.Compare(x.GetEpoch(), other.GetEpoch()), cmp.Compare(x.GetOffset(), other.GetOffset()))
}

// finishRecovery makes the copies with the highest log the in-sync set.
func (e edit) finishRecovery() error {
	p := e.p
	if !e.s.HasRecovered(p) {
		return e.refuse(ReasonNotInSync, "it is not recovering, or still waits for nodes")
	}
	if p.Unused = len(p.Copies) == 0; !p.Unused {
		best := slices.MaxFunc(p.Copies, compareEnds)
		for _, c := range p.Copies {
			if compareEnds(c, best) == 0 {
				p.Isr = append(p.Isr, c.NodeId)
			}
		}
		if e.t.RanksCopies {
			p.Found = proto.CloneOf(best.End)
		}
	}
	e.endRecovery()
	e.setLeader(0)
	return nil
}

// endRecovery makes replicas of all copies that were found.
func (e edit) endRecovery() {
	p := e.p
	var found []uint64
	for _, c := range p.Copies {
		found = append(found, c.NodeId)
		if !e.t.RanksCopies {
			c.End = nil
		}
	}
	p.Recovery = nil
	e.addSurplus(found, "found after a restore")
}
