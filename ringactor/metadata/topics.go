package metadata

import (
	"bytes"
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
)

func (s *transition) createTopic(c *CreateTopic) (proto.Message, error) {
	if err := ValidTopicName(c.Name); err != nil {
		return nil, err
	}
	switch t := s.topicRecord(c.Name); {
	case t.isComplete() && bytes.Equal(t.Id, c.Id):
		return &TopicChanged{Topic: s.topicView(t)}, nil // the command was applied before
	case t != nil:
		return nil, refuse(ReasonAlreadyExists, "topic %q already exists", c.Name)
	case c.EpochFloor != nil && c.GetEpochFloor() != s.epochFloor:
		return nil, refuse(ReasonStaleEpoch, "topics were deleted since topic %q was requested", c.Name)
	}
	if treeOf(s.topics).Len() >= MaxTopics {
		return nil, refuse(ReasonLimit, "there are %d topics, which is the limit: delete one first", treeOf(s.topics).Len())
	}
	given := uint32(len(c.Assignments))
	t := &Topic{
		Name: c.Name, Id: bytes.Clone(c.Id), Partitions: cmp.Or(c.Partitions, given), ReplicationFactor: c.ReplicationFactor,
		MinIsr: c.MinIsr, UncleanElection: c.UncleanElection, Kind: c.Kind, Revision: s.index, Settings: changedSettings(nil, c.Settings, nil),
		MinimumRule: c.MinimumRule,
	}
	if t.Tracked = s.WouldTrack(c.Name); t.Tracked {
		t.Cluster = c.Cluster
	}
	if s.DeletedTopic(c.Id) != nil {
		return nil, refuse(ReasonInvalid, "topic %q has the id of a deleted topic whose data is being dropped", c.Name)
	}
	if given == 0 || given > t.Partitions {
		return nil, refuse(ReasonInvalid, "topic %q has %d assignments for %d partitions", t.Name, given, t.Partitions)
	}
	if given < t.Partitions {
		t.Assigned = given
	}
	if err := checkTopic(t); err != nil {
		return nil, err
	}
	if err := s.assign(t, 0, c.Assignments); err != nil {
		return nil, err
	}
	s.putTopic(t)
	return &TopicChanged{Topic: s.topicView(t)}, nil
}

func checkTopic(t *Topic) error {
	switch {
	case len(t.Id) != TopicIDSize:
		return refuse(ReasonInvalid, "topic %q has an id of %d bytes, want %d", t.Name, len(t.Id), TopicIDSize)
	case t.Partitions == 0 || t.Partitions > MaxPartitions:
		return refuse(ReasonInvalid, "topic %q has %d partitions, want 1 to %d", t.Name, t.Partitions, MaxPartitions)
	case t.Assigned != 0 && t.Assigned >= t.Partitions, t.Removing && t.Assigned == 0:
		return refuse(ReasonInvalid, "topic %q has %d of its %d partitions", t.Name, t.Assigned, t.Partitions)
	case t.ReplicationFactor == 0 || t.ReplicationFactor > MaxReplicationFactor:
		return refuse(ReasonInvalid, "topic %q has replication factor %d, want 1 to %d", t.Name, t.ReplicationFactor, MaxReplicationFactor)
	case t.MinIsr == 0 || t.MinIsr > t.ReplicationFactor:
		return refuse(ReasonInvalid, "topic %q has min ISR %d, want 1 to its replication factor %d", t.Name, t.MinIsr, t.ReplicationFactor)
	case MinimumRule_name[int32(t.MinimumRule)] == "":
		return refuse(ReasonInvalid, "topic %q has the unknown rule %d for its minimum", t.Name, t.MinimumRule)
	case !slices.IsSortedFunc(t.Settings, bySettingKey):
		return refuse(ReasonInvalid, "the settings of topic %q are out of order", t.Name)
	}
	return cmp.Or(checkText("kind", t.Kind, false), checkText("cluster id", t.Cluster, false), checkSettings(t.Settings, nil))
}

// assign adds partitions to a topic. The first one has the number first.
func (s *transition) assign(t *Topic, first uint32, assignments []*Assignment) error {
	if treeOf(s.partitions).Len()+len(assignments) > MaxPartitionsTotal {
		return refuse(ReasonLimit, "%d partitions and %d new ones exceed the limit of %d", treeOf(s.partitions).Len(), len(assignments), MaxPartitionsTotal)
	}
	records := make([]*Partition, 0, len(assignments))
	for i, a := range assignments {
		if a.GetPartition() != first+uint32(i) {
			return refuse(ReasonInvalid, "assignment %d of topic %q is for partition %d, want %d", i, t.Name, a.GetPartition(), first+uint32(i))
		}
		if len(a.GetReplicas()) != int(t.ReplicationFactor) {
			return refuse(ReasonInvalid, "partition %s/%d has %d replicas, the replication factor is %d", t.Name, a.GetPartition(), len(a.GetReplicas()), t.ReplicationFactor)
		}
		if err := s.checkReplicas(t.Name, a.Partition, a.Replicas); err != nil {
			return err
		}
		if !slices.Contains(a.Replicas, a.Leader) {
			return refuse(ReasonNotInSync, "partition %s/%d: leader %d is not one of the replicas %v", t.Name, a.Partition, a.Leader, a.Replicas)
		}
		records = append(records, &Partition{
			Topic: t.Name, Partition: a.Partition, Leader: a.Leader, LeaderEpoch: s.epochFloor + 1, PartitionEpoch: s.epochFloor + 1,
			LeaderGeneration: s.Node(a.Leader).Generation, Replicas: slices.Clone(a.Replicas), Isr: slices.Clone(a.Replicas),
		})
	}
	if t.Tracked {
		s.beginTracking(t, records)
	}
	s.replacePartitions(t.Name, first, first+uint32(len(records)), records)
	return nil
}

func (s *draft) checkReplicas(topic string, partition uint32, replicas []uint64) error {
	return s.checkNodes(topic, partition, replicas, MaxReplicationFactor)
}

func (s *draft) checkNodes(topic string, partition uint32, replicas []uint64, most int) error {
	if len(replicas) == 0 || len(replicas) > most {
		return refuse(ReasonInvalid, "partition %s/%d has %d replicas, want 1 to %d", topic, partition, len(replicas), most)
	}
	for i, id := range replicas {
		if slices.Contains(replicas[:i], id) {
			return refuse(ReasonInvalid, "partition %s/%d has node %d twice", topic, partition, id)
		}
		if s.Node(id) == nil {
			return refuse(ReasonNodeUnavailable, "partition %s/%d: node %d is not registered", topic, partition, id)
		}
	}
	return nil
}

// currentTopic returns a topic if it has the id that the command is for. A command without an id is for any topic of the name.
func (s *transition) currentTopic(topic string, id []byte) (*Topic, error) {
	t := s.topicRecord(topic)
	if t == nil || len(id) > 0 && !bytes.Equal(t.Id, id) {
		return nil, refuse(ReasonNotFound, "topic %q does not exist", topic)
	}
	return t, nil
}

func (s *transition) deleteTopic(c *DeleteTopic) (proto.Message, error) {
	old, err := s.currentTopic(c.Name, c.Id)
	if err != nil {
		return nil, err
	}
	if old.isProtected() {
		return nil, refuse(ReasonInvalid, "topic %q is protected: to delete it, first set log.protected to false", old.Name)
	}
	last := old.Assigned
	if old.isComplete() {
		last = old.Partitions
		for p := range s.partitionRecords(old.Name) {
			s.epochFloor = max(s.epochFloor, p.LeaderEpoch)
		}
		if old.Tracked {
			s.dropTopic(old)
		}
	}
	left := last - min(last, PartitionsPerCommand)
	s.replacePartitions(old.Name, left, last, nil)
	if left == 0 {
		s.removeTopic(old.Name)
		return &TopicChanged{Topic: &TopicView{Topic: old}}, nil
	}
	t := proto.CloneOf(old)
	t.Revision, t.Assigned, t.Removing = s.index, left, true
	s.putTopic(t)
	return &TopicChanged{Topic: &TopicView{Topic: t}}, nil
}

func (s *transition) updateTopicConfig(c *UpdateTopicConfig) (proto.Message, error) {
	old, err := s.currentTopic(c.Name, c.Id)
	if err != nil {
		return nil, err
	}
	if !old.isComplete() {
		return nil, refuse(ReasonNotFound, "topic %q does not exist", c.Name)
	}
	t := proto.CloneOf(old)
	t.Revision = s.index
	if c.GetReplicationFactor() > old.ReplicationFactor {
		if err := s.checkFactor(old, c.GetReplicationFactor()); err != nil {
			return nil, err
		}
	}
	t.FactorChanged = t.FactorChanged || c.ReplicationFactor != nil
	setIfGiven(&t.ReplicationFactor, c.ReplicationFactor)
	setIfGiven(&t.MinIsr, c.MinIsr)
	t.MinimumRule = minimumRuleAfter(old, c)
	t.MinIsr = s.dueMinimum(t, 0)
	setIfGiven(&t.UncleanElection, c.UncleanElection)
	t.Settings = changedSettings(t.Settings, c.SetSettings, c.RemoveSettings)
	if err := checkTopic(t); err != nil {
		return nil, err
	}
	s.putTopic(t)
	return &TopicChanged{Topic: &TopicView{Topic: t}}, nil
}

func (s *transition) addPartitions(c *AddPartitions) (proto.Message, error) {
	old, err := s.currentTopic(c.Name, c.Id)
	if err != nil {
		return nil, err
	}
	if len(c.Assignments) == 0 || len(c.Assignments) > MaxPartitions {
		return nil, refuse(ReasonInvalid, "the command adds %d partitions, want 1 to %d", len(c.Assignments), MaxPartitions)
	}
	if old.Removing {
		return nil, refuse(ReasonNotFound, "topic %q is being deleted", c.Name)
	}
	t, first, given := proto.CloneOf(old), old.Partitions, uint32(len(c.Assignments))
	t.Revision = s.index
	if old.isComplete() {
		t.Partitions += given
	} else if first = old.Assigned; first+given > t.Partitions {
		return nil, refuse(ReasonInvalid, "topic %q has %d of %d partitions, the command would add %d", c.Name, first, t.Partitions, given)
	} else if t.Assigned += given; t.Assigned == t.Partitions {
		t.Assigned = 0
	}
	if err := checkTopic(t); err != nil {
		return nil, err
	}
	if err := s.assign(t, first, c.Assignments); err != nil {
		return nil, err
	}
	s.putTopic(t)
	return &TopicChanged{Topic: &TopicView{Topic: t}}, nil
}

// topicView returns a topic with its partitions, or without them while it is incomplete.
func (s *State) topicView(t *Topic) *TopicView {
	return &TopicView{Topic: t, Partitions: slices.Collect(s.PartitionsOf(t.Name))}
}
