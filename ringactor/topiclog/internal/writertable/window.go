package writertable

import (
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

const (
	// Window is how far back from the end of its log a leader searches for a stamp, as a sum of [Weight].
	Window        = 32 << 20
	batchOverhead = 128

	// A table keeps more milestones than a window has, because a truncation takes the last ones.
	milestoneWeight = 1 << 20
	maxMilestones   = 48
)

// Weight is what a batch counts in the window. It leaves out the lengths of the events, which take up to three bytes each.
func Weight(bodySize int, events uint32) int {
	return batchOverhead + max(bodySize-3*int(events), bodySize/4)
}

// window tracks how far back a search would get, so that the table never takes a writer for new whom a search would find.
type window struct {
	// milestones lie at least milestoneWeight apart, and weight has been added since the last one.
	milestones []topic.Position
	weight     int
	// A search that arrives at the log's start goes on through the stamps of removed batches, back to removedSince.
	start, removedSince topic.Position
}

// SetStart tells the table where its log starts, and back to where the log has kept the stamps of removed batches.
func (t *Table) SetStart(start, removedSince topic.Position) {
	t.window.start = start
	t.window.removedSince = removedSince
}

func (w *window) advance(end topic.Position, weight int) {
	w.weight += weight
	if w.weight < milestoneWeight {
		return
	}
	if len(w.milestones) == maxMilestones {
		w.milestones = slices.Delete(w.milestones, 0, 1)
	}
	w.milestones = append(w.milestones, end)
	w.weight = 0
}

func (w *window) rewind(to topic.Position) {
	w.milestones = slices.DeleteFunc(w.milestones, func(p topic.Position) bool { return isAfter(p, to) })
	w.weight = 0
}

// reach returns a position up to which a search finds no batch.
func (w *window) reach() topic.Position {
	i := len(w.milestones) - 1 - Window/milestoneWeight
	if i >= 0 && isAfter(w.milestones[i], w.start) {
		return w.milestones[i]
	}
	return w.removedSince
}
