package disk

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// stateCommit is one commit of a state file. It never changes.
type stateCommit struct {
	records stored.List
	head    []byte
	bytes   uint64
}

// stateDisk is the disk's state files as one life sees them. It is the model of package statefile:
// a commit is atomic, and durable when it returns.
type stateDisk struct {
	disk *Disk
	life int
}

// StateDisk lets a node keep the states of durable kinds on the disk, with a cache of a size.
func (f files) StateDisk() (disk checkpoint.Disk, cacheBytes uint64) {
	if f.disk.file != nil {
		return f.disk.file.stateDisk(f.disk), f.disk.model.Cache
	}
	return stateDisk{f.disk, f.disk.host.Life()}, f.disk.model.Cache
}

var errStateDamaged = errors.New("checksum does not match")

// DamageState damages all records in the state file of a group, if it has one.
func (d *Disk) DamageState(group string) {
	if d.states[group] != nil {
		d.host.World().Count("damage")
		d.damage.states = set(d.damage.states, group, 0)
	}
}

func (s stateDisk) alive() bool { return s.disk.host.Life() == s.life }

func (s stateDisk) Open(group string) (checkpoint.File, error) {
	if last := s.disk.states[group]; last != nil {
		return &stateFile{stateDisk: s, group: group, published: true, last: last}, nil
	}
	return nil, nil
}

func (s stateDisk) Create(group string) (checkpoint.File, error) {
	return &stateFile{stateDisk: s, group: group, last: &stateCommit{}}, nil
}

func (s stateDisk) Remove(group string) error {
	if s.alive() {
		delete(s.disk.states, group)
		delete(s.disk.damage.states, group)
	}
	return nil
}

func (stateDisk) Temp() (checkpoint.Temp, error) { return &tempFile{}, nil }

func (stateDisk) Unlisted() ([]string, error) { return nil, nil }

func (stateDisk) Free() (uint64, bool) { return 0, false }

// tempFile is written to its end, and then read.
type tempFile struct {
	bytes.Reader
	data []byte
}

func (t *tempFile) Write(p []byte) (int, error) {
	t.data = append(t.data, p...)
	t.Reset(t.data)
	return len(p), nil
}

func (*tempFile) Close() error { return nil }

type stateFile struct {
	stateDisk
	group     string
	published bool
	last      *stateCommit
}

func (f *stateFile) Tree() stored.Tree { return stateTree{f, f.last.records} }
func (f *stateFile) Head() []byte      { return f.last.head }
func (*stateFile) DropPrevious()       {}
func (f *stateFile) Close() error      { return nil }

func (f *stateFile) Size() checkpoint.Size {
	return checkpoint.Size{File: f.last.bytes, Records: f.last.bytes}
}

func (*stateFile) Merge(checkpoint.Conditions) (bool, error) { return false, nil }

func (*stateFile) Wipe(bool) (waits string) { return "" }

func (f *stateFile) Pin() (stored.Tree, func()) {
	return f.Tree(), func() {}
}

func (f *stateFile) Scrub(int) (bool, error) { return true, f.check() }

func (f *stateFile) check() error {
	if d := f.disk; f.published && f.alive() && d.damage.states[f.group] != nil {
		d.host.World().Count("damage found")
		return errStateDamaged
	}
	return nil
}

func (f *stateFile) Write(changes stored.Changes, head []byte) error {
	if err := f.check(); err != nil {
		return err
	}
	if err := f.disk.drawPostponed(); err != nil {
		return err
	}
	before, records := f.last, f.last.records.With(changes)
	f.last = &stateCommit{records: records, head: head, bytes: uint64(records.Size())}
	if !f.published {
		return nil
	}
	if growth := records.Size() - before.records.Size(); growth != changes.Growth {
		panic(fmt.Sprintf("a checkpoint says that it adds %d bytes, and adds %d", changes.Growth, growth))
	}
	return f.store()
}

// drawPostponed returns the error of a checkpoint that finds no room.
func (d *Disk) drawPostponed() error {
	if !d.drawSnapshotErr() {
		return nil
	}
	d.host.World().Count("checkpoint failed")
	return fmt.Errorf("%w: no space left", checkpoint.ErrPostponed)
}

func (f *stateFile) Publish() error {
	f.published = true
	return f.store()
}

// store passes the point "snapshot" before the commit is durable.
func (f *stateFile) store() error {
	d := f.disk
	if f.alive() {
		d.point("snapshot")
	}
	if !f.alive() {
		return fmt.Errorf("%w: the process has ended", checkpoint.ErrPostponed)
	}
	d.states[f.group] = f.last
	d.host.World().Count("checkpoint")
	if d.drawDamage() {
		d.DamageState(f.group)
	}
	return nil
}

type stateTree struct {
	file    *stateFile
	records stored.List
}

func (t stateTree) Get(key string) (value []byte, ok bool, err error) {
	if err := t.file.check(); err != nil {
		return nil, false, err
	}
	return t.records.Get(key)
}

func (t stateTree) Walk(span stored.Span, visit func(k, v []byte) bool) error {
	if err := t.file.check(); err != nil {
		return err
	}
	return t.records.Walk(span, visit)
}

func (t stateTree) Scan(span stored.Span, visit func(k, v []byte) bool) error {
	return t.Walk(span, visit)
}

func (t stateTree) WarmSpan(stored.Span) bool { return t.file.disk.drawWarm() }

func (t stateTree) Warm(string) bool { return t.file.disk.drawWarm() }

// drawWarm says no to half of all reads, as a tiny cache would.
func (d *Disk) drawWarm() bool { return d.rand.cache.IntN(2) == 0 }
