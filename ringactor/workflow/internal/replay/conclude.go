package replay

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/openwork"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// This file carries out within a replay what package openwork decides.

// conclude is called when the function has returned. The run ends only after its steps, so that no outcome is lost.
func (w *Run) conclude(result []byte, err error) {
	w.enter()
	next, continues := errors.AsType[*continuation](err)
	w.stage, w.continues = stored.Settling, continues
	if continues {
		w.event = openwork.Continue
		w.noteOpenBranches()
	} else if err != nil {
		w.event = openwork.Failure
	}
	w.finishBranches()
	w.cancelReceivers()
	w.cancelLeftSteps()
	w.settle(w.taken)
	if len(result) > stored.MaxValue {
		result, err = nil, w.parkUnlessCancelled("the result has %d bytes, allowed are %d", len(result), stored.MaxValue)
	}
	w.noteUnheeded()
	w.noteUnheededBranches()
	if len(w.compensations) > 0 && openwork.FateOfCompensations(w.event) == openwork.Drops {
		w.notes = append(w.notes, "Continue dropped compensations: unless the function adds them again from its input, nothing will undo the earlier steps")
	}
	if continues {
		w.next = next
	} else if err != nil {
		w.fail(err)
	}
	w.ended, w.result = true, result
	w.showReader()
}

// fail ends the run with the function's error, and with the errors of its compensations.
func (w *Run) fail(err error) {
	cause, reason := openwork.Failure, ringactor.RefusalReason(err)
	if w.sawCancel {
		cause = openwork.CancellationOf(w.history.State)
	}
	if openwork.FateOfCompensations(cause) == openwork.Waits {
		err = errors.Join(err, w.compensate())
	}
	w.failure = stored.NewFailure(reason, err.Error())
}

// receiveCancel takes a cancellation or a timeout.
func (w *Run) receiveCancel() {
	w.sawCancel = true
	event := openwork.CancellationOf(w.history.State)
	if w.compensating && openwork.FateOfCompensations(event) == openwork.Waits {
		return
	}
	w.cancelAll()
	w.interrupted = true
	needed := w.awaitedByHandlers()
	for _, b := range w.live {
		if b.fateAt(event, needed) == openwork.Cancels {
			b.interrupted = true
		}
	}
}

func (w *Run) cancelAll() {
	for _, f := range slices.Clone(w.taken) {
		if f.fateAt(openwork.CancellationOf(w.history.State)) == openwork.Cancels {
			f.Cancel()
		}
	}
	w.cancelReceivers()
}

// cancelLeftSteps cancels the open work that must not outlast the function. It takes no step for a timer, because the
// end of the journal removes all reminders.
func (w *Run) cancelLeftSteps() {
	w.ownSteps = len(w.taken)
	for _, f := range w.taken {
		if f.isWork() && f.fateAt(w.event) == openwork.Cancels {
			f.Cancel()
		}
	}
}

// settle waits for the outcomes of steps, also of those that it has cancelled.
func (w *Run) settle(steps []*Future) {
	w.enter()
	for _, f := range steps {
		for !f.done && f.isWork() && f.fateAt(w.event) != openwork.Keeps {
			w.receive(w.consume())
		}
	}
}

// finishBranches lets the branches finish their work, and drops the rest. A branch that another branch may still wake
// or wait for is dropped last.
func (w *Run) finishBranches() {
	for w.runBranches(); len(w.live) > 0; w.runBranches() {
		needed := w.awaitedByHandlers()
		if !slices.ContainsFunc(w.live, func(b *branch) bool { return b.fateAt(w.event, needed) == openwork.Waits }) {
			break
		}
		w.dropBranches(func(b *branch) bool { return b.isIdle() || b.work(needed) == openwork.StrayBranch && !b.handler.isLive })
		w.receive(w.consume())
	}
	w.dropBranches(func(*branch) bool { return true })
	for _, b := range w.branches {
		if !b.outcome.done { // a compensation may wait for it
			b.end(nil, w.errorFor(ErrCancelled))
		}
	}
}

// awaitedByHandlers returns the open handlers, and the branches that they wait for. A condition may depend on any
// branch of its handler. Under earlier rules, all branches of updates count.
func (w *Run) awaitedByHandlers() map[*branch]bool {
	all := map[*branch]bool{}
	var add func(*branch)
	add = func(b *branch) {
		if b == nil || !b.isLive || all[b] {
			return
		}
		all[b] = true
		for _, f := range b.waitsFor {
			add(f.branch)
			if f.condition == nil || b.handler == nil {
				continue
			}
			for _, other := range b.handler.family {
				add(other)
			}
		}
	}
	for _, b := range w.live {
		if b.handler == b || b.handler != nil && w.history.Rules < stored.LifecycleRules {
			add(b)
		}
	}
	return all
}

// dropBranches abandons the branches that match, so that they are never resumed. The turn answers and notes the updates
// of dropped handlers.
func (w *Run) dropBranches(matches func(*branch) bool) {
	w.live = slices.DeleteFunc(w.live, func(b *branch) bool {
		switch {
		case !matches(b):
			return false
		case b.handler == b:
		case b.cancelled || w.sawCancel:
			w.notes = append(w.notes, "a cancelled branch was dropped while it waited, so its clean-up may be incomplete: wait for the branch, or use a compensation")
		default:
			w.notes = append(w.notes, "a branch was dropped while it waited for a timer, a signal or a condition")
		}
		b.isLive = false
		return true
	})
}

// noteOpenBranches adds a note if a branch is still working at Continue, because the new input is already fixed and
// will lack its changes.
func (w *Run) noteOpenBranches() {
	if slices.ContainsFunc(w.live, func(b *branch) bool { return b.handler != b && b.isWorking() }) {
		w.notes = append(w.notes, "a branch was still working at Continue, so the new input lacks what it changed afterwards, even for a signal that it had read")
	}
}

// delayOfContinue says what a run waits for while it refuses updates in order to continue. Otherwise it returns "".
func (w *Run) delayOfContinue() string {
	if !w.continues && (!w.mustContinue() || !w.handlersDelayContinue()) {
		return ""
	}
	for _, f := range w.taken {
		if !f.done && f.isWork() && f.fateAt(openwork.Continue) != openwork.Keeps {
			return fmt.Sprintf("the run is about to continue, and takes no update while it waits for step %d, %s", f.step, f.asked)
		}
	}
	return "the run is about to continue"
}

// noteUnheeded makes sure that somebody can see the failures that the function has never asked for.
func (w *Run) noteUnheeded() {
	for _, f := range w.taken {
		if f.hasFailed() && !f.seen && !f.revoked {
			w.notes = append(w.notes, fmt.Sprintf("%s failed, and the function never asked for its result: %s", f.asked, f.err.Text))
		}
	}
}

func (w *Run) noteUnheededBranches() {
	for _, b := range w.branches {
		if f := b.outcome; f.hasFailed() && !f.seen && !errors.Is(b.err, w.errorFor(ErrCancelled)) {
			w.notes = append(w.notes, "a branch failed, and the function never asked for its result: "+f.err.Text)
		}
	}
}

func (f *Future) fateAt(e openwork.Event) openwork.Fate {
	return openwork.FateOfStep(stored.Step{Sort: f.asked.Sort, Policy: f.policy}, e)
}

func (b *branch) fateAt(e openwork.Event, awaitedByHandlers map[*branch]bool) openwork.Fate {
	return openwork.FateOfBranch(b.work(awaitedByHandlers), e)
}

func (b *branch) work(awaitedByHandlers map[*branch]bool) openwork.Work {
	switch {
	case !b.isWorking() && b.handler == b:
		return openwork.IdleHandler
	case !b.isWorking():
		return openwork.IdleBranch
	case awaitedByHandlers[b]:
		return openwork.WorkingHandler
	case b.sleeps():
		return openwork.StrayBranch
	}
	return openwork.WorkingBranch
}
