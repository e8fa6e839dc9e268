package sorted

import (
	"bytes"
	"errors"
)

// scrub is the position of a pass over the segments, in the order of their numbers.
type scrub struct {
	last   uint64 // later segments were written after the pass began
	number uint64
	part   int // a branch of that segment, or after the last branch its filter
}

// Scrub implements [checkpoint.File]. It doesn't use the cache.
func (f *File) Scrub(limit int) (done bool, err error) {
	l, err := f.tree.hold()
	if err != nil {
		return false, err
	}
	defer l.release()
	if f.scrub.last == 0 {
		f.scrub.last = f.dir.number.Load()
	}
	var ahead window
	for limit > 0 {
		s := f.scrub.next(l.layers)
		if s == nil {
			f.scrub = scrub{}
			return true, f.checkManifest()
		}
		read, err := f.scrub.checkPart(s, &ahead)
		if err != nil {
			return false, err
		}
		limit -= read
	}
	return false, nil
}

// next returns the segment to go on with, or nil.
func (p *scrub) next(all layers) (next *segment) {
	for s := range all.segments() {
		if n := s.file.number; n >= p.number && n <= p.last && (next == nil || n < next.file.number) {
			next = s
		}
	}
	return next
}

func (p *scrub) checkPart(s *segment, ahead *window) (read int, err error) {
	if p.number != s.file.number {
		p.number, p.part = s.file.number, 0
	}
	root, err := s.readBlock(s.rootRef, true)
	if err != nil {
		return 0, err
	}
	ref := s.filterRef
	if p.part < root.len() {
		ref, p.part = root.ref(p.part), p.part+1
	} else {
		p.number, p.part = p.number+1, 0
	}
	parent, err := s.readBlock(ref, true)
	for i := 0; err == nil && i < parent.len(); i++ {
		var child block
		child, err = ahead.block(s, parent.ref(i), true)
		read += len(child)
	}
	return read, err
}

// checkManifest reads again what only a start reads.
func (f *File) checkManifest() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	m, err := f.dir.readManifest(f.group)
	if err == nil && !bytes.Equal(m.encode(), f.manifest.encode()) {
		return errors.New("the manifest is not the last one that was written")
	}
	return err
}
