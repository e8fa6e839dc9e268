package replay

import (
	"fmt"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/journal"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Try replays an edited copy of the turn's history, and stores nothing. Its verdict also has a problem where Advance
// would only add a note, because an edit can still be refused. The problem never contains the value of a panic.
func (p Replayer) Try(h *journal.History) Verdict {
	w := p.code.replay(h, p.run.Surroundings(), nil)
	w.attributesAfter(h.Attributes)
	unread := 0
	for _, a := range w.leftOver() {
		unread += a.Size()
	}
	switch moved := w.movedInputs(w.changedInputs()); {
	case strings.HasPrefix(w.problem, functionPanicked):
		w.problem = functionPanicked
	case w.problem != "":
	case len(moved) > 0:
		w.problem = movedText(h.AllSteps[moved[0]])
	case unread > max(stored.MaxUnreadBytes, p.run.Unread):
		w.problem = fmt.Sprintf("its unread signals would have more than %d bytes", stored.MaxUnreadBytes)
	case p.run.Phase == stored.Completed: // it may have dropped the layouts that would settle a doubt
		w.problem = w.doubt
	}
	return w.verdict()
}

// GivesUp reports whether the function cancels a step, or stops waiting for it because of a timer or a signal that has
// come after an arrival. The verdict must have no problem.
func (v Verdict) GivesUp(step, arrival int) bool {
	f := v.run.taken[step]
	return f.revoked || f.outrunAt > arrival
}

func (w *Run) noteOutrun(winner *Future, all []*Future) {
	for _, f := range all {
		if !f.done && (winner.signal != "" || winner.asked.Sort == stored.Timer) {
			f.outrunAt = w.consumed
		}
	}
}
