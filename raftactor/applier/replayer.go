package applier

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// A Replayer that has a disk writes a checkpoint when its changes reach one of these.
const (
	replayBytes   = 16 << 20
	replayChanges = 8192
)

// A Replayer is [Replay] in steps, for the runtime's own backups. Apps don't need it.
type Replayer struct {
	applier applier
	at      logstore.SnapshotRef
}

func newReplayer(machine consensus.Machine, ref *logstore.SnapshotRef) *Replayer {
	return &Replayer{at: *ref, applier: applier{
		group:   ref.Group,
		factory: func() consensus.Machine { return machine },
		evicted: actors.NoMetrics.Counter("", ""),
	}}
}

// ReplayerOfSnapshot gives a new machine the state in a snapshot. Unless disk is nil, a machine that
// can keep its state there does, and needs little memory.
func ReplayerOfSnapshot(machine consensus.Machine, ref *logstore.SnapshotRef, data io.Reader, disk *checkpoint.Handle) (*Replayer, error) {
	r := newReplayer(machine, ref)
	r.applier.files, r.applier.checkpoints.handle = openSnapshot{data}, disk
	if err := r.applier.restore(ref); err != nil {
		return nil, fmt.Errorf("snapshot at index %d: %w", ref.Index, err)
	}
	return r, nil
}

// ReplayerOfCheckpoint lets a new machine continue from a checkpoint, which it only reads.
func ReplayerOfCheckpoint(machine consensus.Machine, c *checkpoint.Checkpoint) (*Replayer, error) {
	m, ok := machine.(stored.Machine)
	if !ok {
		return nil, errors.New("the machine has no checkpoints")
	}
	r := newReplayer(machine, c.Ref)
	r.applier.machine = machine
	if err := r.applier.readPrefix(bytes.NewReader(c.Prefix), uint64(len(c.Prefix))); err != nil {
		return nil, err
	}
	return r, m.Open(c.Records, c.Head)
}

// Apply applies the next entries. It returns an error where a replica would halt.
func (r *Replayer) Apply(entries []*raftpb.Entry) error {
	for _, e := range entries {
		err := r.applier.apply(&Result{}, e)
		if r.at.Index, r.at.Term = e.GetIndex(), e.GetTerm(); err == nil {
			err = r.checkpointIfDue()
		}
		if err != nil {
			return fmt.Errorf("command at index %d: %w", e.GetIndex(), err)
		}
	}
	return nil
}

func (r *Replayer) checkpointIfDue() error {
	m := r.applier.onDisk()
	if m == nil {
		return nil
	}
	if size, changes := m.Unwritten(); size < replayBytes && changes < replayChanges {
		return nil
	}
	commit, err := r.applier.prepareCheckpoint(m)
	if err == nil {
		_, err = commit.Write(r.at)
	}
	r.applier.settle()
	return err
}

// At returns the reference of the present state, without a size and a checksum. It has the members
// with which the replay began.
func (r *Replayer) At() logstore.SnapshotRef {
	at := r.at
	at.Size, at.Checksum = 0, 0
	return at
}

// WriteTo writes the data of the snapshot that a replica would take now.
func (r *Replayer) WriteTo(w io.Writer) (n int64, err error) {
	data, err := r.applier.machine.Snapshot()
	if err != nil {
		return 0, err
	}
	snapshot := &snapshotData{sessions: r.applier.table(), machine: data}
	if fault := stored.Catch(func() { n, err = snapshot.WriteTo(w) }); fault != nil {
		return n, fault
	}
	return n, err
}
