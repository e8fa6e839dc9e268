package metadata

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// IsOrdinary reports whether kinds of this type have ordinary actors, which store nothing.
func (x KindType) IsOrdinary() bool { return x == KindActors || x == KindSingleton }

func (c *IssueToken) validate() error { return c.GetEpoch().validate() }

// issueToken refuses a group that was deleted or repaired: its leader would fence its successor.
func (s *transition) issueToken(c *IssueToken) (proto.Message, error) {
	id, ok := partition.ParseGroup(c.Group)
	p := s.KindPartition(id.Kind, id.Partition)
	if !ok || p == nil || s.Kind(id.Kind).Group(p) != id {
		return nil, refuse(ReasonNotFound, "no partition has the group %.140q", c.Group)
	}
	if err := s.beginEpoch(c.Epoch); err != nil {
		return nil, err
	}
	return &TokenIssued{Token: s.nextToken()}, nil
}
