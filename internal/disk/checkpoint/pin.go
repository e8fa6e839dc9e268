package checkpoint

import (
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"slices"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// pin is a checkpoint that can be read while later ones are written.
type pin struct {
	Checkpoint
	group    *group
	release  func()      // nil once it has ended; the group's lock guards it
	kept     bool        // it outlasts the group's file
	detached atomic.Bool // that file was discarded
	givenUp  atomic.Bool // it has taken too much room
}

func (s *Store) pin(ref *logbase.SnapshotRef, kept bool) (*pin, error) {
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
	tree, release := g.file.Pin()
	p := &pin{Checkpoint: *last, group: g, release: release, kept: kept}
	p.Records = stored.NewVersion(tree, p.failed)
	g.pins = append(g.pins, p)
	return p, nil
}

// failed takes the error of a read for damage if it can be that of the group's present file.
func (p *pin) failed(err error) error {
	if p.detached.Load() {
		return err
	}
	return p.group.failed(err)
}

// end may be called several times.
func (p *pin) end() {
	p.group.mu.Lock()
	defer p.group.mu.Unlock()
	p.group.unpin(p)
}

func (g *group) unpin(p *pin) {
	if p.release != nil {
		g.pins = slices.DeleteFunc(g.pins, func(other *pin) bool { return other == p })
		p.Records.Retire()
		p.release()
		p.release = nil
	}
}

// giveUpKept ends the pins of backups. A backup can be tried again, while a checkpoint that fails
// makes its partition refuse writes.
func (g *group) giveUpKept() {
	for _, p := range slices.Clone(g.pins) {
		if p.kept {
			p.givenUp.Store(true)
			g.unpin(p)
			g.store.scratch.refused.Add(1)
		}
	}
}

// WriteTo writes the data of the checkpoint's snapshot.
func (p *pin) WriteTo(to io.Writer) (int64, error) {
	size := new(byteCount)
	to = io.MultiWriter(to, size)
	_, err := to.Write(p.Prefix)
	if err == nil {
		if fault := stored.Catch(func() { err = p.group.store.export.Export(p.Records, p.Head, to) }); fault != nil {
			err = fault
		}
	}
	if err != nil && p.givenUp.Load() {
		err = fmt.Errorf("%w: %w", ErrUnpinned, errNoRoom)
	}
	return int64(*size), err
}

// WriteSnapshot writes the data of a snapshot, and returns its reference with the size and the checksum.
func WriteSnapshot(to io.Writer, ref logbase.SnapshotRef, data io.WriterTo) (*logbase.SnapshotRef, error) {
	sum, size := crc64.New(crc64.MakeTable(crc64.ECMA)), new(byteCount)
	if _, err := data.WriteTo(io.MultiWriter(to, sum, size)); err != nil {
		return nil, fmt.Errorf("write a snapshot of group %q: %w", ref.Group, err)
	}
	ref.Size, ref.Checksum = uint64(*size), sum.Sum64()
	return &ref, nil
}

// writeSnapshot returns the reference of what it has written.
func (p *pin) writeSnapshot(to io.Writer) (*logbase.SnapshotRef, error) {
	return WriteSnapshot(io.MultiWriter(to, counting{p.group.store.meter.exported}), *p.Ref, p)
}

// writeTemp returns the snapshot in a temporary file.
func (p *pin) writeTemp() (*logbase.SnapshotRef, Temp, error) {
	return p.group.store.WriteTemp(*p.Ref, p)
}

// WriteTemp is [WriteSnapshot] to a temporary file, which is then read from its start.
func (s *Store) WriteTemp(ref logbase.SnapshotRef, data io.WriterTo) (*logbase.SnapshotRef, Temp, error) {
	file, err := s.scratch.create()
	if err != nil {
		return nil, nil, fmt.Errorf("write a snapshot of group %q: %w", ref.Group, err)
	}
	written, err := WriteSnapshot(io.MultiWriter(file, counting{s.meter.exported}), ref, data)
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return written, file, nil
}

// Pinned is a checkpoint that stays readable until Close, also if its group is removed.
type Pinned struct{ pin *pin }

// Pin keeps the last checkpoint of a group, which may be later than ref. It reads no record.
func Pin(files Snapshots, ref *logbase.SnapshotRef) (*Pinned, error) {
	s := Of(files)
	if s == nil {
		return nil, Missing(ref)
	}
	p, err := s.pin(ref, true)
	if err != nil {
		return nil, err
	}
	return &Pinned{p}, nil
}

// Checkpoint returns what is pinned.
func (p *Pinned) Checkpoint() *Checkpoint { return &p.pin.Checkpoint }

// Snapshot returns the data of the pinned checkpoint's snapshot.
func (p *Pinned) Snapshot() io.WriterTo { return p.pin }

// WriteTemp is that of the checkpoint's store.
func (p *Pinned) WriteTemp(ref logbase.SnapshotRef, data io.WriterTo) (*logbase.SnapshotRef, Temp, error) {
	return p.pin.group.store.WriteTemp(ref, data)
}

// Close ends the pin. It may be called several times.
func (p *Pinned) Close() { p.pin.end() }
