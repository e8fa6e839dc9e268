package statefile

import (
	"bufio"
	"fmt"
	"slices"
	"sync"

	"github.com/hupe1980/rivven-cluster/internal/disk/boltfile"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// A pin keeps one commit readable while later ones are written. bbolt writes only to free pages, so
// before each write the pin saves those of its pages that have become free, in a temporary file.
//
// A read transaction of bbolt would keep the pages too, but the file couldn't grow beyond its memory
// map for as long as it lasts. Windows and 32-bit systems can't make that map large in advance.
type pin struct {
	file   *file
	commit *boltfile.Commit
	upTo   *boltfile.Commit // the pages that are free in this commit are saved
	create func() (checkpoint.Temp, error)

	mu    sync.RWMutex     // readers hold it, so no page is overwritten while it is read
	temp  checkpoint.Temp  // nil until a page is saved
	saved map[uint64]int64 // the offsets in temp, by page id
	lost  error
}

func (f *file) Pin(create func() (checkpoint.Temp, error)) (stored.Tree, func()) {
	p := &pin{file: f, commit: f.tree.commit, upTo: f.tree.commit, create: create, saved: map[uint64]int64{}}
	f.pins = append(f.pins, p)
	pinned := *f.tree
	pinned.file, pinned.pin = &file{disk: f.disk}, p // the cache must not mix its pages with later ones
	return &pinned, func() {
		f.pins = slices.DeleteFunc(f.pins, func(other *pin) bool { return other == p })
		p.end(stored.ErrRetired)
		f.disk.cache.closed(pinned.file)
	}
}

// ReadAt reads whole pages of the pinned commit.
func (p *pin) ReadAt(b []byte, at int64) (n int, err error) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if p.lost != nil {
		return 0, p.lost
	}
	for ; n < len(b) && err == nil; n += boltfile.PageSize {
		page, offset := b[n:min(n+boltfile.PageSize, len(b))], at+int64(n)
		if saved, ok := p.saved[uint64(offset/boltfile.PageSize)]; ok {
			_, err = p.temp.ReadAt(page, saved)
		} else {
			_, err = p.file.data.ReadAt(page, offset)
		}
	}
	if err != nil {
		return 0, err
	}
	return len(b), nil
}

// prefetch is [tree.prefetch] for the pages that are still in the file.
func (p *pin) prefetch(first, pages uint64) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	if _, saved := p.saved[first]; !saved && p.lost == nil {
		p.file.prefetch(first, pages)
	}
}

// saveFreed saves the pages that the next write may overwrite.
func (p *pin) saveFreed() {
	var ids []uint64
	p.upTo.Changed(p.file.tree.commit, func(id uint64) { ids = append(ids, id) })
	p.upTo = p.file.tree.commit
	p.save(ids)
}

// saveAll makes the pin independent of the file.
func (p *pin) saveAll() {
	ids := make([]uint64, p.commit.Bytes()/boltfile.PageSize)
	for i := range ids {
		ids[i] = uint64(i)
	}
	p.save(ids)
}

// save saves those of the pages that the pinned commit uses. If it can't, the pin ends: a reader may
// try again, while a checkpoint that fails makes its partition refuse writes.
func (p *pin) save(ids []uint64) {
	p.mu.Lock()
	var err error
	if p.lost == nil {
		err = p.copyPages(slices.DeleteFunc(ids, func(id uint64) bool {
			_, saved := p.saved[id]
			return saved || !p.commit.Uses(id)
		}))
	}
	p.mu.Unlock()
	if err != nil {
		p.end(fmt.Errorf("%w: %w", checkpoint.ErrUnpinned, err))
	}
}

func (p *pin) copyPages(ids []uint64) (err error) {
	if len(ids) == 0 {
		return nil
	}
	if p.temp == nil {
		if p.temp, err = p.create(); err != nil {
			return err
		}
	}
	out, page := bufio.NewWriterSize(p.temp, min(len(ids), 64)*boltfile.PageSize), make([]byte, boltfile.PageSize)
	for _, id := range ids {
		if _, err := p.file.data.ReadAt(page, int64(id)*boltfile.PageSize); err != nil {
			return err
		}
		if _, err := out.Write(page); err != nil {
			return err
		}
		p.saved[id] = int64(len(p.saved)) * boltfile.PageSize
	}
	return out.Flush()
}

// end makes all further reads fail.
func (p *pin) end(why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.temp != nil {
		_ = p.temp.Close() // the next start removes it otherwise
	}
	p.temp, p.saved, p.lost = nil, nil, why
}
