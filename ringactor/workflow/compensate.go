package workflow

import (
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/replay"
)

// Compensate adds a function that runs if the workflow's function returns an error, also after a cancellation.
// Compensations run in reverse order, and each waits for the steps of the previous compensation. They wait until no
// earlier step can still take effect, even if that step was cancelled or has timed out.
//
// A step that fails in a compensation doesn't stop the other compensations. The run then ends as failed, and is
// reported until [Handle.Retry] has called that compensation again with success, or [Handle.Kill] has given it up.
//
// A step whose outcome is unknown may have had its effect. To undo that, too, add the compensation before the
// step. For other steps, use [Future.Compensate]. Add it right before or after its step, because [Handle.Rewind] takes
// it for the compensation of one of these two.
func (w *Run) Compensate(undo func()) { w.replay.Compensate(undo) }

// Compensate adds a compensation, as [Run.Compensate] does, that runs only if this step has succeeded. That includes a
// success after the step was cancelled or timed out, if the run learns of it before it compensates, and a success with
// the reason "bad_result", whose result is the zero value. It returns f.
func (f Future[T]) Compensate(undo func(result T)) Future[T] {
	replay.CompensateSuccess(f.f.replay, undo)
	return f
}

// MarkHandled says that a compensation has dealt with the failure of this step, or of the steps of this branch. The
// failure then doesn't fail the compensation, and [Handle.Retry] doesn't repeat the step. Elsewhere it has no effect.
//
//	voided := workflow.Do(w, void, payment)
//	if _, err := voided.Get(); err != nil {
//		voided.MarkHandled()
//		workflow.Do(w, refund, payment)
//	}
func (f Future[T]) MarkHandled() { f.f.replay.MarkHandled() }
