package replay

import (
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/coroutine"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// A branch, like the handler of an update, is a coroutine that lives for one replay. The order in which they run
// decides the order of the steps in a journal, so it can change only together with the rules:
//
//   - A new branch runs at once, up to its first wait.
//   - When the main function has to wait, and after each arrival, the branches that can go on do so, the oldest
//     first, until none can. Then the main function has its turn.
//   - The next arrival is consumed when nobody can go on.

// branching is what a replay knows of its branches.
type branching struct {
	branches []*branch // all branches, the oldest first
	live     []*branch // the branches that have neither returned nor been dropped
	running  *branch   // nil for the main function
	// refusedBranches counts the branches that were refused at the limit, without those that an earlier
	// turn has counted.
	refusedBranches int
	// unfinished lists the handlers that dropUnfinished has yet to drop.
	unfinished []*branch
}

type branch struct {
	*coroutine.Coroutine
	outcome *Future
	result  any
	err     error

	waitsFor []*Future
	owned    []*Future // its steps, its waits for signals and conditions, and its own branches
	// handler is the update handler that this branch is, or that has started it. It is nil for other branches.
	handler *branch
	// A handler knows the arrival of its update, and all branches that it has started, directly or not.
	update int
	family []*branch

	isLive      bool
	cancelled   bool
	interrupted bool       // as in Run
	undoSteps   []undoStep // that it has taken within a compensation
}

// Go starts a branch, and runs it up to its first wait.
func Go[T any](w *Run, f func() (T, error)) *Future {
	w.act()
	if !isReplaying() {
		_ = w.refuseForeignWait() // it parks the run
		return &Future{run: w, step: -1, done: true, order: 1, err: errForeignWait}
	}
	b := w.newBranch()
	switch body := func() { b.end(f()) }; {
	case w.compensating: // a later round must ask for its steps in the same order
		before := len(w.current.steps)
		body()
		b.undoSteps = w.current.steps[before:]
	case len(w.live)-w.handling >= stored.MaxBranches:
		if w.consumed > w.history.Consumed {
			w.refusedBranches++
		}
		b.end(nil, w.errorFor(stored.NewFailure(stored.ReasonTooLarge, fmt.Sprintf("the run has %d open branches: wait for some before you start more", stored.MaxBranches))))
	default:
		w.spawn(b, body)
	}
	return b.outcome
}

func (w *Run) newBranch() *branch {
	b := &branch{interrupted: w.skipped > 0 && *w.interruption()}
	if w.running != nil && w.running.handler != nil {
		b.handler = w.running.handler
		b.handler.family = append(b.handler.family, b)
	}
	b.outcome = &Future{run: w, step: -1, branch: b}
	w.own(b.outcome)
	w.branches = append(w.branches, b)
	return b
}

// own notes which branch has asked for a future.
func (w *Run) own(f *Future) {
	f.owner, f.compensationsBefore = w.running, len(w.outermost)
	if b := w.running; b != nil {
		b.owned = append(b.owned, f)
	}
}

func (b *branch) end(result any, err error) {
	b.outcome.run.enter()
	b.result, b.err = result, err
	b.outcome.resolve(nil, failureOf(err))
}

func (w *Run) spawn(b *branch, body func()) {
	w.live, b.isLive = append(w.live, b), true
	b.Coroutine = coroutine.New(func() {
		defer func() {
			if fault := recover(); fault != nil {
				w.noteFault(fault)
			}
		}()
		body()
		b.isLive = false
		w.live = slices.DeleteFunc(w.live, func(other *branch) bool { return other == b })
	})
	w.resume(b)
}

func (w *Run) resume(b *branch) {
	caller := w.running
	w.running, b.waitsFor = b, nil
	b.Resume()
	w.running = caller
	w.enter() // the branch may have parked the run
}

// yield lets the others run, until one of the futures is ready or the branch is interrupted.
func (w *Run) yield(futures []*Future) {
	b := w.running
	b.waitsFor = slices.Clone(futures)
	goesOn := b.Yield()
	if !goesOn {
		w.suspend()
	}
}

// runBranches returns when no branch can go on.
func (w *Run) runBranches() {
	for i := 0; i < len(w.live); i++ {
		if b := w.live[i]; b.interrupted || earliest(b.waitsFor) >= 0 {
			w.resume(b)
			i = -1
		}
	}
}

// interruption returns the flag that makes the next wait of the running code return w.errorFor(ErrCancelled).
func (w *Run) interruption() *bool {
	if w.running != nil {
		return &w.running.interrupted
	}
	return &w.interrupted
}

func (b *branch) cancel() {
	b.cancelled, b.interrupted, b.outcome.revoked = true, true, true
	for _, f := range b.owned {
		switch {
		case f.branch != nil && f.done: // its steps may still be open
			f.branch.cancel()
		case f.policy != stored.Detached:
			f.Cancel()
		}
	}
}

func (b *branch) sleeps() bool {
	return !slices.ContainsFunc(b.waitsFor, func(f *Future) bool { return f.asked.Sort != stored.Timer })
}

// isWorking reports whether a branch waits for something that the end of the run waits for, too.
func (b *branch) isWorking() bool {
	return b.sleeps() && b.handler != nil || slices.ContainsFunc(b.waitsFor, func(f *Future) bool { return f.isWork() && f.policy == stored.Awaited })
}

// isIdle reports whether a branch neither works nor waits for what another branch does.
func (b *branch) isIdle() bool {
	return !b.isWorking() && !slices.ContainsFunc(b.waitsFor, func(f *Future) bool { return f.branch != nil || f.condition != nil })
}

// stopBranches unwinds the coroutines at the end of a replay.
func (w *Run) stopBranches() {
	for _, b := range w.branches {
		if b.Coroutine != nil {
			b.Stop()
		}
	}
	if len(w.branches) > 0 {
		w.live, w.handling = nil, 0
	}
}

// When returns a future that is ready while a condition holds.
func (w *Run) When(condition func() bool) *Future {
	w.act()
	f, owner := &Future{run: w, step: -1}, w.running
	f.condition = func() bool {
		caller := w.running
		w.running, w.inCondition = owner, true
		defer func() { w.running, w.inCondition = caller, false }()
		return condition()
	}
	w.addReceiver(f)
	return f
}
