package checkpoint

import (
	"fmt"
	"math"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/logbase"
	"github.com/hupe1980/rivven-cluster/internal/disk/room"
)

// Measure returns what package room needs to judge the disk. Temporary files count as free, as far as the
// reserve is meant for them. A disk whose free space is unknown has plenty.
func (s *Store) Measure() room.Groups {
	c := &s.scratch
	c.mu.Lock()
	defer c.mu.Unlock()
	g := room.Groups{Free: math.MaxInt64, Checkpoints: c.reserve, Largest: s.largest.Load(), Total: s.records.Load()}
	if free, known := c.disk.Free(); known {
		g.Free = free + min(c.bytes, room.ForCopy(g.Largest)+c.reserve/4)
	}
	return g
}

// noteRecords reports whether a file has the largest state so far.
func (s *Store) noteRecords(file File) bool {
	records := file.Size().Records
	for {
		if known := s.largest.Load(); records <= known || s.largest.CompareAndSwap(known, records) {
			return records > known
		}
	}
}

// judge runs every second, and also after each checkpoint, because a second of writes can fill a small disk.
func (s *Store) judge() {
	g := s.Measure()
	s.lastFree.Store(g.Free)
	s.spent.Store(g.Spent())
	s.nearReserve.Store(g.NearReserve())
}

// NearReserve returns [room.Groups.NearReserve] of the last measurement. It doesn't block, and h may be nil.
func (h *Handle) NearReserve() bool { return h != nil && h.group.store.nearReserve.Load() }

// Spent returns the free bytes and [room.Groups.Spent] of the last measurement. It doesn't block, and h may be nil.
func (h *Handle) Spent() (free uint64, spent bool) {
	if h == nil {
		return 0, false
	}
	return h.group.store.lastFree.Load(), h.group.store.spent.Load()
}

// NoteImports tells the store that the group's machine imports snapshots into a state file. h may be nil.
func (h *Handle) NoteImports() {
	if h != nil {
		h.group.imports.Store(true)
	}
}

// CheckRoom refuses a leader's snapshot that the disk can't import. A replica gives up its state for a snapshot, and
// can't run until it has imported that one, so a later and smaller one wouldn't help it.
func CheckRoom(files Snapshots, ref *logbase.SnapshotRef) error {
	s := Of(files)
	if s == nil {
		return nil
	}
	s.mu.Lock()
	g := s.byName[ref.Group]
	s.mu.Unlock()
	if g == nil || !g.imports.Load() {
		return nil
	}
	var replaced uint64
	g.mu.Lock()
	if g.file != nil {
		replaced = g.file.Size().File
	}
	g.mu.Unlock()
	if disk := s.Measure(); !disk.FitsSnapshot(ref.Size, replaced) {
		return fmt.Errorf("%s: %d MiB are free, which is too little to import a snapshot of %d MiB", filesystem.NoSpace, disk.Free>>20, ref.Size>>20)
	}
	return nil
}
