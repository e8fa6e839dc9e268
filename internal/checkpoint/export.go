package checkpoint

import (
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"slices"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/logbase"
	"github.com/hupe1980/rivven-cluster/internal/stored"
)

// Snapshots is the snapshot files of a node.
type Snapshots interface {
	Open(logbase.SnapshotRef) (io.ReadCloser, error)
}

// OpenSnapshot returns the data of the snapshot that a log refers to, which must have some.
//
// For a checkpoint it first writes a snapshot to a temporary file, which takes time and as much
// space as the state. That is of the group's last checkpoint, which may be later than ref. So the
// caller continues with the reference that it gets.
func OpenSnapshot(files Snapshots, ref *logbase.SnapshotRef) (*logbase.SnapshotRef, io.ReadCloser, error) {
	if !ref.IsCheckpoint() {
		data, err := files.Open(*ref)
		return ref, data, err
	}
	s := Of(files)
	if s == nil {
		return nil, nil, Missing(ref)
	}
	temp, err := s.disk.Temp()
	if err != nil {
		return nil, nil, fmt.Errorf("write a snapshot of group %q: %w", ref.Group, err)
	}
	exported, err := s.writeSnapshot(ref, temp)
	if err == nil {
		_, err = temp.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, nil, errors.Join(err, temp.Close())
	}
	return exported, temp, nil
}

// Verify reads all that OpenSnapshot would, and returns the reference of what it has read.
func Verify(files Snapshots, ref *logbase.SnapshotRef) (*logbase.SnapshotRef, error) {
	if s := Of(files); s != nil && ref.IsCheckpoint() {
		exported, err := s.writeSnapshot(ref, io.Discard)
		if err != nil {
			return nil, err
		}
		return exported.AsCheckpoint(exported.Size), nil
	}
	_, data, err := OpenSnapshot(files, ref)
	if err != nil {
		return nil, err
	}
	return ref, data.Close()
}

// Missing returns the error for a checkpoint that the log refers to, and that the disk lacks.
func Missing(ref *logbase.SnapshotRef) error {
	return &logbase.DamageError{Group: ref.Group, Index: ref.Index, Detail: "the state file is missing, or doesn't fit the log"}
}

func (s *Store) writeSnapshot(ref *logbase.SnapshotRef, to io.Writer) (*logbase.SnapshotRef, error) {
	p, err := s.pin(ref)
	if err != nil {
		return nil, err
	}
	defer func() {
		p.group.mu.Lock()
		defer p.group.mu.Unlock()
		p.group.unpin(p)
	}()
	sum, size := crc64.New(crc64.MakeTable(crc64.ECMA)), new(byteCount)
	to = io.MultiWriter(to, sum, size, counting{s.meter.exported})
	if _, err = to.Write(p.Prefix); err == nil {
		if fault := stored.Catch(func() { err = s.export.Export(p.Records, p.Head, to) }); fault != nil {
			err = fault
		}
	}
	if err != nil {
		return nil, fmt.Errorf("write a snapshot of group %q: %w", ref.Group, err)
	}
	exported := *p.Ref
	exported.Size, exported.Checksum = uint64(*size), sum.Sum64()
	return &exported, nil
}

// pin is a checkpoint that can be read while later ones are written.
type pin struct {
	Checkpoint
	group   *group
	release func()
}

func (s *Store) pin(ref *logbase.SnapshotRef) (*pin, error) {
	g, err := s.lock(ref.Group)
	if err != nil {
		return nil, err
	}
	defer g.mu.Unlock()
	last, err := g.open()
	if err != nil {
		return nil, err
	}
	if last == nil || last.Ref.Index < ref.Index {
		return nil, Missing(ref)
	}
	p := &pin{Checkpoint: *last, group: g}
	if p.release, err = g.file.Pin(); err != nil {
		return nil, g.damaged(err)
	}
	p.Records = stored.NewVersion(g.file.Tree(), g.damaged)
	g.pins = append(g.pins, p)
	return p, nil
}

func (g *group) unpin(p *pin) {
	if i := slices.Index(g.pins, p); i >= 0 {
		g.pins = slices.Delete(g.pins, i, i+1)
		p.Records.Retire()
		p.release()
	}
}

type byteCount uint64

func (n *byteCount) Write(p []byte) (int, error) {
	*n += byteCount(len(p))
	return len(p), nil
}

type counting struct{ counter actors.Counter }

func (c counting) Write(p []byte) (int, error) {
	c.counter.Add(uint64(len(p)))
	return len(p), nil
}
