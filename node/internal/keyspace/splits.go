package keyspace

import (
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Wanted is a partition that the metadata should have.
type Wanted struct {
	Kind string
	Range
}

// NextSplits returns the next command that splits partitions until the metadata have the wanted
// ones, or nil once they do. It moves no data. Each partition that it touches gets a group that
// exists nowhere and that nobody creates, so the partition stays lost until it gets its source.
//
// id is a log index of the metadata after all that state has applied, and on a registered replica.
func NextSplits(state metadata.State, wanted []Wanted, id uint64, on *metadata.KindReplica) *metadata.Batch {
	const mostForOne = 4
	batch, seen := &metadata.Batch{}, map[*metadata.KindPartition]bool{}
	for _, w := range wanted {
		p := ancestor(state, w)
		if p == nil || seen[p] || len(batch.Commands)+mostForOne > metadata.MaxBatch {
			continue
		}
		seen[p] = true
		for _, command := range splitStep(state, p, id, on) {
			batch.Commands = append(batch.Commands, consensus.Pack(command))
		}
	}
	if len(batch.Commands) == 0 {
		return nil
	}
	return batch
}

// ancestor returns the partition that has the wanted keys and others, or nil.
func ancestor(state metadata.State, w Wanted) *metadata.KindPartition {
	k := state.Kind(w.Kind)
	for modulus := k.GetPartitions(); k != nil && modulus < w.Modulus; modulus *= 2 {
		if p := state.KindPartition(w.Kind, w.Partition%modulus); p != nil && !p.GetFilling() && k.Modulus(p) == modulus {
			return p
		}
	}
	return nil
}

// splitStep begins the split of a partition, or finishes it.
func splitStep(state metadata.State, p *metadata.KindPartition, id uint64, on *metadata.KindReplica) []proto.Message {
	k := state.Kind(p.GetKind())
	if child := state.KindPartition(k.GetName(), k.Child(p)); child != nil {
		parent := partition.Group{Kind: k.GetName(), KindID: id, Partition: p.GetPartition()}
		finish := &metadata.FinishSplit{Group: parent.Name(), ChildGroupId: id, Irrevocable: child.GetStopped()}
		return []proto.Message{Replace(k, p, id, on), Replace(k, child, id, on), finish}
	}
	return []proto.Message{
		Replace(k, p, id, on),
		&metadata.SettleKindPartition{Kind: k.GetName(), Id: k.GetId(), Partition: p.GetPartition(), Version: p.GetVersion() + 1},
		&metadata.BeginSplit{Kind: k.GetName(), Id: k.GetId(), Partition: p.GetPartition(), Child: k.Child(p), Reason: "its data was split already"},
		&metadata.SettleKindPartition{Kind: k.GetName(), Id: k.GetId(), Partition: k.Child(p), Version: 1},
	}
}

// Replace returns the command that gives a partition the group with an id, and fences its present one.
func Replace(k *metadata.Kind, p *metadata.KindPartition, id uint64, on *metadata.KindReplica) *metadata.RepairKindPartition {
	return &metadata.RepairKindPartition{Kind: k.GetName(), Id: k.GetId(), Partition: p.GetPartition(), OldGroupId: p.GetGroupId(), GroupId: id, Replica: on}
}
