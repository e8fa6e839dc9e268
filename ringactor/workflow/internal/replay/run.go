package replay

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/journal"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/openwork"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Run is one replay. It lives from the call of the function until that returns or is suspended.
//
// It has two positions in the history: the steps that the function has asked for again, and the arrivals that it has
// consumed. Both only advance. While the history has further steps, each request must match the next stored step, or
// the run is parked. Beyond them, requests become orders for the turn.
type Run struct {
	// A replay reads these three, and writes only to the Run itself.
	code    *Code
	history *journal.History
	outside journal.Surroundings

	taken    []*Future // one for each step so far
	revoked  int       // cancellations among them, which count towards no limit
	consumed int       // the number of arrivals consumed so far
	resolved int       // a counter that puts futures and signals in order
	now      time.Time
	source   rand.PCG
	random   *rand.Rand
	patches  map[string]bool
	input    *plain.Edit // nil unless Continue keeps its unknown fields

	mailbox
	undoing
	allowance
	branching

	responders  map[string]responder
	handling    int     // the number of open update handlers
	reader      *reader // nil unless the replay is for a query or a validator
	inCondition bool
	continues   bool // the function has returned the error of Continue
	// event says how the function has returned. ownSteps is the number of steps before the run cancelled what was left.
	event     openwork.Event
	ownSteps  int
	panicking panicking

	// sawCancel says that the cancellation is among the consumed arrivals. interrupted is set from then
	// until the next wait has returned it.
	sawCancel, interrupted bool
	// stopped says that the function is being unwound. Nothing that it does from then on counts.
	stopped atomic.Bool

	// A function that takes steps on other goroutines is to be parked, and must not corrupt memory first.
	taking       sync.Mutex
	foreignWaits atomic.Int64

	log logging
	findings
}

// findings are what a replay has found. Two replays of one history must agree in them.
type findings struct {
	fresh      []effects.Order
	freshBytes int
	inputs     []uint32 // a hash for each step, or 0
	status     string
	attributes map[string]string // set by this replay; an empty value removes the attribute
	stage      stored.Stage
	// delay is the result of delayOfContinue, from before the branches were unwound.
	delay string
	// notes are for Status.Notes. So are mistakes, which tests are told of as well.
	notes, mistakes []string
	// sources lists the types that the function reads, and doubt names a value that it may have misread.
	sources []Source
	doubt   string
	// problem is why the run is to be parked. Nothing else counts then.
	problem string
	stack   string // if that is a panic

	ended   bool
	result  []byte
	failure *stored.Failure
	next    *continuation
}

// replay runs the function as far as a history lets it. It has no effect. r may be nil.
func (c *Code) replay(h *journal.History, outside journal.Surroundings, r *reader) *Run {
	w := c.replayOnce(h, outside, r, panicking{})
	if w.panicking.waits > 0 && w.problem == "" {
		if probe := c.replayOnce(h, outside, nil, panicking{isProbe: true}); strings.HasPrefix(probe.problem, functionPanicked) {
			return probe
		}
	}
	return w
}

func (c *Code) replayOnce(h *journal.History, outside journal.Surroundings, r *reader, p panicking) *Run {
	w := &Run{panicking: p, code: c, history: h, outside: outside, reader: r, patches: map[string]bool{}}
	f := c.Functions[h.Version]
	if f == nil || h.Rules > stored.NewestRules {
		w.problem = fmt.Sprintf("the run has version %d, which this program doesn't have: deploy it, or keep it with Earlier", h.Version)
		return w
	}
	w.taken, w.inputs = make([]*Future, 0, len(h.AllSteps)+1), make([]uint32, 0, len(h.AllSteps)+1)
	w.source.Seed(xxhash.Sum64String(h.ID), uint64(h.Generation)) //nolint:gosec // any bits will do
	w.guard(func() { w.conclude(f(w, w.consume().Value)) })
	if w.abandoned {
		w.guard(w.concludeAbandoned)
	}
	switch {
	case w.foreignWaits.Load() > 0:
		w.problem = errForeignWait.Text
	case len(w.taken) < len(h.AllSteps) && w.problem == "":
		w.problem = fmt.Sprintf("the journal has %s as step %d, but the function doesn't get that far", h.AllSteps[len(w.taken)], len(w.taken))
	}
	return w
}

// consume returns the next arrival, and suspends the function if there is none. The function sees an arrival only when
// it waits, so it does the same whether or not later arrivals are in the journal already.
func (w *Run) consume() stored.Arrival {
	w.enter()
	if w.isAtEnd() {
		w.showReader()
		w.suspend()
	}
	w.dropUnfinished()
	a := w.history.AllArrivals[w.consumed]
	w.consumed, w.now = w.consumed+1, time.UnixMilli(a.AtMs).UTC()
	return a
}

func (w *Run) isAtEnd() bool { return w.consumed == len(w.history.AllArrivals) }

func (w *Run) receive(a stored.Arrival) {
	switch a.Sort {
	case stored.OutcomeArrival:
		if a.Step >= len(w.taken) {
			w.Park("the journal has the outcome of step %d, but the function waits before that step", a.Step)
		}
		w.usedBytes += a.Size()
		w.taken[a.Step].resolve(a.Value, a.Error)
	case stored.SignalArrival:
		w.receiveSignal(a)
	case stored.UpdateArrival:
		w.receiveUpdate(a)
	case stored.CancelArrival:
		w.receiveCancel()
	}
}

// wait returns the index of the future that was ready first, once there is one. It returns ErrCancelled as
// soon as the run is cancelled.
func (w *Run) wait(futures ...*Future) (first int, _ error) {
	w.act()
	for _, f := range futures {
		if f.outrunAt != 0 {
			f.outrunAt = 0
		}
	}
	interrupted, othersWait := w.interruption(), len(w.live) == 0
	for first = earliest(futures); first < 0 && !*interrupted; first = earliest(futures) {
		if err := w.checkWait(); err != nil {
			return first, err
		}
		if w.running != nil {
			w.yield(futures)
			continue
		}
		if othersWait {
			if w.isAtEnd() {
				w.checkSignals(futures)
				w.showReader()
				w.unwind() // as consume would, but without a second look at the stack
			}
			w.receive(w.consume())
		}
		w.runBranches()
		othersWait = true
	}
	if *interrupted {
		*interrupted = false
		return first, w.errorFor(ErrCancelled)
	}
	return first, nil
}

// ID returns the key of the run.
func (w *Run) ID() string { return w.history.ID }

// Now returns the time of the last consumed arrival. A compensation gets the same times in every round.
func (w *Run) Now() time.Time {
	if w.current != nil {
		return w.current.time(w.now)
	}
	return w.now
}

// Rand is seeded with the id and the generation of the run.
func (w *Run) Rand() *rand.Rand {
	if w.random == nil {
		w.random = rand.New(&w.source) //nolint:gosec // a replay must repeat them
	}
	return w.random
}

// Cancelled reports whether a cancellation has reached the run or the running branch.
func (w *Run) Cancelled() bool {
	return w.sawCancel || w.history.CancelledBefore || w.running != nil && w.running.cancelled
}

// SetStatus sets the run's status text, unless the function is being unwound.
func (w *Run) SetStatus(text string) {
	if !w.stopped.Load() {
		w.enter()
		w.status = stored.Shortened(text, stored.MaxErrorText)
	}
}

// Patched records a marker, unless the patch is off or an earlier turn has passed this place without one.
func (w *Run) Patched(name string, on bool) bool {
	w.enter()
	if _, asked := w.patches[name]; !asked { // the old code may have passed this place without taking a step
		w.patches[name] = w.mark(stored.Step{Sort: stored.Patch, Name: stored.Shortened(name, stored.MaxName)}, on && w.consumed > w.history.Consumed)
	}
	return w.patches[name]
}

// mark makes a decision that every later replay repeats. While the journal has further steps, it returns whether the
// marker is the next step. After that it returns wanted, and records the marker if that is true.
func (w *Run) mark(marker stored.Step, wanted bool) bool {
	if known := w.history.AllSteps; len(w.taken) < len(known) {
		wanted = known[len(w.taken)].Matches(marker)
	}
	if wanted {
		w.record(marker, effects.Work{}).resolve(nil, nil)
	}
	return wanted
}

// Occasion is zero unless a schedule has started the run.
func (w *Run) Occasion() stored.Occasion { return w.history.Occasion() }
