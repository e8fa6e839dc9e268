package workflow

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/plain"
)

// Run is what a workflow's function takes its steps with. It must not be used after the function has
// returned, or on another goroutine.
//
// The function is suspended by a panic, which this package recovers. So its deferred functions run each
// time it waits. They can take no step then, and recovering the panic doesn't let the function go on.
type Run struct {
	journal *journal

	taken    []*future // one for each step so far
	revoked  int       // cancellations among them, which count towards no limit
	consumed int       // arrivals
	resolved int       // futures; it numbers them
	now      time.Time
	random   *rand.Rand

	unread    []arrival // signals
	receivers []*future // that wait for a signal
	patches   map[string]bool

	compensations []func()
	compensating  bool
	// interrupted is set from a cancellation until the next wait has returned it.
	interrupted bool
	// stopped says that the function is being unwound. Nothing that it does from then on counts.
	stopped bool

	verdict
}

// verdict is what a replay has found.
type verdict struct {
	fresh      []freshStep
	freshBytes int
	status     string
	attributes map[string]string // that it has set; an empty value removes one
	// problem is why the run is to be parked. Nothing else counts then.
	problem string

	ended   bool
	result  []byte
	failure *Error
	next    *continuation
}

// freshStep is a step that this replay is the first to take.
type freshStep struct {
	step
	number int
	input  proto.Message // may be nil
	issue  func(t *ringactor.Turn, name string, input proto.Message)
}

// function is a workflow's function over JSON.
type function func(w *Run, input []byte) (result []byte, err error)

// replay runs a function as far as a journal lets it. It has no effect.
func replay(f function, j *journal) *Run {
	w := &Run{journal: j, patches: map[string]bool{}}
	func() {
		defer w.recover()
		w.conclude(f(w, w.consume().Value))
	}()
	if len(w.taken) < len(j.steps) && w.problem == "" {
		w.problem = fmt.Sprintf("the journal has %s as step %d, but the function doesn't get that far", j.steps[len(w.taken)], len(w.taken))
	}
	w.stopped = true
	return w
}

// suspension is the value of the panic that unwinds the function.
type suspension struct{}

func (w *Run) recover() {
	if fault := recover(); fault != nil && !w.stopped {
		w.problem = fmt.Sprintf("the function panicked after step %d: %v", len(w.taken)-1, fault)
	}
}

func (w *Run) suspend() {
	w.stopped = true
	panic(suspension{})
}

func (w *Run) park(format string, args ...any) {
	w.enter()
	w.problem = fmt.Sprintf(format, args...)
	w.suspend()
}

// enter begins every method that could have an effect.
func (w *Run) enter() {
	if w.stopped {
		w.suspend()
	}
}

// conclude is called when the function has returned. The run ends only after all its steps, so that no
// outcome is lost, and no compensation overtakes what it undoes.
func (w *Run) conclude(result []byte, err error) {
	for _, f := range slices.Clone(w.receivers) { // they would swallow signals that Continue must keep
		f.cancel()
	}
	w.settle(0)
	next, continues := errors.AsType[*continuation](err)
	switch {
	case continues:
		w.next = next
	case err != nil:
		w.failure = newError(ringactor.RefusalReason(err), errors.Join(err, w.compensate()).Error())
	case len(result) > maxValue:
		w.park("the result has %d bytes, allowed are %d", len(result), maxValue)
	}
	w.ended, w.result = true, result
}

// settle waits for the steps from a number on, except for timers.
func (w *Run) settle(first int) {
	w.enter()
	for _, f := range w.taken[first:] {
		for f.sort != Timer && !f.done {
			w.receive(w.consume())
		}
	}
}

// compensate runs all compensations, the last one first, and returns the errors of their steps.
func (w *Run) compensate() (failures error) {
	w.compensating, w.interrupted = true, false
	for len(w.compensations) > 0 {
		last, first := len(w.compensations)-1, len(w.taken)
		undo := w.compensations[last]
		w.compensations = w.compensations[:last]
		undo()
		w.settle(first)
		for _, f := range w.taken[first:] {
			if f.sort != Timer && f.err != nil {
				failures = errors.Join(failures, fmt.Errorf("a compensation has failed, too: %w", f.err))
			}
		}
	}
	return failures
}

// consume returns the next arrival, and suspends the function if there is none. The function sees an
// arrival only when it waits, so it does the same whether or not later ones are in the journal already.
func (w *Run) consume() arrival {
	w.enter()
	if w.consumed == len(w.journal.arrivals) {
		w.suspend()
	}
	a := w.journal.arrivals[w.consumed]
	w.consumed, w.now = w.consumed+1, time.UnixMilli(a.AtMs).UTC()
	return a
}

func (w *Run) receive(a arrival) {
	switch a.Sort {
	case outcome:
		if a.Step >= len(w.taken) {
			w.park("the journal has the outcome of step %d, but the function waits before that step", a.Step)
		}
		w.taken[a.Step].resolve(a.Value, a.Error)
	case signalled:
		w.unread = append(w.unread, a)
		w.deliverSignals()
	case cancelled:
		if w.compensating {
			return
		}
		for _, f := range slices.Concat(w.taken, w.receivers) {
			f.cancel()
		}
		w.interrupted = true
	}
}

// wait returns once done does. It returns ErrCancelled instead when the run is cancelled.
func (w *Run) wait(done func() bool) error {
	w.enter()
	for !done() && !w.interrupted {
		w.receive(w.consume())
	}
	if w.interrupted {
		w.interrupted = false
		return ErrCancelled
	}
	return nil
}

// take takes a step. input is only called, and issue later, if the journal doesn't have the step yet.
func (w *Run) take(s step, input func() proto.Message, issue func(*ringactor.Turn, string, proto.Message)) *future {
	w.enter()
	number, known := len(w.taken), w.journal.steps
	switch {
	case number < len(known) && (known[number].Sort != s.Sort || known[number].Name != s.Name || known[number].Key != s.Key):
		w.park("the journal has %s as step %d, but the function asks for %s", known[number], number, s)
	case number < len(known) && !known[number].Again:
	case number >= len(known) && s.Sort != Cancellation && w.isFull():
		w.park("the run has reached its limit of %d steps or %d MiB of journal: use Continue to go on with an empty one", maxSteps, maxBytes>>20)
	default:
		fresh := freshStep{step: s, number: number, issue: issue}
		if input != nil {
			fresh.input = w.checked(s, input())
		}
		w.fresh = append(w.fresh, fresh)
	}
	f := &future{run: w, sort: s.Sort, step: number}
	w.taken = append(w.taken, f)
	return f
}

// isFull reports whether the run may take no further step. Compensations have room of their own.
func (w *Run) isFull() bool {
	steps := len(w.taken) - w.revoked
	if w.compensating {
		return steps >= 2*maxSteps
	}
	return steps >= maxSteps || w.journal.Bytes >= maxBytes
}

// checked parks the run for an input that would make every turn of its key fail.
func (w *Run) checked(s step, input proto.Message) proto.Message {
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(input)
	w.freshBytes += len(encoded)
	switch {
	case err != nil:
		w.park("the input of %s can't be stored: %v", s, err)
	case len(encoded) > maxValue || w.freshBytes > maxFreshBytes:
		w.park("the input of %s has %d bytes: allowed are %d, and %d for all steps between two waits", s, len(encoded), maxValue, maxFreshBytes)
	case (s.Sort == Called || s.Sort == Child) && (s.Key == "" || len(s.Key) > durable.MaxKey || !utf8.ValidString(s.Key)):
		w.park("%s has the key %.100q: want 1 to %d bytes of UTF-8", s, s.Key, durable.MaxKey)
	}
	return input
}

// ID returns the id with which the run was started.
func (w *Run) ID() string { return w.journal.id }

// Now returns the time at which the run has got what it last waited for, or its start, in UTC. Use it
// instead of time.Now.
func (w *Run) Now() time.Time { return w.now }

// Rand returns random numbers that are the same in every replay. They aren't secret.
func (w *Run) Rand() *rand.Rand {
	if w.random == nil {
		w.random = rand.New(rand.NewPCG(xxhash.Sum64String(w.journal.id), uint64(w.journal.Generation))) //nolint:gosec // a replay must repeat them
	}
	return w.random
}

// SetStatus sets the text that callers see in [Status], of up to 2 KiB.
func (w *Run) SetStatus(text string) {
	if !w.stopped {
		w.status = shortened(text, maxErrorText)
	}
}

// Compensate adds a function that runs if the workflow's function returns an error, also after a
// cancellation. Compensations run after all open steps have ended, the last one first, and each after the
// steps of the one before. A failure of one is added to the run's error, and doesn't stop the others.
//
// An activity that is cancelled, and a step that times out, may still have had their effect. To undo that,
// too, add the compensation before the step. For other steps, use [Future.Compensate].
func (w *Run) Compensate(undo func()) {
	w.enter()
	w.compensations = append(w.compensations, undo)
}

// Patched reports whether the run is to take the new path of a change in the function. It is false for
// the runs that have passed this place before the change was deployed, and true for all others.
//
//	if w.Patched("notify") {
//		workflow.Do(w, notify, o)
//	}
func (w *Run) Patched(name string) bool {
	w.enter()
	if patched, asked := w.patches[name]; asked {
		return patched
	}
	marker, known := step{Sort: Patch, Name: shortened(name, maxName)}, w.journal.steps
	if len(w.taken) < len(known) {
		w.patches[name] = known[len(w.taken)] == marker
	} else { // the old code may have passed this place without taking a step
		w.patches[name] = w.consumed > w.journal.Consumed
	}
	if w.patches[name] {
		w.take(marker, nil, nil).resolve(nil, nil)
	}
	return w.patches[name]
}

const maxName = 256

// continuation is the error of Continue.
type continuation struct{ input []byte }

func (*continuation) Error() string { return "the function has not returned the error of Continue" }

// Continue returns an error for the function to return. The run then begins again, under the same id and
// with an empty journal, with the newest version of the function and this input. Signals that it has not
// read are kept, and callers go on waiting for its result. Compensations are dropped.
func Continue[In any](w *Run, input In) error {
	w.enter()
	encoded, err := plain.For[In]().Encode(&input)
	if err != nil || len(encoded) > maxValue {
		w.park("the input of Continue can't be stored, or has more than %d bytes: %v", maxValue, err)
	}
	return &continuation{encoded}
}

// leftOver returns the arrivals that a run takes along when it continues.
func (w *Run) leftOver() []arrival {
	left := slices.Concat(w.unread, w.journal.arrivals[w.consumed:])
	left = slices.DeleteFunc(left, func(a arrival) bool { return a.Sort == outcome || a.Sort == retried })
	if w.interrupted {
		left = append(left, arrival{Sort: cancelled})
	}
	return left
}
