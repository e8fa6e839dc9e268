package metadata

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// Group returns the Raft group of one of the kind's partitions. A repair gives the partition
// another group.
func (k *Kind) Group(p *KindPartition) partition.Group {
	return partition.Group{Kind: k.GetName(), KindID: cmp.Or(p.GetGroupId(), k.GetId()), Partition: p.GetPartition()}
}

func (s *transition) repairKindPartition(c *RepairKindPartition) (proto.Message, error) {
	k, old, err := s.anyKindPartition(c.Kind, c.Id, c.Partition)
	if err != nil {
		return nil, err
	}
	switch lowest := k.Group(old).KindID + 1; {
	case old.GroupId != c.OldGroupId:
		return nil, refuse(ReasonStaleVersion, "partition %s/%d was repaired in the meantime", c.Kind, c.Partition)
	case c.GroupId < lowest || c.GroupId >= s.index:
		return nil, refuse(ReasonInvalid, "partition %s/%d can't get group id %d, want %d to %d", c.Kind, c.Partition, c.GroupId, lowest, s.index-1)
	}
	// The settled version is above 0, so no replica creates the group a second time.
	p := &KindPartition{
		Kind: c.Kind, Partition: c.Partition, GroupId: c.GroupId,
		Version: old.Version + 1, SettledVersion: old.Version, Reason: "repaired",
		Modulus: old.Modulus, Filling: old.Filling, SplitReason: old.SplitReason, Stopped: old.Stopped, LowestGroupId: old.LowestGroupId,
	}
	if err := s.replaceReplicas(k, p, []*KindReplica{c.Replica}); err != nil {
		return nil, err
	}
	return &KindPartitionChanged{Partition: p}, nil
}
