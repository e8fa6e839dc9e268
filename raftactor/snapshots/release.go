package snapshots

import (
	"errors"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
)

// Release frees more space than [Prune]: it removes the group's intact snapshots that are older
// than Ref and have an index below Before. Files that are being sent stay. There is no answer.
type Release struct {
	Ref    logbase.SnapshotRef
	Before uint64
}

func (s *manager) release(ctx actor.Context, m *Release) {
	sending := s.beingSent()
	s.runTask(ctx, func(*actor.PID) any {
		refs, err := s.files.List(m.Ref.Group)
		for _, old := range refs {
			if old.Index < min(m.Before, m.Ref.Index) && !sending[keyOf(&old)] {
				err = errors.Join(err, s.files.Remove(old))
			}
		}
		return &discardResult{m.Ref.Group, err}
	})
}
