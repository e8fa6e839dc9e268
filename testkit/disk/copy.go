package disk

import (
	"errors"
	"io"
	"maps"

	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// Copy is what a disk held at some time, as a backup program or the snapshot of a virtual machine has it.
type Copy struct {
	identity logstore.Identity
	groups   []logstore.GroupWrite
	files    snapshots.Files
	states   map[string]*stateCommit
	opened   uint64
	small    []byte
}

// Copy copies what is durable.
func (d *Disk) Copy() *Copy {
	c := &Copy{identity: d.durable.Identity(), files: snapshots.NewMemory(), opened: d.opened, small: d.small}
	c.states = map[string]*stateCommit{}
	if maps.Copy(c.states, d.states); d.file != nil {
		if err := d.file.copyStates(c.states); err != nil {
			d.fail(err)
		}
	}
	for _, group := range d.durable.Groups() {
		s := d.durable.State(group)
		w := logstore.GroupWrite{Group: group, Snapshot: s.Snapshot, HardState: s.HardState}
		if s.LastIndex >= s.FirstIndex {
			entries, err := d.durable.Entries(group, s.FirstIndex, s.LastIndex+1, 1<<62)
			if err != nil {
				d.fail(err)
			}
			w.Entries = entries
		}
		if s.Snapshot != nil && s.Snapshot.Index >= s.FirstIndex {
			// The log keeps entries before its snapshot. A new log begins at a snapshot, so it first gets an earlier one.
			start := *s.Snapshot
			start.Index, start.Term = s.FirstIndex-1, d.Term(group, s.FirstIndex-1)
			w.Snapshot = &start
			c.groups = append(c.groups, w)
			w = logstore.GroupWrite{Group: group, Snapshot: s.Snapshot}
		}
		c.groups = append(c.groups, w)
		if err := copyFiles(c.files, d.files, group); err != nil {
			d.fail(err)
		}
	}
	return c
}

func copyFiles(to, from snapshots.Files, group string) error {
	refs, err := from.List(group)
	for _, ref := range refs {
		if err == nil {
			err = copyFile(to, from, ref)
		}
	}
	return err
}

func copyFile(to, from snapshots.Files, ref logstore.SnapshotRef) error {
	r, err := from.Open(ref)
	if err != nil {
		return err
	}
	w, err := to.Create(ref)
	if err == nil {
		if _, err = io.Copy(w, r); err == nil {
			_, err = w.Commit()
		}
	}
	return errors.Join(err, r.Close())
}

// PutBack replaces what the disk holds with an earlier copy, once. The node must be down.
func (d *Disk) PutBack(c *Copy) {
	d.replace(c)
	d.host.World().Count("old copy put back")
}

func (d *Disk) replace(c *Copy) {
	d.Format()
	d.Close() // the copy is in memory
	d.durable = logstore.NewMemory(logstore.Identity{NodeID: c.identity.NodeID, DirectoryID: c.identity.DirectoryID})
	d.durable.Attach(func(done logstore.Completion) { d.result = done })
	if err := d.durable.SetIdentity(c.identity, c.groups); err != nil {
		d.fail(err)
	}
	d.files, d.states, d.opened, d.small = c.files, c.states, c.opened, c.small
}
