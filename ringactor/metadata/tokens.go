package metadata

import (
	"time"

	"google.golang.org/protobuf/proto"
)

// only is the key of a record that exists once.
const only = nodeKey(0)

// Coordination returns the record of the present epoch, or nil before the first.
func (s State) Coordination() *Coordination {
	c, _ := treeOf(s.coordination).Get(only)
	return c
}

func (s *draft) putCoordination(c *Coordination) {
	put(&s.State, &s.coordination, recordCoordination, only, c)
}

// NewEpoch returns the command that a cluster must apply before it uses leases or tokens. A cluster
// takes fewer than one token per microsecond, so the tokens of a history that a restore has undone
// are below the clock.
func NewEpoch(cluster string, now time.Time) *BeginEpoch {
	return &BeginEpoch{Cluster: cluster, Floor: uint64(min(max(now.UnixMicro(), 0), maxTokenFloor))}
}

func (c *BeginEpoch) validate() error {
	if err := checkText("cluster id", c.GetCluster(), true); err != nil {
		return err
	}
	return checkFloor(c.GetFloor())
}

func (c *RaiseTokens) validate() error { return checkFloor(c.GetFloor()) }

func checkFloor(floor uint64) error {
	if floor > maxTokenFloor {
		return refuse(ReasonInvalid, "the floor of tokens is %d, want at most %d", floor, uint64(maxTokenFloor))
	}
	return nil
}

// beginEpoch ends the leases of an earlier cluster. Their holders may have released locks after
// the backup, and would keep these claims alive without knowing them.
func (s *transition) beginEpoch(c *BeginEpoch) error {
	if err := c.validate(); err != nil {
		return err
	}
	old := s.Coordination()
	if old.GetCluster() == c.Cluster {
		return nil
	}
	s.putCoordination(&Coordination{Cluster: c.Cluster, Last: max(old.GetLast(), c.Floor)})
	ids := make([]uint64, 0, treeOf(s.leases).Len())
	for lease := range s.Leases() {
		ids = append(ids, lease.Id)
	}
	s.endLeases(ids)
	return nil
}

func (s *transition) checkEpoch() error {
	if s.Coordination() == nil {
		return refuse(ReasonInvalid, "the cluster has not begun an epoch")
	}
	return nil
}

func (s *transition) raiseTokens(c *RaiseTokens) (proto.Message, error) {
	if err := s.checkEpoch(); err != nil {
		return nil, err
	}
	old := s.Coordination()
	s.putCoordination(&Coordination{Cluster: old.Cluster, Last: max(old.Last, c.Floor), Keeper: old.Keeper})
	return s.Coordination(), nil
}

// nextToken returns a number that is higher than all before. An epoch must have begun.
func (s *transition) nextToken() uint64 {
	old := s.Coordination()
	s.putCoordination(&Coordination{Cluster: old.Cluster, Last: old.Last + 1, Keeper: old.Keeper})
	return old.Last + 1
}
