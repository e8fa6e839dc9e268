package points

import (
	"context"
	"fmt"
	"io"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// Replayer applies entries to a machine.
type Replayer interface {
	Apply(entries []*raftpb.Entry) error
}

// Replay gives a new machine the state at the end of a chain, and compares its digest with the one that
// the group had there. begin is applier.ReplayerOfSnapshot, for which disk may be nil.
func Replay[R Replayer](ctx context.Context, r *Reader, c *Chain, machine consensus.Machine, disk *checkpoint.Handle,
	begin func(consensus.Machine, *logbase.SnapshotRef, io.Reader, *checkpoint.Handle) (R, error),
) (none R, _ error) {
	data := &snapshotReader{cursor: cursor{ctx: ctx, reader: r, left: c.Snapshot.Extents}, chain: c}
	replayer, err := begin(machine, c.Ref(), data, disk)
	if err != nil && data.failed() {
		return none, data.err // a machine may take it for damage of its own format
	}
	if err != nil {
		return none, fmt.Errorf("group %s: %w", c.Group, err)
	}
	for entries, err := range r.Log(ctx, c) {
		if err != nil {
			return none, err
		}
		if err := replayer.Apply(entries); err != nil {
			return none, fmt.Errorf("group %s: %w", c.Group, err)
		}
	}
	if m, ok := machine.(consensus.Digester); ok && c.Digest != 0 && m.Digest() != c.Digest {
		return none, fmt.Errorf("%w: group %s has the digest %016x at index %d, and had %016x in the cluster", ErrDamaged, c.Group, m.Digest(), c.End.Index, c.Digest)
	}
	return replayer, nil
}
