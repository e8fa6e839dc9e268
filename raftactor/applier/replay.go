package applier

import (
	"io"
	"iter"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// Replay gives a new state machine the state that a replica has after a snapshot and the log that
// follows it, for tools that run no replica. data is that of the snapshot; log may be nil. Replay
// returns an error where a replica would halt.
func Replay(machine consensus.Machine, ref *logstore.SnapshotRef, data io.Reader, log iter.Seq2[[]*raftpb.Entry, error]) error {
	r, err := ReplayerOfSnapshot(machine, ref, data, nil)
	if err != nil || log == nil {
		return err
	}
	for entries, err := range log {
		if err == nil {
			err = r.Apply(entries)
		}
		if err != nil {
			return err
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
