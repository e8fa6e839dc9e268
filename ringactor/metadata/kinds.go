package metadata

import (
	"iter"
	"slices"

	"google.golang.org/protobuf/proto"
)

// Kind returns a kind, or nil.
func (s State) Kind(kind string) *Kind {
	k, _ := treeOf(s.kinds).Get(name(kind))
	return k
}

// Kinds iterates over the kinds in the order of their names.
func (s State) Kinds() iter.Seq[*Kind] { return values(treeOf(s.kinds).All()) }

// KindCount is the number of kinds.
//
//go:noinline
func (s State) KindCount() int { return treeOf(s.kinds).Len() }

// KindPartition returns a partition of a kind, or nil.
func (s State) KindPartition(kind string, partition uint32) *KindPartition {
	p, _ := treeOf(s.kindPartitions).Get(partitionKey{kind, partition})
	return p
}

// KindPartitions iterates over the partitions of all kinds in the order of kind and number.
func (s State) KindPartitions() iter.Seq[*KindPartition] {
	return values(treeOf(s.kindPartitions).All())
}

// KindPartitionsOf iterates over a kind's partitions in the order of their numbers.
func (s State) KindPartitionsOf(kind string) iter.Seq[*KindPartition] {
	return valuesWhile(treeOf(s.kindPartitions).From(partitionKey{kind, 0}), func(k partitionKey) bool { return k.topic == kind })
}

// KindPartitionCount is the number of partitions of all kinds.
//
//go:noinline
func (s State) KindPartitionCount() int { return treeOf(s.kindPartitions).Len() }

// SameKinds reports whether two states have the same nodes, preferred zones, kinds and partitions of kinds. It is fast, but only correct if one state was made from the other with Apply.
func (s State) SameKinds(o State) bool {
	return s.nodes == o.nodes && s.kinds == o.kinds && s.kindPartitions == o.kindPartitions && s.transactions == o.transactions && s.zoneChanges == o.zoneChanges
}

func (s *draft) putKind(k *Kind) { put(&s.State, &s.kinds, recordKind, name(k.Name), k) }

func (s *draft) putKindPartition(p *KindPartition) {
	put(&s.State, &s.kindPartitions, recordKindPartition, partitionKey{p.Kind, p.Partition}, p)
}

// kindView returns a kind with its partitions.
func (s State) kindView(k *Kind) *KindView {
	return &KindView{Kind: k, Partitions: slices.Collect(s.KindPartitionsOf(k.Name))}
}

func (s *transition) createKind(c *CreateKind) (proto.Message, error) {
	k := &Kind{Name: c.Name, Id: s.index, Type: c.Type, Partitions: uint32(len(c.Partitions)), ReplicationFactor: c.ReplicationFactor, AutoSplit: c.AutoSplit}
	if err := ValidKind(k); err != nil {
		return nil, err
	}
	switch total := treeOf(s.kindPartitions).Len(); {
	case s.Kind(k.Name) != nil:
		return nil, refuse(ReasonAlreadyExists, "kind %q already exists", k.Name)
	case treeOf(s.kinds).Len() >= MaxKinds && (!c.ManyKinds || s.countKindsLike(k.Name) >= MaxKinds):
		return nil, refuse(ReasonLimit, "there are %d kinds, which is the limit: delete one first", MaxKinds)
	case total+len(c.Partitions) > MaxKindPartitionsTotal:
		return nil, refuse(ReasonLimit, "%d partitions of kinds and %d new ones exceed the limit of %d", total, len(c.Partitions), MaxKindPartitionsTotal)
	}
	s.putKind(k)
	for i, given := range c.Partitions {
		p := &KindPartition{Kind: k.Name, Partition: uint32(i), Version: 1, Reason: "created"}
		if err := s.replaceReplicas(k, p, given.GetReplicas()); err != nil {
			return nil, err
		}
	}
	return &KindChanged{Kind: s.kindView(k)}, nil
}

// countKindsLike counts the kinds of the runtime if kind is one of them, and otherwise those of apps.
func (s State) countKindsLike(kind string) (count int) {
	for k := range s.Kinds() {
		if IsRuntimeKind(k.Name) == IsRuntimeKind(kind) {
			count++
		}
	}
	return count
}

// ValidKind returns an error unless the settings of a kind are valid. It doesn't check the id.
func ValidKind(k *Kind) error {
	if err := ValidKindName(k.Name); err != nil {
		return err
	}
	switch {
	case k.Type != KindDurable && k.Type != KindMachine && !k.Type.IsOrdinary():
		return refuse(ReasonInvalid, "kind %q can't have type %d", k.Name, k.Type)
	case k.Type == KindSingleton && k.Partitions != 1:
		return refuse(ReasonInvalid, "singleton %q has %d partitions, want 1: ringactor.PerPartition runs one actor for each partition", k.Name, k.Partitions)
	case k.Partitions == 0 || k.Partitions > MaxKindPartitions:
		return refuse(ReasonInvalid, "kind %q has %d partitions, want 1 to %d", k.Name, k.Partitions, MaxKindPartitions)
	case k.ReplicationFactor == 0 || k.ReplicationFactor > MaxReplicationFactor:
		return refuse(ReasonInvalid, "kind %q has replication factor %d, want 1 to %d", k.Name, k.ReplicationFactor, MaxReplicationFactor)
	case len(k.AcceptedTypes) > maxAcceptedTypes:
		return refuse(ReasonLimit, "the types of kind %q have %d bytes, want at most %d", k.Name, len(k.AcceptedTypes), maxAcceptedTypes)
	}
	return validSplits(k)
}

// replaceReplicas stores a partition with other replicas. Those that are new must be the replicas that their nodes have registered, because another data directory is
// another replica.
func (s *transition) replaceReplicas(k *Kind, p *KindPartition, replicas []*KindReplica) error {
	most := max(int(k.ReplicationFactor), len(p.Replicas)) // the factor may have been lowered
	if err := s.checkKindReplicas(k, p.Partition, replicas, most); err != nil {
		return err
	}
	for _, r := range replicas {
		old, registered := replicaOn(p.Replicas, r.NodeId), s.Node(r.NodeId).Replica
		if old.GetReplica() != r.Replica && r.Replica != registered {
			return refuse(ReasonStaleGeneration, "partition %s/%d: node %d has replica id %d, not %d", k.Name, p.Partition, r.NodeId, registered, r.Replica)
		}
	}
	p.Replicas = make([]*KindReplica, len(replicas))
	for i, r := range replicas {
		p.Replicas[i] = proto.CloneOf(r)
	}
	if replicaOn(replicas, p.PreferredLeader) == nil {
		p.PreferredLeader = 0
	}
	s.putKindPartition(p)
	return nil
}

// checkKindReplicas checks that the replicas of a partition are on distinct registered nodes.
func (s *draft) checkKindReplicas(k *Kind, partition uint32, replicas []*KindReplica, most int) error {
	if len(replicas) == 0 || len(replicas) > most {
		return refuse(ReasonInvalid, "partition %s/%d has %d replicas, want 1 to %d", k.Name, partition, len(replicas), most)
	}
	for i, r := range replicas {
		switch {
		case r.GetReplica() == 0:
			return refuse(ReasonInvalid, "partition %s/%d: node %d has no replica id", k.Name, partition, r.GetNodeId())
		case i > 0 && r.NodeId <= replicas[i-1].NodeId:
			return refuse(ReasonInvalid, "partition %s/%d has nodes %d and %d, want them in ascending order", k.Name, partition, replicas[i-1].NodeId, r.NodeId)
		case s.Node(r.NodeId) == nil:
			return refuse(ReasonNodeUnavailable, "partition %s/%d: node %d is not registered", k.Name, partition, r.NodeId)
		}
	}
	return nil
}

func replicaOn(replicas []*KindReplica, node uint64) *KindReplica {
	for _, r := range replicas {
		if r.NodeId == node {
			return r
		}
	}
	return nil
}

// currentKind returns a kind if it has the id that the command is for.
func (s *transition) currentKind(kind string, id uint64) (*Kind, error) {
	k := s.Kind(kind)
	if k == nil || k.Id != id {
		return nil, refuse(ReasonNotFound, "kind %q with id %d does not exist", kind, id)
	}
	return k, nil
}

func (s *transition) updateKind(c *UpdateKind) (proto.Message, error) {
	return s.changeKind(c.Name, c.Id, func(k *Kind) { k.ReplicationFactor = c.ReplicationFactor })
}

func (s *transition) acceptTypes(c *AcceptTypes) error {
	old, err := s.currentKind(c.Name, c.Id)
	if err != nil {
		return err
	}
	if old.TypesRevision != c.Revision {
		return refuse(ReasonStaleVersion, "the types of kind %q have revision %d, the command is for %d", c.Name, old.TypesRevision, c.Revision)
	}
	k := proto.CloneOf(old)
	k.AcceptedTypes = slices.Clone(c.Types)
	k.TypesRevision = s.index
	if err := ValidKind(k); err != nil {
		return err
	}
	s.putKind(k)
	return nil
}

// changeKind replaces a kind with a changed copy, if that is valid.
func (s *transition) changeKind(kind string, id uint64, change func(*Kind)) (proto.Message, error) {
	old, err := s.currentKind(kind, id)
	if err != nil {
		return nil, err
	}
	k := proto.CloneOf(old)
	change(k)
	if err := ValidKind(k); err != nil {
		return nil, err
	}
	s.putKind(k)
	return &KindChanged{Kind: s.kindView(k)}, nil
}

func (s *transition) deleteKind(c *DeleteKind) (proto.Message, error) {
	k, err := s.currentKind(c.Name, c.Id)
	if err != nil {
		return nil, err
	}
	if err := s.spareLedger(k.Name, "deleted"); err != nil {
		return nil, err
	}
	if k.Id == s.index {
		return nil, refuse(ReasonInvalid, "a batch can't create and delete kind %q, because its id could be used twice", k.Name)
	}
	view := s.kindView(k)
	for _, p := range view.Partitions {
		remove(&s.State, &s.kindPartitions, recordKindPartition, partitionKey{p.Kind, p.Partition})
	}
	remove(&s.State, &s.kinds, recordKind, name(k.Name))
	return &KindChanged{Kind: view}, nil
}

// currentKindPartition returns a partition of a kind if it has the version that the command is for.
func (s *transition) currentKindPartition(kind string, id uint64, partition uint32, version, childGroupID uint64) (*Kind, *KindPartition, error) {
	k, err := s.currentKind(kind, id)
	if err != nil {
		return nil, nil, err
	}
	p := s.KindPartition(kind, partition)
	if p == nil {
		return nil, nil, refuse(ReasonNotFound, "partition %s/%d does not exist", kind, partition)
	}
	if p.Version != version {
		return nil, nil, refuse(ReasonStaleVersion, "partition %s/%d has version %d, the command is for %d", kind, partition, p.Version, version)
	}
	if childGroupID != 0 && p.GroupId != childGroupID {
		return nil, nil, refuse(ReasonStaleVersion, "partition %s/%d has group id %d, the command is for %d", kind, partition, p.GroupId, childGroupID)
	}
	return k, p, nil
}

func (s *transition) moveKindPartition(c *MoveKindPartition) (proto.Message, error) {
	k, old, err := s.currentKindPartition(c.Kind, c.Id, c.Partition, c.Version, c.ChildGroupId)
	if err != nil {
		return nil, err
	}
	if old.SettledVersion == 0 {
		return nil, refuse(ReasonNotCreated, "partition %s/%d has no group yet, only its first replicas can create it", c.Kind, c.Partition)
	}
	if err := checkText("reason", c.Reason, false); err != nil {
		return nil, err
	}
	p := proto.CloneOf(old)
	p.Version, p.Reason = old.Version+1, c.Reason
	if err := s.replaceReplicas(k, p, c.Replicas); err != nil {
		return nil, err
	}
	return &KindPartitionChanged{Partition: p}, nil
}

func (s *transition) settleKindPartition(c *SettleKindPartition) (proto.Message, error) {
	_, old, err := s.currentKindPartition(c.Kind, c.Id, c.Partition, c.Version, c.ChildGroupId)
	if err != nil {
		return nil, err
	}
	if old.SettledVersion == old.Version {
		return &KindPartitionChanged{Partition: old}, nil // the command was applied before
	}
	p := proto.CloneOf(old)
	p.SettledVersion = p.Version
	s.putKindPartition(p)
	return &KindPartitionChanged{Partition: p}, nil
}
