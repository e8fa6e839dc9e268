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
	// At most one of these is set. They matter only if the activity has succeeded, or a step was compensated.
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
	pairs   *pairs

	// Target is the number of the activity's step, and Arrival the number of its outcome.
	Target, Arrival int
	// Kept is the number of steps that stay. The later steps are shed.
	Kept    int
	Outcome Outcome
}

// Find returns the cut before the last outcome of the requested activity. It calls replay only if there is one.
func Find(run *journal.History, r Request, replay func() journal.Compensations) (*Cut, *Obstacle) {
	if !slices.Contains([]stored.Phase{stored.Running, stored.Parked, stored.Completed, stored.Failed, stored.Cancelled}, run.Phase) {
		return nil, Because("the run is %s", run.Phase)
	}
	for i, a := range slices.Backward(run.AllArrivals) {
		if isOutcomeOfActivity(run, i) && (r.Step == nil || *r.Step == a.Step) && isNameOf(run.AllSteps[a.Step].Name, r.To) {
			return cutAt(run, r, pairsOf(run, replay()), i), nil
		}
	}
	if r.Step != nil {
		return nil, Because("step %d is no activity %.100q with an outcome", *r.Step, r.To)
	}
	return nil, Because("no activity %.100q has had an outcome since the run's start or its last Continue", r.To)
}

// isOutcomeOfActivity reports whether an arrival is the outcome that an activity has now.
func isOutcomeOfActivity(run *journal.History, arrival int) bool {
	a := run.AllArrivals[arrival]
	return a.Sort == stored.OutcomeArrival && run.AllSteps[a.Step].Sort == stored.Activity && arrival >= run.AllSteps[a.Step].Since
}

func cutAt(run *journal.History, r Request, p *pairs, arrival int) *Cut {
	a := run.AllArrivals[arrival]
	c := &Cut{run: run, request: r, pairs: p, Target: a.Step, Arrival: arrival, Kept: a.Steps, Outcome: Unknown}
	if !stored.IsFailure(a.Error) {
		c.Outcome = Succeeded
	} else if run.WasRefused(a.Step) {
		c.Outcome = Refused
	}
	return c
}

// isNameOf accepts the name of a step as it is stored, and as the app has declared it.
func isNameOf(step, name string) bool { return step == name || step == "go."+name }

// KeepsID reports whether the activity runs again under its old id.
func (c *Cut) KeepsID() bool {
	return !c.isUndone(c.Target) && (c.Outcome == Unknown || c.Outcome == Succeeded && !c.request.NewID)
}

// Signals counts the signals after the cut, and returns their names in alphabetical order.
func (c *Cut) Signals() (count int, names []string) {
	for _, a := range c.run.AllArrivals[c.Arrival:] {
		if a.Sort == stored.SignalArrival {
			names = append(names, a.Signal)
		}
	}
	slices.Sort(names)
	return len(names), slices.Compact(names)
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

// Summary says which effects may repeat or stay, and which signals come again, in words that are the same for similar runs.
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
	_, signals := c.Signals()
	for _, name := range signals {
		repeated = append(repeated, fmt.Sprintf("; the run gets the signal %s again, which was sent after the old outcome", name))
	}
	return fmt.Sprintf("%s (%s) runs again with %s%s%s", c.run.AllSteps[c.Target], c.Outcome, id, strings.Join(repeated, ""), c.summarizeDebts())
}

func (c *Cut) summarizeDebts() string {
	var all []string
	for number, s := range c.run.AllSteps {
		switch {
		case !c.owes(number):
		case c.comesBack(number):
			all = append(all, fmt.Sprintf("; the run is reported unless the %s comes again and succeeds under its id", groupOf(s)))
		default:
			all = append(all, fmt.Sprintf("; the run is reported, because nothing undoes the first effect of the %s", groupOf(s)))
		}
	}
	slices.Sort(all)
	return strings.Join(slices.Compact(all), "")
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
