package workflow

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/plain"
)

// These are the turns for the commands and the questions of callers and operators.

// obeys reports whether a run is open to a command. A workflow can command only a run that it waits for,
// because the id of its child may have expired, or belong to a run with another input.
func (d *definition) obeys(t *ringactor.Turn, run *state) (bool, error) {
	if sender := senderOf(t); sender != "" {
		return run.Phase.isOpen() && slices.ContainsFunc(run.Waiters, func(w waiter) bool { return w.Parent == sender }), nil
	}
	if run.Phase == "" {
		return false, d.notFound(t)
	}
	return run.Phase.isOpen(), nil
}

func (d *definition) onCancel(t *ringactor.Turn, run *state) error {
	if obeys, err := d.obeys(t, run); !obeys || run.Cancelled {
		return err
	}
	d.add(t, run, arrival{Sort: cancelled})
	d.advance(t, run)
	return nil
}

func (d *definition) onKill(t *ringactor.Turn, run *state) error {
	if obeys, err := d.obeys(t, run); !obeys {
		return err
	}
	j := d.journalOf(t, run)
	for number, a := range j.outcomes() {
		switch s := j.steps[number]; {
		case a != nil:
		case s.Sort == Activity:
			t.CancelRun(run.workName(number))
		case s.Sort == Child:
			t.Send(s.Name, s.Key, plain.NewType(plain.Name(s.Name, killName), nil).Of([]byte("{}"), nil))
		}
	}
	d.end(t, run, nil, ErrKilled)
	return nil
}

// beginAgain is begin for a parent that takes its step again. It retries a run that has failed.
func (d *definition) beginAgain(t *ringactor.Turn, run *state) error {
	hasEnded := run.Phase.hasEnded()
	if err := d.begin(t, run); err != nil || !hasEnded || run.Failure == nil {
		return err
	}
	if err := d.onRetry(t, run); err != nil { // the parent's function gets the same reason as before
		return newError(run.Failure.Reason, fmt.Sprintf("the child %.100q can't be retried, because %v; its error was: %s", t.Key(), err, run.Failure.Text))
	}
	return nil
}

// onRetry voids the failures that have arrived since a failed run took its last step. No step depends on
// those, so none is forgotten.
func (d *definition) onRetry(t *ringactor.Turn, run *state) error {
	switch run.Phase {
	case "":
		return d.notFound(t)
	case Parked:
		d.advance(t, run)
		return nil
	}
	j, again := d.journalOf(t, run), map[int]bool{}
	for i, a := range j.arrivals {
		if run.Phase == Failed && a.Sort == outcome && a.Error != nil && !a.Error.Is(ErrCancelled) && a.Steps == run.Steps {
			a.Sort, again[a.Step], run.Consumed = retried, true, min(run.Consumed, i)
			d.putArrival(t, run, i, a)
		}
	}
	if len(again) == 0 {
		return ringactor.Refuse("not_retryable", "the run is %s: only one that has failed, and has taken no step after a failed one, can be retried", run.Phase)
	}
	for number, a := range j.outcomes() {
		if s := j.steps[number]; again[number] || a == nil && s.Sort == Timer && !j.hasCancelled(number) {
			s.Again = true
			d.putStep(t, run, number, s)
		}
	}
	t.CancelReminders()
	run.Phase, run.Failure, run.Ended, run.Lifetime = Running, nil, time.Time{}, max(t.Time().UnixMilli(), run.Lifetime+1)
	d.advance(t, run)
	return nil
}

func (j *journal) hasCancelled(number int) bool {
	return slices.Contains(j.steps[number:], step{Sort: Cancellation, Name: strconv.Itoa(number)})
}

func (d *definition) onStatus(t *ringactor.Turn, run *state, _ nothing) (Status, error) {
	if run.Phase == "" {
		return Status{}, d.notFound(t)
	}
	if run.Phase == Running && d.replay(d.journalOf(t, run)).problem != "" { // nothing has arrived since the deployment
		d.advance(t, run)
	}
	return run.status(t.Key()), nil
}

func (s *state) status(id string) Status {
	return Status{
		ID: id, Phase: s.Phase, Text: s.Status, Problem: s.Problem, Error: s.Failure,
		Version: s.Version, Steps: s.Steps, Started: s.Started, Ended: s.Ended, Lifetime: s.Lifetime, Attributes: s.Attributes,
	}
}

// shownBytes bounds each text in a Step, so that all steps of a run fit into one answer.
const shownBytes = 120

func (d *definition) onSteps(t *ringactor.Turn, run *state, _ nothing) (all []Step, _ error) {
	if run.Phase == "" {
		return nil, d.notFound(t)
	}
	j := d.journalOf(t, run)
	for number, a := range j.outcomes() {
		s := j.steps[number]
		shown := Step{Sort: s.Sort, Name: s.Name, Key: shortened(s.Key, shownBytes)}
		if a != nil {
			shown.Ended, shown.Result = time.UnixMilli(a.AtMs).UTC(), shortened(string(a.Value), shownBytes)
		}
		if a == nil && s.Sort == Timer && j.hasCancelled(number) {
			shown.Error = ErrCancelled
		}
		if a != nil && a.Error != nil {
			shown.Error = &Error{Reason: shortened(a.Error.Reason, shownBytes), Text: shortened(a.Error.Text, shownBytes)}
		}
		all = append(all, shown)
	}
	return all, nil
}
