package replay

import (
	"bytes"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/effects"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/journal"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// A replay that asks for another step is parked at once. A replay that only gives a step another input may be right,
// because a deployment can add a field. It is wrong if the inputs have changed places, as when the function ranges over
// a map: the function then takes the result of one step for the result of another step, and repeats the first step.

// NotDeterministic is the problem of a run that has failed its test.
const NotDeterministic = "the function is not deterministic: two replays of the same journal differ"

const (
	// comparedBytes is about how many bytes of old inputs a replay encodes again. It takes the latest.
	comparedBytes = 1 << 20
	// Two keys of a map keep their order in 7 of 8 loops, so it takes many replays to see them change places.
	// Together they have about probeSteps steps and probeBytes bytes at most.
	maxProbes  = 64
	probeSteps = 4096
	probeBytes = 4 << 20
)

// probe reports whether one of several further replays meets a condition.
func (p Replayer) probe(w *Run, found func(other *Run) bool) bool {
	size := p.run.Bytes + p.run.InputBytes + w.freshBytes + len(w.result)
	for range min(maxProbes, 1+probeSteps/(len(w.taken)+1), 1+probeBytes/(size+1)) {
		if found(p.replay()) {
			return true
		}
	}
	return false
}

// checkInTest fails a test whose function is not deterministic. It looks closely at the end of a journal,
// where a replay has all its steps.
func (p Replayer) checkInTest(w *Run) {
	test := turn.TestOf(inner(p.run.Turn))
	if test == nil || w.foreignWaits.Load() > 0 || w.needsCut {
		return
	}
	differs := func(other *Run) bool { return !w.equals(&other.findings) }
	isSuspect := w.ended || p.run.Phase != stored.Parked && (w.problem != "" || len(w.changedInputs()) > 0)
	if differs(p.replay()) || isSuspect && p.probe(w, differs) {
		w.problem = NotDeterministic
		test.Fail(p.run.About(NotDeterministic + ": look for a range over a map, time.Now, random numbers and variables outside of the function"))
	}
}

func (v *findings) equals(o *findings) bool {
	if v.problem != "" || o.problem != "" {
		return v.problem != "" && o.problem != "" // the text of a panic may have an address
	}
	return v.ended == o.ended && v.status == o.status && bytes.Equal(v.result, o.result) && reflect.DeepEqual(v.failure, o.failure) && reflect.DeepEqual(v.next, o.next) &&
		maps.Equal(v.attributes, o.attributes) && slices.Equal(v.inputs, o.inputs) && slices.EqualFunc(v.fresh, o.fresh, effects.Order.Equals)
}

// changedInputs returns the steps to which a replay gives another input than they were started with.
func (w *Run) changedInputs() (changed []int) {
	for number, hash := range w.inputs[:min(len(w.inputs), len(w.history.AllSteps))] {
		if recorded := w.history.AllSteps[number].Input; hash != 0 && recorded != 0 && hash != recorded {
			changed = append(changed, number)
		}
	}
	return changed
}

// movedInputs returns the changed steps whose input a replay gives to another step instead.
func (w *Run) movedInputs(changed []int) []int {
	given := map[stored.Step]bool{}
	for number, hash := range w.inputs {
		if _, isChanged := slices.BinarySearch(changed, number); isChanged || number >= len(w.history.AllSteps) {
			given[stored.Step{Name: w.taken[number].asked.Name, Input: hash}] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(changed), func(number int) bool {
		return !given[stored.Step{Name: w.history.AllSteps[number].Name, Input: w.history.AllSteps[number].Input}]
	})
}

// checkInputs parks a run whose inputs change places within one program, and notes what only looks suspicious.
// From then on a replay must give steps of that name their recorded inputs, also after a deployment.
func (p Replayer) checkInputs(w *Run) {
	changed := w.changedInputs()
	if len(changed) == 0 || w.problem != "" {
		return
	}
	moved := w.movedInputs(changed)
	for _, number := range changed {
		s := p.run.AllSteps[number]
		_, hasMoved := slices.BinarySearch(moved, number)
		isSameBuild := w.wasTakenByThisBuild(number)
		isNewChange := !slices.Contains(p.run.Changed, s.Name)
		comesBack := func(other *Run) bool { return number < len(other.inputs) && other.inputs[number] == s.Input }
		switch {
		case s.Name == p.run.Unordered || hasMoved && isSameBuild || isNewChange && p.probe(w, comesBack):
			p.run.Unordered = s.Name
			w.problem = fmt.Sprintf("the function is not deterministic: its steps of %s change their order, as in a range over a map; "+
				"the run goes on only with a replay that has the order of its journal", s.Name)
			p.run.NoteMistake(w.problem)
			return
		case hasMoved:
			p.run.Note(movedText(s))
		case isSameBuild:
			p.run.Note(fmt.Sprintf("the same program gave a step of %s another input in a replay: make sure that the function is deterministic", s.Name))
		}
		if isNewChange {
			p.run.Changed = append(p.run.Changed, s.Name)
		}
	}
}

func (w *Run) wasTakenByThisBuild(step int) bool {
	return w.history.Build != 0 && w.history.Build == w.outside.Build() && step >= w.history.BuildSince
}

func movedText(s stored.Step) string {
	return fmt.Sprintf("the new function gives the input of a step of %s to another step, so the run may repeat or skip work: use Patched or Earlier to change the order", s.Name)
}

func comparesInput(h *journal.History, number int) bool {
	return h.AllSteps[number].Input != 0 && (len(h.AllSteps)-1-number)*(h.InputBytes/len(h.AllSteps)) <= comparedBytes
}
