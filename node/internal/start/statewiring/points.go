package statewiring

import (
	"context"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backups/points"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Replay is [points.Replay] with the applier of a replica.
func Replay(ctx context.Context, r *points.Reader, c *points.Chain, machine consensus.Machine, disk *checkpoint.Handle) (*applier.Replayer, error) {
	return points.Replay(ctx, r, c, machine, disk, applier.ReplayerOfSnapshot)
}

// MissingInPoint returns the groups of the partitions that the metadata of a point name, and that it lacks.
func MissingInPoint(m *points.Reader, state metadata.State) (groups []string) {
	has := make(map[string]bool, len(m.Chains))
	for _, c := range m.Chains {
		has[c.Group] = true
	}
	for p := range state.KindPartitions() {
		if name := state.Kind(p.GetKind()).Group(p).Name(); !has[name] {
			groups = append(groups, name)
		}
	}
	return groups
}
