package rewind

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/journal"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/stored"
)

// Request is what an operator has asked for.
type Request struct {
	To        string
	Step      *int
	MayRepeat []string
	// At most one of these is set. They apply only to an activity that has succeeded.
	SameID, NewID bool
}

// Outcome says how a step has ended. workflow.ActivityOutcome has the same values.
type Outcome string

// The outcomes.
const (
	Succeeded Outcome = "succeeded"
	Refused   Outcome = "refused"
	Unknown   Outcome = "unknown"
)

// Cut is the place to which a run goes back.
type Cut struct {
	run     *journal.History
	request Request

	// Target is the number of the activity's step, and Arrival the number of its outcome.
	Target, Arrival int
	// Kept is the number of steps that stay. The later steps are shed.
	Kept    int
	Outcome Outcome
}

// Find returns the cut before the last outcome of the requested activity.
func Find(run *journal.History, r Request) (*Cut, *Obstacle) {
	if !slices.Contains([]stored.Phase{stored.Running, stored.Parked, stored.Completed, stored.Failed, stored.Cancelled}, run.Phase) {
		return nil, Because("the run is %s", run.Phase)
	}
	for i, a := range slices.Backward(run.AllArrivals) {
		if a.Sort != stored.OutcomeArrival || r.Step != nil && *r.Step != a.Step {
			continue
		}
		if s := run.AllSteps[a.Step]; s.Sort != stored.Activity || !isNameOf(s.Name, r.To) || i < s.Since {
			continue
		}
		c := &Cut{run: run, request: r, Target: a.Step, Arrival: i, Kept: a.Steps, Outcome: Unknown}
		if !stored.IsFailure(a.Error) {
			c.Outcome = Succeeded
		} else if run.WasRefused(a.Step) {
			c.Outcome = Refused
		}
		return c, nil
	}
	if r.Step != nil {
		return nil, Because("step %d is no activity %.100q with an outcome", *r.Step, r.To)
	}
	return nil, Because("no activity %.100q has had an outcome since the run's start or its last Continue", r.To)
}

// isNameOf accepts the name of a step as it is stored, and as the app has declared it.
func isNameOf(step, name string) bool { return step == name || step == "go."+name }

// KeepsID reports whether the activity runs again under its old id.
func (c *Cut) KeepsID() bool {
	return c.Outcome == Unknown || c.Outcome == Succeeded && !c.request.NewID
}

// Signals counts the signals after the cut.
func (c *Cut) Signals() (count int) {
	for _, a := range c.run.AllArrivals[c.Arrival:] {
		if a.Sort == stored.SignalArrival {
			count++
		}
	}
	return count
}

// Group counts shed steps that are alike.
type Group struct {
	Sort    stored.StepSort
	Name    string
	Count   int
	KeepsID bool
}

// Shed describes the steps after the cut, in the order in which each group first occurs.
func (c *Cut) Shed() (groups []Group) {
	places := map[Group]int{}
	for number := c.Kept; number < len(c.run.AllSteps); number++ {
		g := groupOf(c.run.AllSteps[number])
		g.KeepsID = c.passesIDOn(number)
		if _, isKnown := places[g]; !isKnown {
			places[g], groups = len(groups), append(groups, g)
		}
		groups[places[g]].Count++
	}
	return groups
}

func groupOf(s stored.Step) Group {
	sort, name := s.Described()
	if sort == stored.Cancellation || sort == stored.Wait || sort == stored.Confirmation { // their names are numbers of steps
		name = ""
	}
	return Group{Sort: sort, Name: name}
}

func (g Group) String() string { return strings.TrimSpace(fmt.Sprint(g.Sort, " ", g.Name)) }

// Summary says which effects may repeat, in words that are the same for similar runs.
func (c *Cut) Summary() string {
	id := "a new id"
	if c.KeepsID() {
		id = "the same id"
	}
	var repeated []string
	for _, g := range c.Shed() {
		switch {
		case g.KeepsID:
			repeated = append(repeated, fmt.Sprintf("; the %s may come again, as a second effect if its input differs", g))
		case g.Sort == stored.Activity || g.Sort == stored.Called || g.Sort == stored.Signalled:
			repeated = append(repeated, fmt.Sprintf("; the %s may come again, as a second effect", g))
		}
	}
	slices.Sort(repeated)
	return fmt.Sprintf("%s (%s) runs again with %s%s", c.run.AllSteps[c.Target], c.Outcome, id, strings.Join(repeated, ""))
}

// Record returns what the run remembers of the rewind, without the caller and the time.
func (c *Cut) Record() stored.RewindRecord {
	a := c.run.AllArrivals[c.Arrival]
	was := "returned " + stored.Shortened(string(a.Value), stored.ShownBytes)
	if a.Error != nil {
		was = "failed: " + stored.Shortened(a.Error.Text, stored.ShownBytes)
	}
	if f := c.run.Failure; f != nil && (a.Error == nil || f.Text != a.Error.Text) {
		was += "; the run had failed: " + stored.Shortened(f.Text, stored.MaxNoteBytes)
	}
	var shed []string
	for _, g := range c.Shed() {
		shed = append(shed, fmt.Sprintf("%s (%d)", g, g.Count))
	}
	return stored.RewindRecord{Step: c.Target, Name: c.run.AllSteps[c.Target].Name, Was: was, Shed: stored.Shortened(strings.Join(shed, ", "), stored.MaxErrorText)}
}
