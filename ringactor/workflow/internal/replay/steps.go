package replay

import (
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// StartChild takes the step of a child, and a second one if the child is detached.
func StartChild[Out any](w *Run, s stored.Step, what effects.Work) *Future {
	started := TakeFor[Out](w, s, what)
	if started.policy == stored.Detached {
		w.confirmStart(started)
	}
	return started
}

// After takes the step of a timer that counts from its turn.
func (w *Run) After(d time.Duration) *Future { return w.timeoutAfter(d, "") }

// timeoutAfter is After for the timer that limits the wait for a signal.
func (w *Run) timeoutAfter(d time.Duration, signal string) *Future {
	return w.Take(stored.Step{Sort: stored.Timer, Shown: signal}, effects.Work{Delay: d, Due: w.now.Add(d)})
}

// At takes the step of a timer with a fixed end.
func (w *Run) At(t time.Time) *Future { return w.timeoutAt(t, "") }

// timeoutAt is At for the timer that limits the wait for a signal.
func (w *Run) timeoutAt(t time.Time, signal string) *Future {
	return w.Take(stored.Step{Sort: stored.Timer, Shown: signal}, effects.Work{Delay: t.Sub(w.now), Due: t, IsFixed: true})
}

// confirmStart keeps the run open until a detached child has had the turn of its start. Answers keep their order, so
// a refusal of the start arrives first.
func (w *Run) confirmStart(child *Future) {
	what := effects.Work{Kind: child.asked.Name, BuildInput: func() proto.Message { return stored.Join{Purpose: stored.ToConfirm}.Message() }}
	w.Take(stored.Step{Sort: stored.Called, Name: stored.StartedName, Child: child.step + 1}, what)
}

// ChildOf returns the value of Step.Child for a signal to a child. If the child's step was not taken, it returns the
// signal's failed future instead.
func (w *Run) ChildOf(f *Future) (child int, refused *Future) {
	w.act()
	if f.asked.Sort != stored.Child {
		w.Park("SendToChild needs a future of Start")
	}
	if f.step < 0 {
		return 0, w.refused(stored.Step{Sort: stored.Called}, f.err)
	}
	return f.step + 1, nil
}
