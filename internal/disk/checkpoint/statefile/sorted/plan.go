package sorted

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
)

const (
	// A layer is merged with all newer ones when those have tierFactor times its size together. So a
	// record is written again about once for each factor of tierFactor+1 by which its layer grows.
	// From manyLayers on, the same size is enough.
	tierFactor = 4
	manyLayers = 16
	// From slowLayers on, a checkpoint does one step of the merges for each segment that the last one
	// wrote, and a further step for every layersPerStep above that.
	slowLayers    = 24
	layersPerStep = 4

	// searchBytes is how many bytes a merge may write to save one search of one layer.
	searchBytes = 128
	// idleSearches is the number of walks between two plans that an idle group ignores. Its timers
	// look at their tables now and then, and that must never cause a write.
	idleSearches = 100
)

// allowedGarbage returns the size of hidden records and tombstones at which all layers are merged.
func (z *sizes) allowedGarbage(live uint64, c checkpoint.Conditions) uint64 {
	switch {
	case c.Urgent:
		return z.trifle/4 + live/256
	case c.Cramped:
		return z.trifle + live/16
	case c.Idle:
		return z.trifle + live/4
	}
	return z.trifle + live*3/4
}

func (m *manifest) garbage() uint64 { return max(m.layers.bytes(), m.live) - m.live }

// hasGarbage reports whether a layer would shrink if it were the only one, and were merged.
func (l *layer) hasGarbage() bool {
	return l.from != "" || slices.ContainsFunc(l.segments, func(s *segment) bool { return s.tombstones > 0 })
}

// canShrink reports whether the layers may have hidden entries or tombstones.
func (all layers) canShrink() bool { return len(all) > 1 || len(all) == 1 && all[0].hasGarbage() }

// piece returns the size of new segments. A merge needs room for one of each layer, so they are smaller
// on a disk that is nearly full, as far as that doesn't make them too many. mu is held.
func (f *File) piece(room uint64) uint64 {
	const manySegments = 128
	z := &f.dir.sizes
	return min(z.segment, max(room/manyLayers, z.least, f.manifest.live/manySegments))
}

// plan returns the oldest layer that should now be merged with all newer ones, and false if there is
// none. It leaves out the layers of the merges in progress. Both locks are held.
func (f *File) plan(c checkpoint.Conditions) (first int, ok bool) {
	if n := f.newSearches.Swap(0); n > idleSearches || !c.Idle {
		f.searches += n
	}
	m, z, lowest := &f.manifest, &f.dir.sizes, 0
	if len(f.merges) > 0 {
		lowest = f.merges[len(f.merges)-1].end
	}
	if lowest == 0 && m.layers.canShrink() && m.garbage() > z.allowedGarbage(m.live, c) && f.roomFor(0, c) <= c.Room {
		return 0, true
	}
	factor := uint64(tierFactor)
	if len(m.layers)-lowest >= manyLayers {
		factor = 1
	}
	var newer, searches uint64 // of the layers after i
	for i := len(m.layers) - 1; i >= lowest; i-- {
		size := max(m.layers[i:i+1].bytes(), z.trifle/tierFactor)
		piled := newer >= factor*size && len(m.layers)-i > tierFactor
		oftenRead := searches*searchBytes >= z.trifle+newer+size
		if (piled || oftenRead) && f.roomFor(i, c) <= c.Room {
			first, ok = i, true
		}
		newer, searches = newer+size, searches+f.searches-m.layers[i].born
	}
	return first, ok
}

// planPair keeps layers from piling up on a disk that has no room for the merges of plan. It returns the
// first of the two neighbours that are smallest together, if a whole copy of them fits. Both locks are held.
func (f *File) planPair(c checkpoint.Conditions) (first int, ok bool) {
	all := f.manifest.layers
	if len(all) < manyLayers || len(f.merges)+len(f.pins) > 0 || f.roomFor(0, c) <= c.Room {
		return 0, false
	}
	least := c.Room + c.Spare/2
	for i := range len(all) - 1 {
		if bytes := withFrames(all[i : i+2].bytes()); bytes <= least {
			first, ok, least = i, true, bytes
		}
	}
	return first, ok
}

// roomFor estimates by how much the files grow while the layers from one on are merged. An old
// segment is removed only when the merge has passed all of its keys.
func (f *File) roomFor(first int, c checkpoint.Conditions) uint64 {
	merged, room := f.manifest.layers[first:], f.piece(c.Room)
	for i := range merged {
		room += merged[i : i+1].largest()
	}
	room = min(room, merged.bytes())
	if first == 0 {
		return min(room, f.manifest.live)
	}
	return room
}

// owedSteps returns how many steps of merges a writer has to do first. They grow with the backlog, so
// writers settle at the pace of the disk, and none has to finish a long merge. Nobody else merges a
// file before it is published.
func (f *File) owedSteps() (steps int) {
	const share = 2
	f.mu.Lock()
	defer f.mu.Unlock()
	m := &f.manifest
	if excess := len(m.layers) - slowLayers; excess >= 0 {
		steps = (1 + excess/layersPerStep) * max(f.lastSegments, 1)
	}
	if bloated := m.garbage() > m.live+4*f.dir.sizes.segment; bloated || !f.durable {
		return max(steps, share)
	}
	return steps
}
