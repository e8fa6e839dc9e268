package sorted

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// File is the manifest and the segments of one group.
type File struct {
	dir   *Directory
	group string

	newSearches  atomic.Uint64          // walks since the last plan
	lastRoom     atomic.Pointer[uint64] // of the last call of Merge, or nil
	scrub        scrub
	lastSegments int // that the last Write has added

	merging  sync.Mutex // held for a step of a merge, and taken before mu
	merges   []merge    // in progress. Each has newer layers than the one before, which waits for it.
	thinning thinning

	mu       sync.Mutex // held for a commit
	manifest manifest
	durable  bool  // it was published
	ended    error // why nothing more can be committed
	searches uint64
	tree     *tree
	previous *tree
	pins     []*tree
	wipes    wipes
}

var _ checkpoint.File = (*File)(nil)

var errClosed = errors.New("the state file is closed")

// Create begins a file without records.
func (d *Directory) Create(group string) *File {
	f := &File{dir: d, group: group}
	f.tree = newTree(f, nil, nil)
	return f
}

// Open opens the file of a group that has one, and removes the segments that it doesn't need.
func (d *Directory) Open(group string) (*File, error) {
	m, err := d.readManifest(group)
	if err = errors.Join(err, d.endDoubt()); err != nil {
		return nil, err
	}
	d.list(group, m.layers.files())
	f := &File{dir: d, group: group, manifest: m, durable: true}
	f.tree = newTree(f, m.layers, nil)
	for s := range m.layers.segments() { // later the process may have no descriptors left
		if _, err := s.file.open(); err != nil {
			return nil, errors.Join(err, f.Close())
		}
	}
	return f, nil
}

// Tree implements [checkpoint.File].
func (f *File) Tree() stored.Tree { return f.tree }

// Head implements [checkpoint.File].
func (f *File) Head() []byte {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.manifest.head
}

// Write implements [checkpoint.File].
func (f *File) Write(changes stored.Changes, head []byte) error {
	f.DropPrevious()
	if err := f.catchUp(); err != nil && !filesystem.IsShortage(err) { // deletes must get through
		return err
	}
	w, known := f.newWriter(f.ownRoom()), filling{ahead: slices.Clone(*f.tree.voids.Load())}
	defer w.release()
	var key []byte
	for c := range changes.All() {
		if c.Key <= string(key) || c.Key >= stored.Highest || len(c.Key) > maxKeyBytes {
			return fmt.Errorf("the key %.20q is out of range or out of order", c.Key)
		}
		key = append(key[:0], c.Key...)
		if !c.Deleted {
			known.put(c.Key)
		}
		if err := w.add(entry{key, c.Value, c.Deleted}); err != nil {
			return err
		}
	}
	if err := f.finish(w); err != nil {
		return err
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	next := manifest{head: head, live: uint64(max(int64(f.manifest.live)+changes.Growth, 0)), layers: f.manifest.layers}
	if len(w.segments) > 0 {
		next.layers = append(slices.Clip(next.layers), layer{segments: w.segments, born: f.searches})
	}
	if err := f.commit(next); err != nil {
		return err
	}
	f.lastSegments = len(w.segments)
	f.previous, f.tree = f.tree, newTree(f, next.layers, known.remaining())
	return nil
}

// finish completes the segments of a writer. It syncs large ones at once, so that no commit waits for
// them, and no sync of the log for a whole import.
func (f *File) finish(w *writer) error {
	err := w.finish()
	for _, s := range w.segments {
		if err == nil && w.isLarge(s) {
			err = s.file.sync()
		}
	}
	return err
}

// newWriter returns a writer whose segments suit the room that merges have.
func (f *File) newWriter(room uint64) *writer {
	f.mu.Lock()
	defer f.mu.Unlock()
	return &writer{dir: f.dir, group: f.group, piece: f.piece(room)}
}

// commit is called with mu held.
func (f *File) commit(next manifest) error {
	err := f.ended
	if err == nil && f.durable {
		err = f.dir.writeManifest(f.group, next)
	}
	if err == nil {
		f.manifest = next
	} else if errors.Is(err, filesystem.ErrInDoubt) {
		f.ended = err
	}
	return err
}

// Publish implements [checkpoint.File].
func (f *File) Publish() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.dir.SyncParents(); err != nil {
		return err
	}
	f.durable = true
	return f.commit(f.manifest)
}

// DropPrevious implements [checkpoint.File].
func (f *File) DropPrevious() { f.previous.end() }

// Pin implements [checkpoint.File]. It only has to keep the segments.
func (f *File) Pin() (stored.Tree, func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	pinned := newTree(f, f.manifest.layers, nil)
	f.pins = append(f.pins, pinned)
	return pinned, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.pins = slices.DeleteFunc(f.pins, func(t *tree) bool { return t == pinned })
		pinned.end()
	}
}

// Size implements [checkpoint.File].
func (f *File) Size() checkpoint.Size {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := &f.manifest
	size, counted := checkpoint.Size{File: uint64(len(m.head)), Records: m.live, Piece: m.layers.roomToThin(), Layers: len(m.layers)}, map[*segment]bool{}
	count := func(t *tree, sum *uint64) {
		if t == nil || t.layout.Load() == nil {
			return
		}
		for s := range t.layout.Load().segments() {
			if !counted[s] {
				counted[s], *sum = true, *sum+s.fileBytes
			}
		}
	}
	count(f.tree, &size.File)
	count(f.previous, &size.Previous)
	for _, t := range f.pins {
		count(t, &size.Pinned)
	}
	return size
}

// Close implements [checkpoint.File]. It waits for the step of a merge.
func (f *File) Close() error {
	f.merging.Lock()
	defer f.merging.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.ended = errClosed
	f.keepMerges(0)
	f.previous.end()
	f.tree.end()
	for _, file := range f.manifest.layers.files() {
		file.close()
	}
	return nil
}
