package fates

import (
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/runs/openwork"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

func workOf(sort stored.StepSort, policy stored.ChildPolicy) openwork.Work {
	switch {
	case sort == stored.Activity:
		return openwork.Activity
	case sort == stored.Timer:
		return openwork.Timer
	case sort != stored.Child:
		return openwork.Call
	case policy == stored.Bound:
		return openwork.BoundChild
	case policy == stored.Detached:
		return openwork.DetachedChild
	}
	return openwork.Child
}

// OfStep returns the fate of an open step, which depends on its sort and its policy.
func OfStep(s stored.Step, e openwork.Event) openwork.Fate { return workOf(s.Sort, s.Policy).At(e) }

// OfBranch returns the fate of a branch or a handler, whose row only the replay knows.
func OfBranch(row openwork.Work, e openwork.Event) openwork.Fate { return row.At(e) }

// OfCompensations returns the fate of the compensations that the function has added.
func OfCompensations(e openwork.Event) openwork.Fate { return openwork.Compensation.At(e) }

// OfSignals returns the fate of the signals that the function has not read.
func OfSignals(e openwork.Event) openwork.Fate { return openwork.Signal.At(e) }

// OfUnfinishedUpdates returns the fate of the update handlers that a run dropped when it failed. They are all idle,
// because the run has waited for the working handlers.
func OfUnfinishedUpdates(e openwork.Event) openwork.Fate { return openwork.IdleHandler.At(e) }

// CancellationOf returns whether a run was cancelled by its timeout or by Cancel. The journal stores both
// as the same arrival.
func CancellationOf(run *stored.State) openwork.Event {
	if run.Deadline != nil && run.Deadline.Passed {
		return openwork.Timeout
	}
	return openwork.Cancel
}

// EndOf returns the event that has ended a run.
func EndOf(run *stored.State) openwork.Event {
	switch {
	case run.Phase == stored.Completed:
		return openwork.Return
	case run.Phase == stored.Killed:
		return openwork.Kill
	case run.WasCancelled():
		return CancellationOf(run)
	}
	return openwork.Failure
}
