package workflow

import (
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/replay"
)

// Run is what a workflow's function takes its steps with. It must not be used after the function has
// returned, or on another goroutine.
//
// The function is suspended by a panic, which this package recovers. So its deferred functions run each
// time it waits. They can take no step then, and recovering the panic doesn't let the function go on.
type Run struct {
	replay *replay.Run
	d      *definition
}

// ID returns the id with which the run was started.
func (w *Run) ID() string { return w.replay.ID() }

// Now returns the run's current time in UTC, which advances only when a wait ends. Use it instead of time.Now.
func (w *Run) Now() time.Time { return w.replay.Now() }

// Rand returns random numbers that are the same in every replay. They aren't secret.
func (w *Run) Rand() *rand.Rand { return w.replay.Rand() }

// Cancelled reports whether a cancellation has reached the function, also before a [Continue], or the branch that
// asks. Only one wait returns [ErrCancelled], so ask this after a step whose error you ignore:
//
//	_, _ = workflow.Do(w, recommend, o).Get()
//	if w.Cancelled() {
//		return Receipt{}, workflow.ErrCancelled
//	}
func (w *Run) Cancelled() bool { return w.replay.Cancelled() }

// SetStatus sets the text that callers see in [Status], of up to 2 KiB.
func (w *Run) SetStatus(text string) { w.replay.SetStatus(text) }

// Patched reports whether the run is to take the new path of a change in the function. It is false for
// the runs that have passed this place before the change was deployed, and true for all others.
//
//	if w.Patched("notify") {
//		workflow.Do(w, notify, o)
//	}
//
// A program without this call can't replay the runs that have taken the new path. To keep a rollback
// possible, use [Run.PatchedIf].
func (w *Run) Patched(name string) bool { return w.PatchedIf(name, true) }

// PatchedIf is [Run.Patched] with a switch. While on is false, no further run takes the new path, and the runs that
// have taken it stay on it. Deploy the patch switched off, and turn it on once all nodes have it. From then on,
// turning it off or on parks no run and breaks no query.
//
//	if w.PatchedIf("notify", settings.Notify) {
//		workflow.Do(w, notify, o)
//	}
//
// The switch may differ between nodes and change at any time. It counts only when a run first asks about the name,
// and again after [Continue], or if a retry or a rewind goes back to before the call. Don't use the switch anywhere
// else in the function. Tests compare several replays of each turn, so change it there only between turns.
func (w *Run) PatchedIf(name string, on bool) bool { return w.replay.Patched(name, on) }

// Logger returns a logger that writes each line once, however often the function is replayed. It is silent in
// queries and validators. Logging is no step, so a function may gain or lose a line at any time.
//
// The lines go to the log of the node that leads the run, when their turn is committed, with the fields "kind" and
// "run". A harness passes them to its test's Logf. One turn logs up to 1,000 lines and 256 KiB, and drops the rest.
func (w *Run) Logger() *slog.Logger { return w.replay.Logger() }

// ShouldContinue reports whether the journal has grown so long that the function should return [Continue]: from
// 200 steps, 200 signals that it has read, or 2 MiB. Ask at a place where the input of Continue says it all:
//
//	for ; ; month++ {
//		if w.ShouldContinue() {
//			return 0, workflow.Continue(w, month)
//		}
//
// You can add this to a function that has open runs, because the answer is false wherever a run has already
// taken further steps. A run that is parked at its limit gets the room to reach the call again.
//
// The answer is false while the handler of an update is open. From 1,000 steps, 1,000 signals or 4 MiB on, new updates
// fail with ringactor.ErrBusy until the open ones have finished their steps, and handlers that only wait no longer count.
func (w *Run) ShouldContinue() bool { return w.replay.ShouldContinue() }

// Continue returns an error for the function to return. The run waits for its open steps, and then begins
// again, under the same id and with an empty journal, with the newest version of the function and this input.
// Signals that it has not read are kept, and callers go on waiting for its result. Compensations are dropped, and
// the run gets a note about that.
func Continue[In any](w *Run, input In) error { return replay.Continue(w.replay, input) }

// SetAttribute gives the run an attribute by which [Workflow.List] finds it, such as its customer. An empty
// value removes the attribute. It is no step, so a function may gain or lose such a call at any time.
//
// A run has up to 16 attributes, which stay through [Continue]. A name has 1 to 64 bytes of UTF-8 and no "=",
// and a value up to 256. Beyond these limits the run is parked.
func (w *Run) SetAttribute(name, value string) { w.replay.SetAttribute(name, value) }
