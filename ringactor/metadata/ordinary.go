package metadata

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
)

// IsOrdinary reports whether kinds of this type have ordinary actors, which store nothing.
func (x KindType) IsOrdinary() bool {
	return x == KindActors || x == KindSingleton || x == KindPerPartition
}

func (c *IssueToken) validate() error { return c.GetEpoch().validate() }

// partitionOfGroup refuses a group that was deleted or repaired: its leader would fence its successor.
func (s *transition) partitionOfGroup(group string) (*Kind, *KindPartition, error) {
	id, ok := partition.ParseGroup(group)
	k, p := s.Kind(id.Kind), s.KindPartition(id.Kind, id.Partition)
	if !ok || p == nil || k.Group(p) != id {
		return nil, nil, refuse(ReasonNotFound, "no partition has the group %.140q", group)
	}
	return k, p, nil
}

func (s *transition) issueToken(c *IssueToken) (proto.Message, error) {
	k, p, err := s.partitionOfGroup(c.Group)
	if err != nil {
		return nil, err
	}
	if err := s.beginEpoch(c.Epoch); err != nil {
		return nil, err
	}
	issued := &TokenIssued{Token: s.nextToken(), Predecessors: s.predecessors(k, forgetAbsent(s, k, p))}
	if k.Type == KindPerPartition || len(issued.Predecessors) > 0 || p.Resizable {
		issued.Partitions = k.Partitions
	}
	if p.OwnerCount > 0 {
		issued.Owner, issued.OwnerCount = p.Owner, p.OwnerCount
	}
	return issued, nil
}

// predecessors returns the servers that a partition's new leader must ask for waiting messages: the last leader after a
// handover, and the former owners of its keys after a resize. It skips dead and departed nodes, which wouldn't answer.
func (s State) predecessors(k *Kind, p *KindPartition) (all []*Predecessor) {
	add := func(node uint64, group partition.Group, successors uint32) {
		if n := s.Node(node); n.GetState() == NodeAlive {
			all = append(all, &Predecessor{NodeId: node, Address: n.Address, Group: group.Name(), Successors: successors})
		}
	}
	add(p.HandoverNode, k.Group(p), 1)
	if !p.Inherits {
		return all
	}
	count := uint32(len(k.FormerOwners))                                  //nolint:gosec // at most MaxKindPartitions
	successors := uint32(len(keymap.Overlapping(0, count, k.Partitions))) //nolint:gosec // the same
	for _, index := range keymap.Overlapping(p.Partition, k.Partitions, count) {
		former := k.FormerOwners[index]
		add(former.GetNodeId(), partition.Group{Kind: k.Name, KindID: former.GetGroupId(), Partition: index}, successors)
	}
	return all
}

func (c *RecordOwner) concernsHandovers() bool {
	return c.GetHandsOver() || c.GetHasInherited() || c.GetResizable()
}

func (s *transition) recordOwner(c *RecordOwner) (proto.Message, error) {
	k, old, err := s.partitionOfGroup(c.Group)
	switch {
	case err != nil:
		return nil, err
	case !k.Type.IsOrdinary(), k.Type != KindPerPartition && !c.concernsHandovers():
		return nil, refuse(ReasonInvalid, "the partitions of kind %q have no owners", k.Name)
	case isOutdated(c, old):
		return &Noop{}, nil
	}
	p := proto.CloneOf(old)
	p.Owner, p.OwnerToken = c.NodeId, c.Token
	p.Resizable = c.Resizable
	if c.Counts && (old.Owner != c.NodeId || old.OwnerCount == 0) {
		p.OwnerCount++
	}
	switch {
	case c.HandsOver:
		p.HandoverNode, p.HandoverToken = c.NodeId, c.Token
		p.Inherits = false
	case c.HasInherited && p.HandoverToken < c.Token: // a late copy must not take back the owner's own handover
		p.HandoverNode, p.HandoverToken = 0, 0
		p.Inherits = false
	}
	s.putKindPartition(p)
	return &Noop{}, nil
}

// resizeKind gives every partition a new group, and the old groups get no further token. So all later tokens are
// above all earlier ones, whichever partition a key belonged to. A new partition begins on the nodes of an old one,
// and the controller balances them afterwards.
func (s *transition) resizeKind(c *ResizeKind) (proto.Message, error) {
	old, err := s.currentKind(c.Name, c.Id)
	if err != nil {
		return nil, err
	}
	before := s.kindView(old)
	if err := before.CanResize(c.Partitions); err != nil || c.Partitions == old.Partitions {
		return &KindChanged{Kind: before}, err
	}
	if total := s.KindPartitionCount() - int(old.Partitions) + int(c.Partitions); total > MaxKindPartitionsTotal {
		return nil, refuse(ReasonLimit, "%d partitions of kinds would exceed the limit of %d", total, MaxKindPartitionsTotal)
	}
	k := proto.CloneOf(old)
	k.Partitions = c.Partitions
	k.ResizedAt = s.index
	k.FormerOwners = nil
	var version uint64 // the new versions are higher, so that no command for an old group fits a new one
	for _, p := range before.Partitions {
		if old.Group(p).KindID == s.index {
			return nil, refuse(ReasonInvalid, "a batch can't create a group of kind %q and replace it", k.Name)
		}
		version = max(version, p.Version)
		k.FormerOwners = append(k.FormerOwners, &FormerOwner{NodeId: p.Owner, GroupId: old.Group(p).KindID})
		if p.Partition >= k.Partitions {
			remove(&s.State, &s.kindPartitions, recordKindPartition, partitionKey{p.Kind, p.Partition})
		}
	}
	s.putKind(k)
	for index := range k.Partitions {
		s.putKindPartition(&KindPartition{
			Kind:          k.Name,
			Partition:     index,
			Version:       version + 1,
			Replicas:      before.Partitions[index%old.Partitions].Replicas,
			Reason:        "resized",
			GroupId:       s.index,
			LowestGroupId: s.index,
			Inherits:      true,
		})
	}
	return &KindChanged{Kind: s.kindView(k)}, nil
}

// CanResize returns an error unless the kind may get so many partitions now. Errors: *consensus.Refusal, with
// ReasonStaleVersion if waiting helps.
func (v *KindView) CanResize(partitions uint32) error {
	k := v.GetKind()
	switch {
	case k.GetType() != KindPerPartition && k.GetType() != KindActors:
		return refuse(ReasonInvalid, "kind %q can't be resized: only those of PerPartition and Actors can", k.GetName())
	case partitions == 0 || partitions > MaxKindPartitions:
		return refuse(ReasonInvalid, "kind %q can't have %d partitions, want 1 to %d", k.Name, partitions, MaxKindPartitions)
	case partitions == k.Partitions:
		return nil
	}
	recordsOwners := k.Type == KindPerPartition || k.ResizedAt != 0 ||
		slices.ContainsFunc(v.Partitions, (*KindPartition).GetResizable)
	var busy error
	for _, p := range v.Partitions {
		switch {
		case p.Inherits || p.HandoverNode != 0 || p.Owner == 0 && recordsOwners:
			busy = refuse(ReasonStaleVersion, "partition %s/%d is starting or moving: try again", k.Name, p.Partition)
		case !p.Resizable:
			return refuse(ReasonInvalid, "the program that runs partition %s/%d doesn't say that it stores and fences "+
				"by key: give the kind the option ringactor.Resizable on all nodes", k.Name, p.Partition)
		}
	}
	return busy
}
