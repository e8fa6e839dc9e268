package workflow

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
)

// exportLine is what Replay needs of a line of "kinds export".
type exportLine struct {
	Key       string
	Continues bool
	State     struct {
		Type  string
		Value state
	}
	Collections []struct {
		Name  string
		Items []struct{ Value json.RawMessage }
	}
}

// Replay checks that a deployment would park no run. It reads the output of "kinds export" for the
// workflow, replays each open run with this program's function, and returns what doesn't match. That includes
// inputs which have changed places among the steps, and stored fields that seem to be renamed, also in the input
// of a schedule. Nothing is executed, so it belongs into a test. The command "deploy check" needs no export.
func (w *Workflow[In, Out]) Replay(export io.Reader) error {
	var faults []error
	lines := json.NewDecoder(export)
	isEmpty := !lines.More()
	err := w.replayLines(lines, func(r schema.Replayed) {
		if r.Problem != "" {
			faults = append(faults, fmt.Errorf("run %q: %s", r.ID, r.Problem))
		}
	})
	if err == nil && isEmpty {
		return errors.New("the export has no runs")
	}
	return errors.Join(append(faults, err)...)
}

func (d *definition) replayExport(export io.Reader, report func(schema.Replayed)) error {
	return d.replayLines(json.NewDecoder(export), report)
}

// replayLines keeps one run in memory at a time.
func (d *definition) replayLines(lines *json.Decoder, report func(schema.Replayed)) error {
	var j *journal
	for {
		var line exportLine
		err := lines.Decode(&line)
		if errors.Is(err, io.EOF) {
			j.rehearse(report)
			return nil
		}
		if err == nil && (!line.Continues || j == nil) {
			if want := string(plain.Name(d.kind.Name, "State")); line.State.Type != want {
				return fmt.Errorf("the export has a state of the type %.100q, want %s", line.State.Type, want)
			}
			j.rehearse(report)
			run := &line.State.Value
			j = &journal{d: d, isUpgraded: true, id: line.Key, state: run, steps: run.FirstSteps, arrivals: run.FirstArrivals}
		}
		if err == nil {
			err = j.read(line)
		}
		if err != nil {
			return fmt.Errorf("the export can't be read: %w", err)
		}
	}
}

// rehearse reports what would become of an open run or a schedule. j may be nil.
func (j *journal) rehearse(report func(schema.Replayed)) {
	switch {
	case j == nil:
	case j.Cron != "":
		report(j.rehearseSchedule())
	case j.Phase.isOpen():
		report(j.rehearseRun())
	}
}

func (j *journal) rehearseSchedule() schema.Replayed {
	r := schema.Replayed{ID: j.id, IsSchedule: true}
	if _, err := j.d.input.Complete(j.Input); err != nil {
		r.Problem = fmt.Sprintf("the input can't be read as %v: %v", j.d.input.GoType(), err)
	} else if m := plain.Misread(j.d.input, j.Input, j.Layouts[inputSource]...); m != nil {
		r.Problem = fmt.Sprint("the input ", m)
	}
	return r
}

func (j *journal) rehearseRun() schema.Replayed {
	// The lines of a large run are read at different moments.
	if uint(len(j.steps)) < uint(j.Steps) || uint(len(j.arrivals)) < uint(j.Arrivals) { //nolint:gosec // so a negative count is too large
		return schema.Replayed{ID: j.id, Fate: schema.Incomplete, Problem: "the export lacks a part of its journal"}
	}
	j.steps, j.arrivals = j.steps[:j.Steps], j.arrivals[:j.Arrivals]
	w := j.d.replayPastLimits(j)
	if w.problem == "" {
		w.guard(w.checkUnread)
	}
	r := schema.Replayed{ID: j.id, Problem: w.problem, Step: len(w.taken)}
	switch moved := w.movedInputs(w.changedInputs()); {
	case w.problem != "" && j.Phase == Parked:
		r.Fate = schema.StaysParked
	case w.problem != "":
	case len(moved) > 0:
		r.Fate, r.Problem = schema.GoesWrong, movedText(j.steps[moved[0]])
	default:
		r.Fate, r.Problem = schema.GoesWrong, w.doubt
	}
	return r
}

// checkUnread checks the results and the signals that the function has yet to ask for.
func (w *Run) checkUnread() {
	for _, f := range w.taken {
		for _, s := range w.sources {
			if !f.seen && f.value != nil && f.distribute == nil && s.name == f.asked.Name && s.form != nil {
				w.checkAnswer(s.name, s.form, f.value)
			}
		}
	}
	for _, a := range w.leftOver() {
		for _, s := range w.journal.d.types {
			if s.name == a.Signal {
				w.checkAnswer(signalSource+s.name, s.form, a.Value)
			}
		}
	}
}

func (j *journal) read(line exportLine) (err error) {
	for _, c := range line.Collections {
		for _, item := range c.Items {
			if c.Name == stepsName {
				j.steps = append(j.steps, step{})
				err = errors.Join(err, json.Unmarshal(item.Value, &j.steps[len(j.steps)-1]))
			} else {
				j.arrivals = append(j.arrivals, arrival{})
				err = errors.Join(err, json.Unmarshal(item.Value, &j.arrivals[len(j.arrivals)-1]))
			}
		}
	}
	return err
}
