package checkpoint

import (
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"slices"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/internal/logbase"
	"github.com/hupe1980/rivven-cluster/internal/stored"
)

// pin is a checkpoint that can be read while later ones are written.
type pin struct {
	Checkpoint
	group    *group
	release  func()      // nil once it has ended; the group's lock guards it
	kept     bool        // it outlasts the group's file
	detached atomic.Bool // that file was discarded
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
	tree, release := g.file.Pin(func() (Temp, error) { return s.scratch.create(false) })
	p := &pin{Checkpoint: *last, group: g, release: release, kept: kept}
	p.Records = stored.NewVersion(tree, p.failed)
	g.pins = append(g.pins, p)
	return p, nil
}

// failed takes the error of a read for damage if it can be that of the group's present file.
func (p *pin) failed(err error) error {
	if errors.Is(err, ErrUnpinned) || p.detached.Load() {
		return err
	}
	return p.group.damaged(err)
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

// writeSnapshot returns the reference of what it has written.
func (p *pin) writeSnapshot(to io.Writer) (*logbase.SnapshotRef, error) {
	s := p.group.store
	sum, size := crc64.New(crc64.MakeTable(crc64.ECMA)), new(byteCount)
	to = io.MultiWriter(to, sum, size, counting{s.meter.exported})
	_, err := to.Write(p.Prefix)
	if err == nil {
		if fault := stored.Catch(func() { err = s.export.Export(p.Records, p.Head, to) }); fault != nil {
			err = fault
		}
	}
	if err != nil {
		return nil, fmt.Errorf("write a snapshot of group %q: %w", p.Ref.Group, err)
	}
	exported := *p.Ref
	exported.Size, exported.Checksum = uint64(*size), sum.Sum64()
	return &exported, nil
}

// writeTemp returns the snapshot in a temporary file.
func (p *pin) writeTemp() (*logbase.SnapshotRef, Temp, error) {
	file, err := p.group.store.scratch.create(true)
	if err != nil {
		return nil, nil, fmt.Errorf("write a snapshot of group %q: %w", p.Ref.Group, err)
	}
	exported, err := p.writeSnapshot(file)
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return exported, file, nil
}
