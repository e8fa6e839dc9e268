package replay

import (
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/journal"
)

// origin says where the function has added a compensation. Only a rewind asks for that.
type origin struct {
	steps, consumed int
	owner           *branch // nil for the main function
	future          *Future // nil for Run.Compensate
	// nested lists the compensations that this one has added, directly or not. They share its origin.
	nested []*compensation
}

// Compensations replays the journal, and says which steps each compensation may undo. It stores nothing.
func (p Replayer) Compensations() journal.Compensations {
	w := p.replay()
	found := journal.Compensations{Matched: min(len(w.taken), len(p.run.AllSteps))}
	forward := w.taken[:found.Matched]
	if w.compensating {
		forward = forward[:min(w.firstUndoStep, len(forward))]
	}
	for _, c := range w.outermost {
		described := journal.Compensation{Consumed: c.origin.consumed, IsDone: true}
		described.Before, described.After, described.IsExact = c.origin.neighbours(forward)
		for _, part := range append([]*compensation{c}, c.origin.nested...) {
			described.IsDone = described.IsDone && part.isDone
			for _, steps := range [][]undoStep{part.steps, part.earlier} {
				for _, s := range steps {
					if s.step >= 0 && s.step < found.Matched {
						described.Steps = append(described.Steps, s.step)
					}
				}
			}
		}
		found.All = append(found.All, described)
	}
	return found
}

func (o *origin) neighbours(taken []*Future) (before, after []int, isExact bool) {
	if f := o.future; f != nil && f.asked.IsWork() {
		if f.step >= 0 && f.step < len(taken) {
			before = []int{f.step}
		}
		return before, before, true
	}
	if o.future != nil && o.future.branch != nil {
		for _, f := range taken {
			if f.asked.IsWork() && f.isWithin(o.future.branch) {
				before = append(before, f.step)
			}
		}
		return before, before, false
	}
	return o.side(taken, min(o.steps, len(taken))-1, -1), o.side(taken, o.steps, 1), false
}

// side returns the nearest work in one direction. That is the first step of the branch that has added the compensation, and
// a step of a branch below it if that is nearer. Further steps with the same name count too, such as those of a loop.
func (o *origin) side(taken []*Future, from, direction int) (steps []int) {
	var last *Future
	hasOwn := false
	for number := from; number >= 0 && number < len(taken); number += direction {
		f := taken[number]
		if !f.asked.IsWork() || !f.isWithin(o.owner) {
			continue
		}
		isAlike := last != nil && f.asked.Name == last.asked.Name && f.compensationsBefore == last.compensationsBefore
		if hasOwn && !isAlike {
			break
		}
		if last == nil || isAlike || f.owner == o.owner {
			steps, last, hasOwn = append(steps, number), f, hasOwn || f.owner == o.owner
		}
	}
	return steps
}

// isWithin reports whether a branch, or one that it has started, has asked for the future. nil is the main function.
func (f *Future) isWithin(b *branch) bool {
	for owner := f.owner; owner != nil; owner = owner.outcome.owner {
		if owner == b {
			return true
		}
	}
	return b == nil
}
