package sorted

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
)

// wipes counts the requests to remove all garbage. A request is met by a merge of all layers that begins
// after it. Such a merge keeps only segments that have no hidden entry and no tombstone.
type wipes struct {
	wanted, done uint64
	lacking      uint64 // the room that this merge needs and didn't get, or 0
	// overtaken is set if a merge of recent layers has begun since this merge's last step. No further one
	// begins then, so that the wipe ends however fast checkpoints come.
	overtaken bool
}

// Wipe implements [checkpoint.File].
func (f *File) Wipe(begin bool) (waits string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	w := &f.wipes
	if begin {
		w.wanted++
	}
	switch {
	case !f.needsWipe():
		return ""
	case w.lacking > 0:
		return fmt.Sprintf("the disk lacks room to rewrite the state file, which needs %d MiB beside the reserve", w.lacking>>20+1)
	}
	return "the state file is being rewritten"
}

// needsWipe is called with mu held.
func (f *File) needsWipe() bool {
	w := &f.wipes
	if w.done < w.wanted && !f.manifest.layers.canShrink() {
		w.done = w.wanted
	}
	return w.done < w.wanted
}

// planWipe begins the merge for a wipe in place of all others, if it fits. It reports whether the next step
// belongs to the merges in progress. Both locks are held.
func (f *File) planWipe(c checkpoint.Conditions) (decided bool) {
	w := &f.wipes
	switch {
	case !f.needsWipe():
		return false
	case len(f.merges) > 0 && f.merges[0].wipe > w.done:
		return w.overtaken
	}
	room := f.roomFor(0, c)
	if room > c.Room {
		w.lacking = room
		return false
	}
	f.keepMerges(0)
	f.merges = append(f.merges, merge{end: len(f.manifest.layers), room: room, wipe: w.wanted})
	f.dir.promised.Add(room)
	w.lacking, w.overtaken = 0, false
	return true
}

// IsUnlisted reports whether a name belongs to a temporary file, or to a segment that no manifest refers to.
func (d *Directory) IsUnlisted(name string) bool {
	if parsed, ok := ParseName(name, segmentSuffix); ok {
		return !slices.ContainsFunc(d.filesOf(parsed.Group), func(f *segmentFile) bool { return f.number == parsed.Number })
	}
	return strings.HasSuffix(name, tempSuffix)
}
