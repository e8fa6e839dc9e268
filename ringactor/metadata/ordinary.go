package metadata

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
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
	k, _, err := s.partitionOfGroup(c.Group)
	if err != nil {
		return nil, err
	}
	if err := s.beginEpoch(c.Epoch); err != nil {
		return nil, err
	}
	issued := &TokenIssued{Token: s.nextToken()}
	if k.Type == KindPerPartition {
		issued.Partitions = k.Partitions
	}
	return issued, nil
}

func (s *transition) recordOwner(c *RecordOwner) (proto.Message, error) {
	k, old, err := s.partitionOfGroup(c.Group)
	switch {
	case err != nil:
		return nil, err
	case k.Type != KindPerPartition:
		return nil, refuse(ReasonInvalid, "the partitions of kind %q have no owners", k.Name)
	case c.Token > old.OwnerToken:
		p := proto.CloneOf(old)
		p.Owner, p.OwnerToken = c.NodeId, c.Token
		s.putKindPartition(p)
	}
	return &Noop{}, nil
}
