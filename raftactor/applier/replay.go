package applier

import (
	"fmt"
	"io"
	"iter"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// Replay gives a new state machine the state that a replica has after a snapshot and the log that
// follows it, for tools that run no replica. data is that of the snapshot; log may be nil. Replay
// returns an error where a replica would halt.
func Replay(machine consensus.Machine, ref *logstore.SnapshotRef, data io.Reader, log iter.Seq2[[]*raftpb.Entry, error]) error {
	a := &applier{
		group:   ref.Group,
		files:   openSnapshot{data},
		factory: func() consensus.Machine { return machine },
		evicted: actors.NoMetrics.Counter("", ""),
	}
	if err := a.restore(ref); err != nil {
		return fmt.Errorf("snapshot at index %d: %w", ref.Index, err)
	}
	if log == nil {
		return nil
	}
	for entries, err := range log {
		if err != nil {
			return err
		}
		for _, e := range entries {
			if err := a.apply(&Result{}, e); err != nil {
				return fmt.Errorf("command at index %d: %w", e.GetIndex(), err)
			}
		}
	}
	return nil
}

// openSnapshot is a snapshots.Reader of one snapshot that is open already.
type openSnapshot struct{ data io.Reader }

func (s openSnapshot) Open(logstore.SnapshotRef) (io.ReadCloser, error) {
	return io.NopCloser(s.data), nil
}

func (openSnapshot) List(string) ([]logstore.SnapshotRef, error) { return nil, nil }
