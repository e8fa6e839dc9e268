package manager

import (
	"fmt"
	"maps"
	"slices"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/messages/wiping"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/keymap"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// isSplitting reports whether a split is copying keys from p to a new partition. p may be nil.
func isSplitting(state metadata.State, p *metadata.KindPartition) bool {
	return p != nil && state.KindPartition(p.Kind, state.Kind(p.Kind).Child(p)) != nil
}

// setDirectory gives the servers the newest metadata, and wakes the servers whose split has made a step.
func (g *kindGroups) setDirectory(ctx actor.Context, kindsChanged bool) {
	old := g.directory
	g.directory = old.next(g.m.cache.state, g.m.cache.index, kindsChanged, g.m.env.Boot())
	g.opened.servers.SetDirectory(g.directory)
	if g.directory.wipeRevision() != old.wipeRevision() {
		wiping.Tell(ctx, &wiping.News{})
	}
	if old == nil || !kindsChanged {
		return
	}
	for _, group := range slices.Sorted(maps.Keys(g.servers)) {
		id, _ := partition.ParseGroup(group)
		kind := g.directory.Kind(id.Kind)
		child := kind.NextChild(id.Partition)
		if kind.ID != 0 && (kind.ID == old.Kind(id.Kind).ID && kind != old.Kind(id.Kind) || g.directory.Partition(id.Kind, child) != old.Partition(id.Kind, child)) {
			ctx.Send(g.servers[group].pid, &keymap.KindChanged{})
		}
	}
}

// onSealed proposes to finish or cancel a split, as the server of the parent partition asks. If the message names no
// child, it only checks that the metadata group is available. The server gets a keymap.Finished in both cases.
func (m *manager) onSealed(ctx actor.Context, sealed *keymap.Sealed) {
	server := ctx.Sender()
	if sealed.ChildGroupID == 0 {
		actors.Ask(ctx, m.cfg.Meta, &consensus.ReadIndex{}, m.cfg.RequestTimeout, func(res any, err error) {
			_, err = consensus.Reply[*consensus.ReadIndexed](res, err)
			ctx.Send(server, &keymap.Finished{Err: err})
		})
		return
	}
	var command proto.Message = &metadata.FinishSplit{Group: sealed.Group, ChildGroupId: sealed.ChildGroupID, Irrevocable: sealed.Irrevocable}
	if sealed.Cancel {
		command = &metadata.CancelSplit{Group: sealed.Group, ChildGroupId: sealed.ChildGroupID}
	}
	actors.Ask(ctx, m.cfg.Meta, consensus.NewPropose(command), m.cfg.RequestTimeout, func(res any, err error) {
		_, err = consensus.Reply[*consensus.Proposed](res, err)
		ctx.Send(server, &keymap.Finished{Err: err})
	})
}

// belowMinimum returns the partitions to split next so that a kind reaches its minimum number of partitions. It picks
// the partitions with the largest share of the keys.
func belowMinimum(state metadata.State, k *metadata.Kind) (next []*metadata.KindPartition) {
	if k.MinPartitions <= k.Partitions {
		return nil
	}
	missing, lowest := int(k.MinPartitions), uint32(metadata.MaxKindPartitions)
	for p := range state.KindPartitionsOf(k.Name) {
		modulus := k.Modulus(p)
		splitting := isSplitting(state, p)
		if splitting {
			modulus *= 2
		}
		if missing--; modulus < lowest {
			lowest, next = modulus, nil
		}
		if modulus == lowest && !splitting && !p.Filling {
			next = append(next, p)
		}
	}
	return next[:min(len(next), max(missing, 0))]
}

func minimumReason(k *metadata.Kind) string {
	return fmt.Sprintf("an operator has asked for %d partitions", k.MinPartitions)
}

// splitToMinimum begins the splits that operators have asked for.
func (k *kindPlanner) splitToMinimum(t *commandBatch, limit int) {
	for kind := range t.state.Kinds() {
		for _, p := range belowMinimum(t.state, kind) {
			k.split(t, p, minimumReason(kind), limit)
		}
	}
}

// split adds the command that begins a split, unless the partition isn't ready or limit splits are already under way.
func (k *kindPlanner) split(t *commandBatch, p *metadata.KindPartition, reason string, limit int) {
	if t.state.CanSplit(p) != nil || slices.ContainsFunc(p.Replicas, func(r *metadata.KindReplica) bool { return !k.isUp(t.state, r) }) {
		return
	}
	for other := range t.state.KindPartitions() {
		if other.Filling {
			limit--
		}
	}
	kind := t.state.Kind(p.Kind)
	if limit > 0 && k.m.controller.try(t, &metadata.BeginSplit{Kind: p.Kind, Id: kind.Id, Partition: p.Partition, Child: kind.Child(p), Reason: reason}) {
		k.m.log.Info("splitting a partition", zap.String("kind", p.Kind), zap.Uint32("partition", p.Partition), zap.String("reason", reason))
	}
}

// previewSplits returns the splits that are under way, and those that operators have asked for next.
func previewSplits(state metadata.State) (splits []*partition.Split) {
	for k := range state.Kinds() {
		for p := range state.KindPartitionsOf(k.Name) {
			if p.Filling && !p.Stopped {
				splits = append(splits, &partition.Split{Kind: k.Name, Partition: p.Partition - p.Modulus/2, Child: p.Partition, Reason: p.SplitReason, Begun: true})
			}
		}
		for _, p := range belowMinimum(state, k) {
			splits = append(splits, &partition.Split{Kind: k.Name, Partition: p.Partition, Child: k.Child(p), Reason: minimumReason(k)})
		}
	}
	return splits[:min(len(splits), maxPreviewed)]
}
