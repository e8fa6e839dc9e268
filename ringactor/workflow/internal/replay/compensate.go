package replay

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Compensate adds a compensation, unless an earlier round of the current one has added it.
func (w *Run) Compensate(undo func()) { w.addCompensation(nil, undo) }

func (w *Run) addCompensation(of *Future, undo func()) {
	w.act()
	added := &compensation{undo: undo}
	if c := w.current; c != nil {
		c.added++
		if c.added <= c.addedEarlier {
			return
		}
		added.origin, c.origin.nested = c.origin, append(c.origin.nested, added)
	} else {
		added.origin, w.outermost = &origin{steps: len(w.taken), consumed: w.consumed, owner: w.running, future: of}, append(w.outermost, added)
	}
	w.compensations = append(w.compensations, added)
}

// CompensateSuccess adds a compensation that runs only if a future has succeeded, even late.
func CompensateSuccess[T any](f *Future, undo func(result T)) {
	w := f.run
	f.isCompensated = true
	w.addCompensation(f, func() {
		final := *f
		if a := f.lateSuccess(); a != nil {
			final.value, final.err = a.Value, a.Error
			w.undoneLate = append(w.undoneLate, a.Step)
		}
		if final.done && !final.hasFailed() {
			result, _ := Get[T](&final)
			undo(result)
		}
	})
}

// lateSuccess returns the result that has followed the failure of a step, or nil.
func (f *Future) lateSuccess() *stored.Arrival {
	if !f.hasFailed() || f.signal != "" {
		return nil
	}
	return f.run.history.LateSuccess(f.step, len(f.run.taken))
}

// MarkHandled keeps the failure of a step or a branch from failing its compensation.
func (f *Future) MarkHandled() {
	f.run.act()
	f.isHandled = true
	if b := f.branch; b != nil {
		for _, s := range b.undoSteps {
			s.isHandled = true
		}
	}
}

// undoing is how far a replay has got with the compensations.
//
// Other compensations have taken steps after the compensation that failed, so a retry can't go back in the journal. It
// adds a marker instead, at which a replay calls the failed compensations again. In that round, the steps that have
// succeeded return their results, and those that have failed are started again under their old numbers.
type undoing struct {
	compensations []*compensation // that are still to be called
	compensating  bool
	current       *compensation
	round         int       // the number of steps at its start, 0 for the first
	notUndone     []*Future // the steps that have failed in the last round
	undoneLate    []int     // the steps whose late success has been compensated

	outermost     []*compensation // all that were added outside of compensations
	firstUndoStep int             // the number of steps when compensating began
}

type compensation struct {
	undo   func()
	origin *origin
	isDone bool // it has returned in its last round, and none of its steps has failed
	// steps were taken in this round. earlier are the steps of former rounds that it has not asked for again.
	steps, earlier []undoStep
	// It may add further compensations, which a later round must not add again.
	added, addedEarlier int
	// Every round gets the random numbers and the times of the first, so that it makes the same inputs.
	source    *rand.PCG
	times     []time.Time
	timesRead int
}

func (c *compensation) beginRound(source *rand.PCG) {
	c.steps, c.earlier = nil, append(c.steps, c.earlier...)
	c.added, c.addedEarlier, c.timesRead = 0, max(c.added, c.addedEarlier), 0
	if c.source == nil {
		c.source = new(*source)
	}
	*source = *c.source
}

func (c *compensation) time(now time.Time) time.Time {
	if c.timesRead == len(c.times) {
		c.times = append(c.times, now)
	}
	c.timesRead++
	return c.times[c.timesRead-1]
}

type undoStep struct {
	*Future
	effects.Work
}

// compensate runs all compensations, and returns the errors of their steps.
func (w *Run) compensate() (failures error) {
	w.settleDetached()
	w.compensating, w.interrupted, w.firstUndoStep = true, false, len(w.taken)
	for failed := w.undoAll(); len(failed) > 0 && w.mark(stored.Step{Sort: stored.Patch, Name: stored.RetryMarker}, false); failed = w.undoAll() {
		slices.Reverse(failed)
		w.compensations, w.round, w.notUndone = failed, len(w.taken), nil
	}
	for _, f := range w.notUndone {
		failures = errors.Join(failures, fmt.Errorf("a compensation has failed, too: %w", w.errorFor(f.err)))
	}
	return failures
}

// undoAll runs one round of compensations, the latest first, and returns the compensations that have failed.
func (w *Run) undoAll() (failed []*compensation) {
	for len(w.compensations) > 0 {
		w.holdBack()
		last := len(w.compensations) - 1
		c := w.compensations[last]
		w.compensations, w.current = w.compensations[:last], c
		c.beginRound(&w.source)
		c.undo()
		w.enter()
		for _, s := range c.steps {
			w.settle([]*Future{s.Future})
		}
		failures := c.failures()
		if c.isDone = len(failures) == 0; !c.isDone {
			failed, w.notUndone = append(failed, c), append(w.notUndone, failures...)
		}
	}
	return failed
}

// holdBack suspends the function while work that was given up may still take effect. That only delays new
// steps, and so needs no entry in the journal.
func (w *Run) holdBack() {
	w.stage = stored.Compensating
	if w.history.HasConcluded() {
		return
	}
	if len(w.taken) >= len(w.history.AllSteps) && w.outside.Lingers(w.history.Phase) {
		w.stage = stored.Holding
		w.showReader()
		w.suspend()
	}
}

// failures returns the failed steps of a compensation. It leaves out a step that the compensation has
// itself repeated with success.
func (c *compensation) failures() (failed []*Future) {
	for i, s := range c.steps {
		if s.hasFailed() && !s.isHandled && !slices.ContainsFunc(c.steps[i+1:], s.isMendedBy) {
			failed = append(failed, s.Future)
		}
	}
	return failed
}

func (s undoStep) isMendedBy(later undoStep) bool {
	return !later.hasFailed() && later.asked == s.asked && later.hasInputOf(s.Work)
}

func (s undoStep) hasInputOf(other effects.Work) bool {
	if s.BuildInput == nil || other.BuildInput == nil {
		return false
	}
	own, _ := stored.EncodeInput(s.BuildInput())
	others, _ := stored.EncodeInput(other.BuildInput())
	return string(own) == string(others)
}

// takeToUndo is take within a compensation.
func (w *Run) takeToUndo(s stored.Step, what effects.Work) *Future {
	c := w.current
	next := undoStep{Work: what}
	if i := c.find(s, what); i < 0 {
		next.Future = w.record(s, what)
	} else {
		next = c.earlier[i]
		c.earlier = slices.Delete(c.earlier, i, i+1)
		if next.hasFailed() && !next.isHandled && !slices.ContainsFunc(c.earlier[i:], next.isMendedBy) {
			next = w.retake(next, what)
		}
	}
	c.steps = append(c.steps, next)
	return next.Future
}

// find returns which step of an earlier round the compensation asks for, or -1. An input may differ between rounds, for
// example by a counter in it. But once a step that had failed succeeds, the compensation can take another path, and a
// step with another input is then a new step.
func (c *compensation) find(s stored.Step, what effects.Work) int {
	i := slices.IndexFunc(c.earlier, func(e undoStep) bool { return e.asked == s && e.hasInputOf(what) })
	mayDiverge := slices.ContainsFunc(c.steps, func(e undoStep) bool { return e.retaken && e.seen && !e.hasFailed() })
	if i < 0 && len(c.earlier) > 0 && c.earlier[0].asked == s && c.earlier[0].step >= 0 && (!mayDiverge || c.earlier[0].hasFailed()) {
		return 0
	}
	return i
}

// retake starts a failed step of an earlier round again. Unless it was refused, it keeps its input.
func (w *Run) retake(earlier undoStep, what effects.Work) undoStep {
	number := earlier.step
	if stored.IsUncertain(earlier.err) {
		what = earlier.Work
	}
	if s := w.history.AllSteps[number]; s.Round < w.round {
		s.Round = w.round
		w.start(number, s, what)
	}
	w.taken[number] = &Future{run: w, asked: earlier.asked, step: number, retaken: true, policy: earlier.policy, isTimed: what.IsTimed()}
	return undoStep{w.taken[number], what}
}

// settleDetached keeps compensations from overtaking the detached children that they may undo.
func (w *Run) settleDetached() {
	for _, f := range w.taken {
		for f.policy == stored.Detached && !f.done && (f.revoked || f.isCompensated) && len(w.compensations) > 0 {
			w.receive(w.consume())
		}
	}
}
