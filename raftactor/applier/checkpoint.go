package applier

import (
	"bytes"
	"io"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
)

// checkpoints is what the applier knows of the state on disk.
type checkpoints struct {
	handle   *checkpoint.Handle    // nil if the group has none
	base     *stored.Version       // that the machine reads, nil while its state is all in memory
	pending  *checkpoint.Commit    // of the last Capture, until it is settled
	imported *logstore.SnapshotRef // the checkpoint that the last restore has made, if it has
}

// onDisk returns the machine if it takes checkpoints in place of snapshots.
func (a *applier) onDisk() stored.Machine {
	if m, ok := a.machine.(stored.Machine); ok && a.checkpoints.handle != nil {
		return m
	}
	return nil
}

// restoreState gives a new machine the state at a snapshot or a checkpoint.
func (a *applier) restoreState(ref *logstore.SnapshotRef) error {
	c := &a.checkpoints
	if c.pending != nil {
		c.pending.Settle()
	}
	*c = checkpoints{handle: c.handle}
	m, stores := a.machine.(stored.Machine)
	if stores {
		c.handle.NoteImports()
	}
	switch {
	case c.handle == nil:
	case !ref.IsCheckpoint():
		if err := c.handle.Discard(); err != nil { // the log refers to it no longer
			return err
		}
	case stores:
		last, err := c.handle.Last()
		if err != nil {
			return err
		}
		if last == nil || last.Ref.Index != ref.Index || last.Ref.Term != ref.Term {
			return checkpoint.Missing(ref)
		}
		if err := a.readPrefix(bytes.NewReader(last.Prefix), uint64(len(last.Prefix))); err != nil {
			return err
		}
		c.base = last.Records
		return m.Open(last.Records, last.Head)
	}
	if ref.Size == 0 {
		return nil
	}
	return a.read(ref)
}

// importSnapshot makes a checkpoint of the machine's data in a snapshot, and continues from it.
func (a *applier) importSnapshot(m stored.Machine, ref *logstore.SnapshotRef, in io.Reader) error {
	prefix, err := encodePrefix(a.table())
	if err != nil {
		return err
	}
	c := &a.checkpoints
	last, err := c.handle.Import(checkpoint.Checkpoint{Ref: ref.AsCheckpoint(ref.Size), Prefix: prefix}, m, in)
	if err != nil {
		return err
	}
	c.base, c.imported = last.Records, last.Ref
	return m.Open(last.Records, last.Head)
}

func (a *applier) prepareCheckpoint(m stored.Machine) (*checkpoint.Commit, error) {
	a.settle()
	prefix, err := encodePrefix(a.table())
	if err != nil {
		return nil, err
	}
	c := &a.checkpoints
	c.pending = c.handle.Prepare(m, c.base, prefix, a.usage().Bytes)
	return c.pending, nil
}

func (a *applier) settle() {
	c := &a.checkpoints
	if c.pending == nil {
		return
	}
	if written := c.pending.Settle(); written != nil {
		c.base = written
		a.onDisk().Rebase(written)
	}
	c.pending = nil
}

func (a *applier) onSettle(ctx actor.Context, m *Settle) {
	if a.stopAtDamage(ctx) {
		return
	}
	if !m.Running {
		a.settle()
	}
	ctx.Send(ctx.Parent(), &Settled{instance(a.instance), a.usage()})
}

// stopAtDamage reports whether the state file is damaged, and then stops the applier.
func (a *applier) stopAtDamage(ctx actor.Context) bool {
	err := a.checkpoints.handle.Err()
	if err != nil {
		a.stop(ctx, "%w", err)
	}
	return err != nil
}
