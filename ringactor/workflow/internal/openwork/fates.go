package openwork

import (
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// This file is the only reader of the table. It finds the row of a step and the column of a
// run's end, and the replay and the turn carry out what it answers.
//
// The cells that nobody asks for leave nothing to decide:
//
//   - A panic discards the whole verdict, so all work is kept.
//   - A kill ends the run without a replay, so no branch, handler or compensation can go on.
//   - Retry and a replacement need a run that has ended, so they wait for whatever the end waits for.
//   - A rewind sheds steps. Branches and compensations exist only in a replay, so they go with their steps.
//   - The end of a journal removes all reminders, and with them the timers.
//   - Signals stay in the journal when a run ends. So they count as unread, and the replay after a retry finds them
//     again, as it does the branches.

func workOf(sort stored.StepSort, policy stored.ChildPolicy) Work {
	switch {
	case sort == stored.Activity:
		return Activity
	case sort == stored.Timer:
		return Timer
	case sort != stored.Child:
		return Call
	case policy == stored.Bound:
		return BoundChild
	case policy == stored.Detached:
		return DetachedChild
	}
	return Child
}

// FateOfStep returns the fate of an open step, which depends on its sort and its policy.
func FateOfStep(s stored.Step, e Event) Fate { return workOf(s.Sort, s.Policy).At(e) }

// FateOfBranch returns the fate of a branch or a handler, whose row only the replay knows.
func FateOfBranch(row Work, e Event) Fate { return row.At(e) }

// FateOfCompensations returns the fate of the compensations that the function has added.
func FateOfCompensations(e Event) Fate { return Compensation.At(e) }

// FateOfSignals returns the fate of the signals that the function has not read.
func FateOfSignals(e Event) Fate { return Signal.At(e) }

// FateOfUnfinishedUpdates returns the fate of the update handlers that a run dropped when it failed. They are all idle,
// because the run has waited for the working handlers.
func FateOfUnfinishedUpdates(e Event) Fate { return IdleHandler.At(e) }

// CancellationOf returns whether a run was cancelled by its timeout or by Cancel. The journal stores both
// as the same arrival.
func CancellationOf(run *stored.State) Event {
	if run.Deadline != nil && run.Deadline.Passed {
		return Timeout
	}
	return Cancel
}

// EndOf returns the event that has ended a run.
func EndOf(run *stored.State) Event {
	switch {
	case run.Phase == stored.Completed:
		return Return
	case run.Phase == stored.Killed:
		return Kill
	case run.WasCancelled():
		return CancellationOf(run)
	}
	return Failure
}
