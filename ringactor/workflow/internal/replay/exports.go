package replay

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/hupe1980/rivven-cluster/internal/status/schema"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/journal"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// exportLine is what Rehearse needs of a line of "kinds export".
type exportLine struct {
	Key       string
	Continues bool
	State     struct {
		Type  string
		Value stored.State
	}
	Collections []struct {
		Name  string
		Items []struct{ Value json.RawMessage }
	}
}

// Rehearse reports what this code would make of the runs and schedules in an export. It keeps one run in memory at a time.
func (c *Code) Rehearse(lines *json.Decoder, report func(schema.Replayed)) error {
	var h *journal.History
	for {
		var line exportLine
		err := lines.Decode(&line)
		if errors.Is(err, io.EOF) {
			c.rehearse(h, report)
			return nil
		}
		if err == nil && (!line.Continues || h == nil) {
			if want := string(plain.Name(c.Name, "State")); line.State.Type != want {
				return fmt.Errorf("the export has a state of the type %.100q, want %s", line.State.Type, want)
			}
			c.rehearse(h, report)
			run := &line.State.Value
			h = &journal.History{Workflow: c.Name, ID: line.Key, State: run, AllSteps: run.FirstSteps, AllArrivals: run.FirstArrivals}
		}
		if err == nil {
			err = line.addTo(h)
		}
		if err != nil {
			return fmt.Errorf("the export can't be read: %w", err)
		}
	}
}

// checkUnread checks the results and the signals that the function has yet to ask for.
func (w *Run) checkUnread() {
	for _, f := range w.taken {
		for _, s := range w.sources {
			if !f.seen && f.value != nil && f.distribute == nil && s.Name == f.asked.Name && s.Form != nil {
				w.checkAnswer(s.Name, s.Form, f.value)
			}
		}
	}
	for _, a := range w.leftOver() {
		for _, s := range w.code.Types {
			if s.Name == a.Signal {
				w.checkAnswer(stored.SignalSource+s.Name, s.Form, a.Value)
			}
		}
	}
}

// rehearse reports what would become of a run or a schedule. h may be nil.
func (c *Code) rehearse(h *journal.History, report func(schema.Replayed)) {
	switch {
	case h == nil:
	case h.Cron != "":
		report(c.rehearseSchedule(h))
	case h.Phase.IsOpen():
		report(c.rehearseRun(h))
	case h.HasConcluded() && c.HasQueries && isWhole(h): // a run is often killed because it no longer matches
		if problem := c.rehearseQuery(h); problem != "" {
			report(schema.Replayed{ID: h.ID, Fate: schema.RefusesQueries, Problem: problem})
		}
	}
}

// isWhole reports whether an export has all of a journal. The lines of a large run are read at different moments.
func isWhole(h *journal.History) bool {
	return uint(len(h.AllSteps)) >= uint(h.Steps) && uint(len(h.AllArrivals)) >= uint(h.Arrivals) //nolint:gosec // so a negative count is too large
}

// rehearseQuery returns why an ended run would refuse all queries, or "".
func (c *Code) rehearseQuery(h *journal.History) string {
	h.AllSteps, h.AllArrivals = h.AllSteps[:h.Steps], h.AllArrivals[:h.Arrivals]
	w := c.replay(h, journal.Surroundings{}, &reader{read: func(*Run) error { return nil }})
	return cmp.Or(w.problem, w.deviation())
}

func (c *Code) rehearseSchedule(h *journal.History) schema.Replayed {
	r := schema.Replayed{ID: h.ID, IsSchedule: true}
	if _, err := c.Input.Complete(h.Input); err != nil {
		r.Problem = fmt.Sprintf("the input can't be read as %v: %v", c.Input.GoType(), err)
	} else if m := plain.Misread(c.Input, h.Input, h.Layouts[stored.InputSource]...); m != nil {
		r.Problem = fmt.Sprint("the input ", m)
	}
	return r
}

func (c *Code) rehearseRun(h *journal.History) schema.Replayed {
	if !isWhole(h) {
		return schema.Replayed{ID: h.ID, Fate: schema.Incomplete, Problem: "the export lacks a part of its journal"}
	}
	h.AllSteps, h.AllArrivals = h.AllSteps[:h.Steps], h.AllArrivals[:h.Arrivals]
	w := c.replayPastLimits(h, journal.Surroundings{})
	if w.problem == "" {
		w.guard(w.checkUnread)
	}
	r := schema.Replayed{ID: h.ID, Problem: w.problem, Step: len(w.taken)}
	switch moved := w.movedInputs(w.changedInputs()); {
	case w.problem != "" && h.Phase == stored.Parked:
		r.Fate = schema.StaysParked
	case w.problem != "":
	case len(moved) > 0:
		r.Fate, r.Problem = schema.GoesWrong, movedText(h.AllSteps[moved[0]])
	default:
		r.Fate, r.Problem = schema.GoesWrong, w.doubt
	}
	return r
}

func (line exportLine) addTo(h *journal.History) (err error) {
	for _, c := range line.Collections {
		for _, item := range c.Items {
			if c.Name == stored.StepsName {
				h.AllSteps = append(h.AllSteps, stored.Step{})
				err = errors.Join(err, json.Unmarshal(item.Value, &h.AllSteps[len(h.AllSteps)-1]))
			} else {
				h.AllArrivals = append(h.AllArrivals, stored.Arrival{})
				err = errors.Join(err, json.Unmarshal(item.Value, &h.AllArrivals[len(h.AllArrivals)-1]))
			}
		}
	}
	return err
}
