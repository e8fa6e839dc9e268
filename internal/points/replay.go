package points

import (
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/checkpoint"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// Replay gives a new machine the state at the end of a chain, and compares its digest with the one that
// the group had there. disk may be nil: see [applier.ReplayerOfSnapshot].
func (r *Reader) Replay(ctx context.Context, c *Chain, machine consensus.Machine, disk *checkpoint.Handle) (*applier.Replayer, error) {
	data := &snapshotReader{cursor: cursor{ctx: ctx, reader: r, left: c.Snapshot.Extents}, chain: c}
	replayer, err := applier.ReplayerOfSnapshot(machine, c.Ref(), data, disk)
	if err != nil && data.failed() {
		return nil, data.err // a machine may take it for damage of its own format
	}
	if err != nil {
		return nil, fmt.Errorf("group %s: %w", c.Group, err)
	}
	for entries, err := range r.Log(ctx, c) {
		if err != nil {
			return nil, err
		}
		if err := replayer.Apply(entries); err != nil {
			return nil, fmt.Errorf("group %s: %w", c.Group, err)
		}
	}
	if m, ok := machine.(consensus.Digester); ok && c.Digest != 0 && m.Digest() != c.Digest {
		return nil, fmt.Errorf("%w: group %s has the digest %016x at index %d, and had %016x in the cluster", ErrDamaged, c.Group, m.Digest(), c.End.Index, c.Digest)
	}
	return replayer, nil
}

// Missing returns the groups of the partitions that the metadata of a point name, and that it lacks.
func (m *Manifest) Missing(state metadata.State) (groups []string) {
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
