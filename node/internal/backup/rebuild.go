package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backups/logretention"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
)

var errNoSnapshot = errors.New("the node has no snapshot of the group")

// rebuilt is the state of a durable partition at the index of a cut. It begins at the replica's last
// checkpoint, which is pinned before the cut, and has the entries since then in memory, as the replica
// itself has. So no snapshot has to be written while messages wait.
type rebuilt struct {
	log      logstore.Reader
	release  func()             // of the log
	pinned   *checkpoint.Pinned // nil if the state is all in memory
	machine  consensus.Machine
	replayer *applier.Replayer
}

func beginRebuild(store raftactor.NodeStorage, logs *logretention.Logs, group string) (*rebuilt, error) {
	r := &rebuilt{log: store.Reader, release: logs.Keep(group), machine: new(durable.Replica).NewMachine()}
	if err := r.open(store.Files, store.Reader.State(group).Snapshot); err != nil {
		r.close()
		return nil, err
	}
	return r, nil
}

func (r *rebuilt) open(files checkpoint.Snapshots, ref *logstore.SnapshotRef) (err error) {
	switch {
	case ref == nil:
		return errNoSnapshot
	case ref.IsCheckpoint():
		if r.pinned, err = checkpoint.Pin(files, ref); err == nil {
			r.replayer, err = applier.ReplayerOfCheckpoint(r.machine, r.pinned.Checkpoint())
		}
		return err
	}
	_, data, err := checkpoint.OpenHead(files, ref)
	if err != nil {
		return err
	}
	r.replayer, err = applier.ReplayerOfSnapshot(r.machine, ref, data, nil)
	return errors.Join(err, data.Close())
}

// advance applies the entries up to an index, after which the state must have a digest.
func (r *rebuilt) advance(through, digest uint64) error {
	defer r.release()
	at := r.replayer.At()
	for ; at.Index < through; at = r.replayer.At() {
		entries, err := r.log.Entries(at.Group, at.Index+1, through+1, chunkBytes)
		if err == nil {
			err = r.replayer.Apply(entries)
		}
		if err != nil {
			return err
		}
	}
	if at.Index > through {
		return errors.New("it no longer has the state of the cut")
	}
	if m, ok := r.machine.(consensus.Digester); ok && m.Digest() != digest {
		return fmt.Errorf("its state at index %d has the digest %016x, and that of the leader %016x", through, m.Digest(), digest)
	}
	return nil
}

// snapshot writes the state, to a temporary file unless it is in memory anyway.
func (r *rebuilt) snapshot() (*logstore.SnapshotRef, io.ReadCloser, error) {
	if r.pinned != nil {
		return r.pinned.WriteTemp(r.replayer.At(), r.replayer)
	}
	var data bytes.Buffer
	ref, err := checkpoint.WriteSnapshot(&data, r.replayer.At(), r.replayer)
	return ref, memoryFile{bytes.NewReader(data.Bytes())}, err
}

type memoryFile struct{ *bytes.Reader }

func (memoryFile) Close() error { return nil }

func (r *rebuilt) close() {
	if r.release(); r.pinned != nil {
		r.pinned.Close()
	}
}
