package workflow

import (
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/replay"
)

// Go starts a branch, which takes several steps beside the rest of the function. Only one branch runs at a time, and
// only until it waits, so branches can share variables without locks.
//
//	parcel := workflow.Go(w, func(w *workflow.Run) (Label, error) { … })
//
// The future yields the result and the error of f. Cancelling it cancels the branch's steps, and the branch gets
// [ErrCancelled] where it waits. A cancellation of the run reaches all branches. The compensations that a branch adds
// belong to the run.
//
// After the workflow's function has returned, a branch goes on for as long as it waits for activities, calls or
// children. It is dropped when it waits only for a timer, a signal or a condition, and the run gets a note.
//
// A run has up to 1,000 open branches, and a further branch fails with the reason "too_large". In a compensation, Go
// returns only when f has returned.
func Go[T any](w *Run, f func(w *Run) (T, error)) Future[T] {
	return futureOf[T](replay.Go(w.replay, func() (T, error) { return f(w) }))
}

// When returns a future that is ready while a condition holds, and done once a wait has returned it. The condition
// reads variables that branches or the handlers of updates change. It must neither change any nor take a step, but
// it may call [Run.ShouldContinue].
func (w *Run) When(condition func() bool) Future[struct{}] {
	return futureOf[struct{}](w.replay.When(condition))
}

// Await waits until a condition holds, as [Run.When] describes it. The only error is [ErrCancelled].
func (w *Run) Await(condition func() bool) error {
	_, err := w.When(condition).Get()
	return err
}
