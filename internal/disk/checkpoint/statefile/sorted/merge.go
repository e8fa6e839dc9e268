package sorted

import (
	"math"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/internal/disk/stored"
)

// readFactor bounds what a step of a merge reads, as a multiple of the one segment that it writes.
const readFactor = 4

// A merge replaces the layers from first up to end. Once it has begun, the first of them is its result.
type merge struct {
	first, end int
	begun      bool
	room       uint64 // see Directory.promised
	wipe       uint64 // the request that it meets, see wipes; 0: none
}

func (m merge) sources(all layers) layers {
	if m.begun {
		return all[m.first+1 : m.end]
	}
	return all[m.first:m.end]
}

// catchUp slows a writer down while the merges are behind, by letting it do their work.
func (f *File) catchUp() error {
	for steps := 0; steps < f.owedSteps(); steps++ {
		if worked, err := f.mergeStep(checkpoint.Conditions{Room: f.ownRoom()}); !worked {
			return err
		}
		if steps == 0 && f.durable {
			f.dir.slowed.Add(1)
		}
	}
	return nil
}

// ownRoom returns the room for merges that a writer assumes. Only the store knows what other files
// need, but the disk may have filled since it has last said so.
func (f *File) ownRoom() uint64 {
	room := uint64(math.MaxUint64)
	if last := f.lastRoom.Load(); last != nil {
		room = *last
	}
	if free, known := filesystem.FreeAt(f.dir.path); known {
		room = min(room, uint64(max(free, 0))/2)
	}
	return room
}

// Merge implements [checkpoint.File].
func (f *File) Merge(c checkpoint.Conditions) (worked bool, err error) {
	f.lastRoom.Store(new(c.Room))
	f.dir.Sweep()
	return f.mergeStep(c)
}

func (f *File) mergeStep(c checkpoint.Conditions) (worked bool, err error) {
	f.merging.Lock()
	defer f.merging.Unlock()
	all, m := f.nextMerge(c) // only merges remove layers, so these stay on the disk
	if m == nil {
		return f.thin(c)
	}
	w := f.newWriter(c.Room)
	defer w.release()
	kept, rest, err := mergeRange(w, m.sources(all), all[:m.first])
	if err == nil {
		err = f.finish(w)
	}
	if err == nil {
		err = f.commitStep(m, slices.Concat(w.segments, kept), rest)
	}
	if err != nil {
		f.keepMerges(0) // the layers are sound, and the next plan may need less room
		return false, err
	}
	for _, s := range w.segments {
		f.dir.merged.Add(s.fileBytes)
	}
	return true, nil
}

// nextMerge prefers a new merge of recent layers, which would otherwise pile up during a long merge.
func (f *File) nextMerge(c checkpoint.Conditions) (layers, *merge) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.ended != nil {
		f.keepMerges(0)
		return nil, nil
	}
	if n := len(f.merges); n > 0 && c.Room < min(f.merges[n-1].room, f.piece(c.Room)) { // others have taken its room
		f.keepMerges(0)
	}
	c.Room -= min(c.Room, f.dir.promised.Load())
	if f.planWipe(c) {
		return f.manifest.layers, &f.merges[len(f.merges)-1]
	}
	if first, ok := f.plan(c); ok {
		f.wipes.overtaken = true
		m := merge{first: first, end: len(f.manifest.layers), room: f.roomFor(first, c)}
		f.merges = append(f.merges, m)
		f.dir.promised.Add(m.room)
	} else if first, ok := f.planPair(c); ok {
		f.merges = append(f.merges, merge{first: first, end: first + 2})
	}
	if len(f.merges) == 0 {
		return nil, nil
	}
	return f.manifest.layers, &f.merges[len(f.merges)-1]
}

// keepMerges ends all merges in progress except the first n.
func (f *File) keepMerges(n int) {
	for _, m := range f.merges[n:] {
		f.dir.promised.Add(-m.room)
	}
	f.merges = f.merges[:n]
}

// mergeRange writes the first entries of some layers to at most one segment. It returns the segments
// that follow that one and can be kept as they are, and the key at which the rest begins.
func mergeRange(w *writer, sources, older layers) (kept []*segment, rest string, err error) {
	u, z := newUnion(sources, false, copying), &w.dir.sizes
	defer u.close()
	for err = u.seek(stored.From("")); err == nil && u.first() != nil; {
		c := u.first()
		if s := u.untouched(); s != nil && w.isLarge(s) && s.tombstones == 0 {
			kept, err = append(kept, s), u.seek(stored.From(s.last+"\x00"))
			continue
		}
		if isFull := len(w.segments) > 0 && w.file == nil; isFull || len(kept) > 0 || u.passed >= readFactor*z.segment {
			return kept, string(c.key), nil
		}
		needed := true
		if c.deleted {
			needed, err = older.mayHave(string(c.key))
		}
		if needed && err == nil {
			err = w.add(c.entry)
		}
		if err == nil {
			err = u.step()
		}
	}
	return kept, stored.Highest, err
}

// untouched returns the segment that begins with the present entry, if no other layer has a key in
// its range. Otherwise it returns nil.
func (u *union) untouched() *segment {
	c := u.first()
	if c.at == [len(c.at)]int{} && (len(u.order) == 1 || string(u.order[1].key) > c.segment().last) {
		return c.segment()
	}
	return nil
}

// commitStep adds segments to the result of a merge, and cuts the keys below rest off its sources.
func (f *File) commitStep(m *merge, segments []*segment, rest string) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	next, all := f.manifest, f.manifest.layers
	if m.begun {
		segments = slices.Concat(all[m.first].segments, segments)
	}
	replacing := layers{{segments: segments, born: f.searches}}
	for _, l := range m.sources(all) {
		l.segments, l.from = l.segments[l.reaching(rest):], max(l.from, rest)
		if len(l.segments) > 0 {
			replacing = append(replacing, l)
		}
	}
	done := len(replacing) == 1
	if done {
		replacing = replacing.withoutEmpty()
	}
	next.layers = slices.Concat(all[:m.first], replacing, all[m.end:])
	if err := f.commit(next); err != nil {
		return err
	}
	f.tree.layout.Swap(heldLayout(next.layers)).release()
	m.end, m.begun = m.first+len(replacing), true
	if m.wipe > 0 {
		f.wipes.overtaken = false
	}
	if done {
		f.wipes.done = max(f.wipes.done, m.wipe)
		if m.first == 0 {
			f.tree.voids.Store(new(voids)) // their tombstones are gone
		}
		f.keepMerges(len(f.merges) - 1)
		f.dir.merges.Add(1)
	}
	return nil
}
