package workflow

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/transactions"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/turn"
)

// These are the turns of a run's key. Each adds what has arrived to the journal, and advances the run.

func (d *definition) notFound(t *ringactor.Turn) error {
	return &ringactor.Error{Code: partition.CodeNotFound, Message: fmt.Sprintf("workflow %q has no run %.100q", d.kind.Name, t.Key())}
}

// begin starts the run, unless it exists with the same input.
func (d *definition) begin(t *ringactor.Turn, run *state) error {
	input := turn.EncodedMessageOf(t) // a newer program may have sent fields that a later leader will need
	switch hash := xxhash.Sum64(input); {
	case run.Cron != "" || run.Phase != "" && run.First != hash:
		return ErrConflict
	case run.Phase != "":
		return nil
	case len(input) > maxValue:
		return newError("too_large", fmt.Sprintf("the input has %d bytes, allowed are %d", len(input), maxValue))
	default:
		run.First, run.Started, run.Lifetime = hash, t.Time().UTC(), t.Time().UnixMilli()
	}
	d.restart(t, run, input, nil)
	d.advance(t, run)
	return nil
}

// restart gives a run an empty journal, for the newest version of the function.
func (d *definition) restart(t *ringactor.Turn, run *state, input []byte, leftOver []arrival) {
	*run = state{
		Phase: Running, Version: d.version, Rules: rules, First: run.First, Started: run.Started, Status: run.Status, Attributes: run.Attributes,
		Generation: max(t.Time().UnixMilli(), run.Generation+1), Lifetime: run.Lifetime, Waiters: run.Waiters,
	}
	d.add(t, run, arrival{Sort: started, Value: input})
	for _, a := range leftOver {
		d.add(t, run, a)
	}
}

func (d *definition) add(t *ringactor.Turn, run *state, a arrival) {
	a.AtMs, a.Steps = t.Time().UnixMilli(), run.Steps
	d.putArrival(t, run, run.Arrivals, a)
	run.Arrivals, run.Bytes, run.Cancelled = run.Arrivals+1, run.Bytes+a.size(), run.Cancelled || a.Sort == cancelled
	if a.Sort == signalled {
		run.Signals, run.Unread = run.Signals+1, run.Unread+a.size()
	}
}

func (d *definition) journalOf(t *ringactor.Turn, run *state) *journal {
	return &journal{id: t.Key(), state: run, steps: entries(t, run.FirstSteps, d.steps, run.Steps), arrivals: entries(t, run.FirstArrivals, d.arrivals, run.Arrivals)}
}

func (d *definition) replay(j *journal) *Run {
	f := d.functions[j.Version]
	if f == nil || j.Rules > rules {
		return &Run{verdict: verdict{problem: fmt.Sprintf("the run has version %d, which this program doesn't have: deploy it, or keep it with Earlier", j.Version)}}
	}
	return replay(f, j)
}

// advance replays the function, and does what it asks for now.
func (d *definition) advance(t *ringactor.Turn, run *state) {
	j := d.journalOf(t, run)
	w := d.replay(j)
	if turn.IsLocal(t) && w.problem == "" && !w.equals(&d.replay(j).verdict) {
		w.problem = "the function is not deterministic: two replays of the same journal differ"
	}
	attributes := w.attributesAfter(run.Attributes)
	if w.problem != "" {
		if run.Phase != Parked {
			d.resume.Send(t, t.Key(), nothing{})
		}
		run.Phase, run.Problem = Parked, shortened(w.problem, maxErrorText)
		return
	}
	for _, s := range w.fresh {
		d.putStep(t, run, s.number, s.step)
		run.Bytes += len(s.Key)
		if s.issue != nil {
			s.issue(t, run.workName(s.number), s.input)
		}
	}
	run.Phase, run.Problem, run.Status, run.Attributes = Running, "", cmp.Or(w.status, run.Status), attributes
	run.Steps, run.Consumed, run.Unread = len(w.taken), w.consumed, 0
	for _, a := range w.leftOver() {
		run.Unread += a.size()
	}
	switch {
	case w.next != nil:
		t.CancelReminders()
		d.steps.Clear(t)
		d.arrivals.Clear(t)
		d.restart(t, run, w.next.input, w.leftOver())
		d.resume.Send(t, t.Key(), nothing{}) // a function that never waits must not keep the partition
	case w.ended:
		d.end(t, run, w.result, w.failure)
	}
}

func (v *verdict) equals(o *verdict) bool {
	return v.ended == o.ended && v.status == o.status && bytes.Equal(v.result, o.result) && reflect.DeepEqual(v.failure, o.failure) && reflect.DeepEqual(v.next, o.next) &&
		maps.Equal(v.attributes, o.attributes) && slices.EqualFunc(v.fresh, o.fresh, func(a, b freshStep) bool { return a.step == b.step && proto.Equal(a.input, b.input) })
}

func (d *definition) end(t *ringactor.Turn, run *state, result []byte, failure *Error) {
	run.Result, run.Failure, run.Ended, run.Problem = result, failure, t.Time().UTC(), ""
	switch {
	case failure == nil:
		run.Phase = Completed
	case failure == ErrKilled:
		run.Phase = Killed
	case run.Cancelled && failure.Is(ErrCancelled):
		run.Phase = Cancelled
	default:
		run.Phase = Failed
	}
	d.answerWaiters(t, run)
	t.CancelReminders()
	t.After(d.retention, d.expire.Message(nothing{}))
}

// answerWaiters answers as many as fit into a turn, and leaves the others to the next one.
func (d *definition) answerWaiters(t *ringactor.Turn, run *state) {
	count := min(len(run.Waiters), maxAnswerBytes/(len(run.Result)+maxErrorText))
	for _, to := range run.Waiters[:count] {
		d.answer(t, run, to)
	}
	if run.Waiters = run.Waiters[count:]; len(run.Waiters) > 0 {
		d.resume.Send(t, t.Key(), nothing{})
	}
}

func (d *definition) answer(t *ringactor.Turn, run *state, to waiter) {
	if run.Failure != nil {
		t.Reject(to.Token, run.Failure)
		return
	}
	d.reply(t, to, run.Result)
}

// await returns the result of a run that has one, and otherwise defers the answer.
func (d *definition) await(t *ringactor.Turn, run *state, method string) ([]byte, error) {
	switch {
	case run.Phase == "":
		return nil, d.notFound(t)
	case run.Phase == Completed:
		return run.Result, nil
	case run.Phase.hasEnded(): // an error would undo the turn, which may have started the run
		d.answer(t, run, waiter{Token: t.Defer()})
	default:
		if oldest := slices.IndexFunc(run.Waiters, waiter.isReplaceable); oldest >= 0 && len(run.Waiters) >= maxCallers {
			t.Reject(run.Waiters[oldest].Token, ringactor.Refuse(askAgain, "the run goes on, but %d later requests wait for its result", maxCallers))
			run.Waiters = slices.Delete(run.Waiters, oldest, oldest+1)
		}
		run.Waiters = append(run.Waiters, waiter{t.Defer(), method, senderOf(t)})
	}
	return nil, nil
}

// senderOf is empty unless a key has sent the turn's message.
func senderOf(t *ringactor.Turn) string {
	if kind, key := t.Sender(); kind != "" {
		return kind + "/" + key
	}
	return ""
}

// onOutcome gets the results and the failures of steps, and the timers.
func (d *definition) onOutcome(t *ringactor.Turn, run *state, message proto.Message) (proto.Message, error) {
	name, a := t.Cause(), arrival{Sort: outcome}
	if text, isTimer := timerType.TextOf(message); isTimer {
		name, _ = strconv.Unquote(string(text))
	} else if failure, ok := message.(*ringactor.Failure); ok {
		a.Error = newError(failure.Reason, failure.Text)
	} else if value, ok := message.(*plain.Value); ok {
		a.Value = value.JSON()
	} else if results, ok := message.(*transactions.Results); ok {
		a.Value = keepResults(results)
	}
	if name == "" {
		return nil, ringactor.Unhandled(message)
	}
	var current bool
	if a.Step, current = run.stepOf(name); !current || !run.Phase.isOpen() {
		return nil, nil
	}
	if len(a.Value) > maxValue || run.Bytes+a.size() > maxKeptBytes {
		a.Value, a.Error = nil, newError(badResult, fmt.Sprintf("the step has a result of %d bytes, which doesn't fit into the journal: return less, or use Continue", len(a.Value)))
	}
	d.add(t, run, a)
	d.advance(t, run)
	return nil, nil
}

func (d *definition) signal(t *ringactor.Turn, run *state, name string) error {
	value := turn.EncodedMessageOf(t)
	switch {
	case run.Phase == "":
		return d.notFound(t)
	case run.Phase.hasEnded():
		return ringactor.Refuse("ended", "the run is %s, and takes no further signal", run.Phase)
	case len(value) > maxValue || run.Signals >= maxSignals || run.Bytes >= maxBytes:
		return ringactor.Refuse("too_large", "a signal has at most %d bytes, and a run at most %d of them and %d MiB of journal: a function that needs more must use Continue",
			maxValue, maxSignals, maxBytes>>20)
	case run.Unread+len(value) > maxUnreadBytes:
		return ringactor.Refuse("too_large", "the signals that the run hasn't read would have more than %d bytes: send this one later", maxUnreadBytes)
	}
	d.add(t, run, arrival{Sort: signalled, Signal: name, Value: value})
	d.advance(t, run)
	return nil
}

// onResume fails for as long as the run stays parked. So it is tried again, and operators see why.
func (d *definition) onResume(t *ringactor.Turn, run *state) error {
	if !run.Phase.isOpen() {
		d.answerWaiters(t, run)
		return nil
	}
	wasParked := run.Phase == Parked
	if d.advance(t, run); wasParked && run.Phase == Parked {
		return fmt.Errorf("the run is parked: %s", run.Problem)
	}
	return nil
}

func (d *definition) onExpire(t *ringactor.Turn, _ *state) error {
	t.Delete()
	return nil
}
