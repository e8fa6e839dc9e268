package workflow

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/plain"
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
// inputs which have changed places among the steps. Nothing is executed, so it belongs into a test.
func (w *Workflow[In, Out]) Replay(export io.Reader) error {
	var faults []error
	var j *journal
	check := func() {
		if j != nil && j.Phase.isOpen() {
			if problem := j.objection(); problem != "" {
				faults = append(faults, fmt.Errorf("run %q: %s", j.id, problem))
			}
		}
	}
	for lines := json.NewDecoder(export); lines.More(); {
		var line exportLine
		err := lines.Decode(&line)
		if err == nil && (!line.Continues || j == nil) {
			if want := string(plain.Name(w.Name, "State")); line.State.Type != want {
				return fmt.Errorf("the export has a state of the type %.100q, want %s", line.State.Type, want)
			}
			check()
			run := &line.State.Value
			j = &journal{d: w.definition, isUpgraded: true, id: line.Key, state: run, steps: run.FirstSteps, arrivals: run.FirstArrivals}
		}
		if err == nil {
			err = j.read(line)
		}
		if err != nil {
			return fmt.Errorf("the export can't be read: %w", err)
		}
	}
	if j == nil {
		return errors.New("the export has no runs")
	}
	check()
	return errors.Join(faults...)
}

func (j *journal) objection() string {
	w := j.d.replayPastLimits(j)
	if moved := w.movedInputs(w.changedInputs()); w.problem == "" && len(moved) > 0 {
		return movedText(j.steps[moved[0]])
	}
	return w.problem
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
