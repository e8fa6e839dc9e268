package metadata

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// Modulus returns that of one of the kind's partitions. The partition has the keys for which
// router.PartitionOf(key, modulus) is its number, unless it is still filling.
func (k *Kind) Modulus(p *KindPartition) uint32 { return cmp.Or(p.GetModulus(), k.GetPartitions()) }

// Child returns the number of the partition that the next split of p makes, or is filling now.
func (k *Kind) Child(p *KindPartition) uint32 { return p.GetPartition() + k.Modulus(p) }

// CanSplit returns an error unless a partition may begin to split now. Errors: *consensus.Refusal.
func (s State) CanSplit(p *KindPartition) error {
	switch k := s.Kind(p.GetKind()); {
	case k.GetType() != KindDurable:
		return errNotDurable(p.GetKind())
	case p.Filling || s.KindPartition(k.Name, k.Child(p)) != nil:
		return refuse(ReasonAlreadyExists, "partition %s/%d takes part in a split: wait until that has finished", k.Name, p.Partition)
	case p.SettledVersion < p.Version:
		return refuse(ReasonStaleVersion, "the replicas of partition %s/%d move: wait until they have settled", k.Name, p.Partition)
	case 2*k.Modulus(p) > MaxKindPartitions:
		return refuse(ReasonLimit, "partition %s/%d has 1/%d of the keys, and the limit is 1/%d", k.Name, p.Partition, k.Modulus(p), MaxKindPartitions)
	case treeOf(s.kindPartitions).Len() >= MaxKindPartitionsTotal:
		return refuse(ReasonLimit, "there are %d partitions of kinds, which is the limit", treeOf(s.kindPartitions).Len())
	}
	return nil
}

func errNotDurable(kind string) error {
	return refuse(ReasonInvalid, "kind %q is not durable, so its partitions can't split", kind)
}

// validSplits checks the settings of a kind for splits.
func validSplits(k *Kind) error {
	if (k.AutoSplit || k.MinPartitions > 0) && k.Type != KindDurable {
		return errNotDurable(k.Name)
	}
	most := k.Partitions
	for 2*most <= MaxKindPartitions {
		most *= 2
	}
	if k.MinPartitions > most {
		return refuse(ReasonLimit, "kind %q can't have %d partitions, but at most %d", k.Name, k.MinPartitions, most)
	}
	return nil
}

func (s *transition) setKindSplits(c *SetKindSplits) (proto.Message, error) {
	if err := s.spareLedger(c.Name, "split"); err != nil && (c.GetAutoSplit() || c.GetMinPartitions() > 1) {
		return nil, err
	}
	return s.changeKind(c.Name, c.Id, func(k *Kind) {
		setIfGiven(&k.AutoSplit, c.AutoSplit)
		setIfGiven(&k.MinPartitions, c.MinPartitions)
	})
}

// anyKindPartition returns a partition of a kind, for a command to which moves don't matter.
func (s *transition) anyKindPartition(kind string, id uint64, partition uint32) (*Kind, *KindPartition, error) {
	return s.currentKindPartition(kind, id, partition, s.KindPartition(kind, partition).GetVersion(), 0)
}

func (s *transition) beginSplit(c *BeginSplit) (proto.Message, error) {
	k, parent, err := s.anyKindPartition(c.Kind, c.Id, c.Partition)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(s.spareLedger(k.Name, "split"), s.CanSplit(parent), checkText("reason", c.Reason, false)); err != nil {
		return nil, err
	}
	if c.Child != k.Child(parent) {
		return nil, refuse(ReasonStaleVersion, "partition %s/%d was split in the meantime", c.Kind, c.Partition)
	}
	if k.Id == s.index {
		return nil, refuse(ReasonInvalid, "a batch can't create and split kind %q", k.Name)
	}
	// By the group id, a node can tell a child that its metadata don't have yet from a deleted one.
	child := &KindPartition{
		Kind: c.Kind, Partition: c.Child, Version: 1, Reason: "created", GroupId: s.index,
		Modulus: 2 * k.Modulus(parent), Filling: true, SplitReason: c.Reason, LowestGroupId: k.LastCancel,
	}
	if err := s.replaceReplicas(k, child, parent.Replicas); err != nil {
		return nil, err
	}
	return &KindPartitionChanged{Partition: child}, nil
}

// splitOf returns the partitions of a split, if they still have these groups.
func (s State) splitOf(group string, childGroupID uint64) (parent, child *KindPartition, err error) {
	id, _ := partition.ParseGroup(group)
	k := s.Kind(id.Kind)
	parent = s.KindPartition(id.Kind, id.Partition)
	child = s.KindPartition(id.Kind, k.Child(parent))
	if parent == nil || k.Group(parent) != id || !child.GetFilling() || child.GroupId != childGroupID {
		return nil, nil, refuse(ReasonNotFound, "group %.140q fills no child with the group id %d", group, childGroupID)
	}
	return parent, child, nil
}

func (s *transition) finishSplit(c *FinishSplit) (proto.Message, error) {
	parent, child, err := s.splitOf(c.Group, c.ChildGroupId)
	if err != nil {
		return nil, err
	}
	if child.Stopped && !c.Irrevocable {
		return nil, refuse(ReasonStaleVersion, "the split of partition %s/%d was stopped", parent.Kind, parent.Partition)
	}
	parent, child = proto.CloneOf(parent), proto.CloneOf(child)
	parent.Modulus, child.Filling, child.Stopped = child.Modulus, false, false
	s.putKindPartition(parent)
	s.putKindPartition(child)
	return &KindPartitionChanged{Partition: child}, nil
}

// stopSplits removes no child. After a restore these metadata may be older than a parent, which may
// have deleted the keys that it gave away. So each parent answers with CancelSplit or FinishSplit.
func (s *transition) stopSplits(c *StopSplits) (proto.Message, error) {
	old, err := s.currentKind(c.Name, c.Id)
	if err != nil {
		return nil, err
	}
	k := proto.CloneOf(old)
	k.MinPartitions = 0
	s.putKind(k)
	for _, p := range s.kindView(k).Partitions {
		if p.Filling {
			p = proto.CloneOf(p)
			p.Stopped = true
			s.putKindPartition(p)
		}
	}
	return &KindChanged{Kind: s.kindView(k)}, nil
}

func (s *transition) cancelSplit(c *CancelSplit) (proto.Message, error) {
	parent, child, err := s.splitOf(c.Group, c.ChildGroupId)
	if err != nil {
		return nil, err
	}
	if !child.Stopped {
		return nil, refuse(ReasonInvalid, "the split of partition %s/%d is not stopped", parent.Kind, parent.Partition)
	}
	if child.GroupId == s.index {
		return nil, refuse(ReasonInvalid, "a batch can't begin and cancel a split, because its group id could be used twice")
	}
	k := proto.CloneOf(s.Kind(child.Kind))
	k.LastCancel = s.index
	s.putKind(k)
	remove(&s.State, &s.kindPartitions, recordKindPartition, partitionKey{child.Kind, child.Partition})
	return &KindPartitionChanged{Partition: child}, nil
}

func (s *transition) preferLeader(c *PreferLeader) (proto.Message, error) {
	_, old, err := s.anyKindPartition(c.Kind, c.Id, c.Partition)
	if err != nil {
		return nil, err
	}
	if replicaOn(old.Replicas, c.NodeId) == nil {
		return nil, refuse(ReasonNotFound, "partition %s/%d has no replica on node %d", c.Kind, c.Partition, c.NodeId)
	}
	p := proto.CloneOf(old)
	p.PreferredLeader = c.NodeId
	s.putKindPartition(p)
	return &KindPartitionChanged{Partition: p}, nil
}

// hasEachKeyOnce reports whether the partitions of a kind are those that splits have made.
func (s State) hasEachKeyOnce(k *Kind) bool {
	unvisited := 0
	for range s.KindPartitionsOf(k.Name) {
		unvisited++
	}
	var visit func(index, modulus uint32) bool
	visit = func(index, modulus uint32) bool {
		p := s.KindPartition(k.Name, index)
		if unvisited--; p == nil || p.Filling || k.Modulus(p) > MaxKindPartitions {
			return false
		}
		for ; modulus < k.Modulus(p); modulus *= 2 {
			if !visit(index+modulus, 2*modulus) {
				return false
			}
		}
		if child := s.KindPartition(k.Name, index+modulus); child.GetFilling() && child.Modulus == 2*modulus {
			unvisited--
		}
		return modulus == k.Modulus(p)
	}
	for index := range k.Partitions {
		if !visit(index, k.Partitions) {
			return false
		}
	}
	return unvisited == 0
}
