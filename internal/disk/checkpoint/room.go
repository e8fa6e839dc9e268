package checkpoint

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// A sorted file gives room back only by writing, so a disk that checkpoints have filled would stay full.
// The store therefore holds back room for the largest Size.Piece. A checkpoint that comes near that room
// first merges, in whichever file has most garbage. If it would still take the room, it is postponed.

// A checkpoint that fits, but takes from the reserve, does helpingSteps steps of merges. Layers pile up
// until there is room to merge them, so it does one more for each layer above fewLayers.
const (
	helpingSteps = 2
	fewLayers    = 16
)

// claims is what checkpoints and merges know of each other on a disk that is nearly full.
type claims struct {
	held    atomic.Uint64
	claimed atomic.Uint64 // by the checkpoints in progress
	merging sync.Mutex    // held from measuring the room until a step has used it; taken before a group's lock
}

func (r *claims) needed() uint64 { return r.held.Load() + r.claimed.Load() }

func (s *Store) isTight() bool { return s.freeBytes() < s.room.needed()+s.scratch.reserved() }

// conditions gives merges what the disk has beyond its reserve. Only they give room back, so they may
// always use half of what isn't needed.
func (s *Store) conditions() Conditions {
	free := s.freeBytes()
	usable := free - min(free, s.room.needed())
	room := max(usable-min(usable, s.scratch.reserved()), usable/2)
	return Conditions{Room: room, Spare: free - room, Cramped: s.Measure().NearReserve()}
}

// claimRoom makes room for a checkpoint, which calls release when it has ended, also after an error.
// No group's lock may be held.
func (s *Store) claimRoom(changes stored.Changes) (release func(), err error) {
	r := &s.room
	if r.held.Load() == 0 || s.freeBytes() >= r.needed()+2*s.scratch.reserved() { // no checkpoint exceeds the reserve
		return func() {}, nil
	}
	bytes := bytesOf(changes)
	r.claimed.Add(bytes)
	release = func() { r.claimed.Add(-bytes) }
	mostlyDeletes := -changes.Growth >= int64(bytes/8)
	if s.isTight() && !s.makeRoom() && !mostlyDeletes {
		err = fmt.Errorf("%w because %s: its last %d MiB are needed to give room back after deletes", ErrPostponed, filesystem.NoSpace, s.freeBytes()>>20)
	}
	return release, s.postpone(err)
}

// bytesOf estimates the size of the files that changes add.
func bytesOf(changes stored.Changes) (bytes uint64) {
	_ = stored.Catch(func() { // writing them meets the fault again
		for c := range changes.All() {
			bytes += uint64(stored.SizeOf(len(c.Key), len(c.Value)))
		}
	})
	return bytes + bytes/16
}

// makeRoom reports whether the claims fit afterwards.
func (s *Store) makeRoom() bool {
	s.room.merging.Lock()
	defer s.room.merging.Unlock()
	fits := func() bool { return s.freeBytes() >= s.room.needed() }
	files, layers := s.byGarbage()
	steps := helpingSteps + max(layers-fewLayers, 0)
	mergeAll := func() {
		for _, next := range files {
			for (!fits() || steps > 0 && s.isTight()) && next.mergeUrgently() {
				steps--
			}
		}
	}
	mergeAll()
	if !fits() { // backups keep what merges replace
		for _, next := range files {
			next.locked((*group).giveUpKept)
		}
		mergeAll()
	}
	return fits()
}

// byGarbage returns the files, first the one in which garbage has the largest share, and the
// highest number of layers. It also brings the held room up to date.
func (s *Store) byGarbage() (files []merger, layers int) {
	var piece uint64
	live := map[*group]float64{}
	for _, g := range s.all() {
		g.mu.Lock()
		if g.file != nil && g.err() == nil {
			size := g.file.Size()
			layers, piece = max(layers, size.Layers), max(piece, size.Piece)
			files, live[g] = append(files, merger{group: g, file: g.file}), float64(size.Records+1)/float64(size.File+size.Previous+1)
		}
		g.mu.Unlock()
	}
	s.room.held.Store(piece)
	slices.SortStableFunc(files, func(a, b merger) int { return cmp.Compare(live[a.group], live[b.group]) })
	return files, layers
}

func (m merger) mergeUrgently() (worked bool) {
	if m.dropPrevious() {
		return true
	}
	c := m.group.store.conditions()
	c.Cramped, c.Urgent = true, true
	worked, err := m.file.Merge(c)
	if err != nil {
		m.locked(func(g *group) { _ = g.failed(err) }) // the owner is told of damage
	}
	m.dropPrevious()
	return worked
}

// dropPrevious frees the segments that merges have replaced as soon as the machine has moved on, and
// reports whether there were any. A reader that still has the older version has to begin again.
func (m merger) dropPrevious() (freed bool) {
	m.locked(func(g *group) {
		if freed = !g.unsettled && g.file.Size().Previous > 0; freed {
			g.previous.Retire()
			g.file.DropPrevious()
		}
	})
	return freed
}
