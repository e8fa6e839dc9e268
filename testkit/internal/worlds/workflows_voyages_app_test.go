package worlds_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// This file is the app that the operators of TestWorkflows rewind, with the services that it acts on.

// voyage is the input of a run. The function takes all its legs, and then fails if a Locate was refused.
type voyage struct {
	ID    string
	Legs  []leg
	Stays bool    // it waits for the signal Close before it ends
	Child *voyage `json:",omitempty"` // it only starts this voyage, and returns its receipts
}

// leg is one step. An activity or a call has the name that an operator would give.
type leg string

const (
	legLocate  leg = "Locate"  // may be refused under its first id
	legProbe   leg = "Probe"   // takes effect, but its outcome is never known
	legReserve leg = "Reserve" // has the same input in all legs
	legPrice   leg = "Price"   // has the result of the last Locate in its input
	legShip    leg = "Ship"    // is held up at first, and awaited after the last leg
	legNote    leg = "logbook.Note"
	legAbort   leg = "logbook.Abort" // the last step of a run that fails

	legSleep   leg = "sleep"
	legPatch   leg = "patch"
	legHear    leg = "signal"
	legApprove leg = "update"
	legChild   leg = "child"
)

var (
	activityLegs = []leg{legLocate, legProbe, legReserve, legPrice, legShip}
	effectLegs   = append(slices.Clip(activityLegs), legNote, legAbort)

	voyageWord     = workflow.DefineSignal[int]("Word")
	voyageClose    = workflow.DefineSignal[int]("Close")
	voyageApproval = workflow.DefineUpdate[int, int]("Approve")
)

// voyageView is the status text of a run.
type voyageView struct {
	// Receipts has a number for each leg that the function has passed. For an activity, it stands for the id. For a
	// call, it counts the calls of that leg.
	Receipts []int
	Awaits   string // after the last leg: awaitsShips, awaitsClose, or empty
}

const (
	awaitsShips = "ships"
	awaitsClose = "close"
	noReceipt   = -1 // the step has failed
)

// booking is the input of an activity.
type booking struct {
	Run          string
	Leg          leg
	Index, Basis int
}

// bookingRecord is what a service remembers under an activity's id.
type bookingRecord struct {
	booking
	id           string
	receipt, era int
	refused      bool
}

type voyageApp struct {
	flow        *workflow.Workflow[voyage, []int]
	logbooks    *ringactor.Typed[[]int]
	note, abort *ringactor.Method[[]int, int, int]
	notes       *ringactor.Method[[]int, int, []int]
	activities  map[leg]*ringactor.TypedActivity[booking, int]

	clients *sideEra
	era     int
	records []*bookingRecord
	asked   map[booking]int // counts the attempts
	// These are by run. For a mismatched run, the function behaves as after a careless deployment.
	mayShip, mismatched map[string]bool
}

func newVoyageApp() *voyageApp {
	a := &voyageApp{
		logbooks: ringactor.Define[[]int]("logbook"), activities: map[leg]*ringactor.TypedActivity[booking, int]{},
		asked: map[booking]int{}, mayShip: map[string]bool{}, mismatched: map[string]bool{},
	}
	write := func(_ *ringactor.Turn, all *[]int, index int) (int, error) {
		*all = append(*all, index)
		return occurrences(*all, index), nil
	}
	a.note, a.abort = ringactor.Handle(a.logbooks, "Note", write), ringactor.Handle(a.logbooks, "Abort", write)
	a.notes = ringactor.Handle(a.logbooks, "Notes", func(_ *ringactor.Turn, all *[]int, _ int) ([]int, error) { return *all, nil })
	for _, l := range activityLegs {
		a.activities[l] = ringactor.DefineActivity[booking, int](string(l))
	}
	a.flow = a.define(false)
	return a
}

func (a *voyageApp) define(patchIsOn bool) *workflow.Workflow[voyage, []int] {
	return workflow.Define("voyage", func(w *workflow.Run, v voyage) ([]int, error) {
		if v.Child != nil {
			return workflow.Start(w, a.flow, v.Child.ID, *v.Child).Get()
		}
		return (&traveller{voyageApp: a, voyage: v, w: w, patchIsOn: patchIsOn}).run()
	}, workflow.Signals(voyageWord, voyageClose), workflow.Updates(voyageApproval))
}

// kinds returns releases that differ only in the switch of a patch, so no deployment may park a run.
func (a *voyageApp) kinds(patched bool, options ...ringactor.KindOption) []ringactor.Kind {
	flow := a.define(patched).With(options...)
	for _, l := range activityLegs {
		flow = flow.With(a.activities[l].Implement(a.serve, ringactor.AttemptTimeout(time.Second), ringactor.Backoff(200*time.Millisecond, time.Second)))
	}
	return []ringactor.Kind{a.logbooks.With(options...), flow}
}

func (a *voyageApp) recordsOf(b booking) []*bookingRecord {
	return slices.DeleteFunc(slices.Clone(a.records), func(r *bookingRecord) bool { return r.booking != b })
}

// serve gives the same answer for as long as it is asked under the same id.
func (a *voyageApp) serve(ctx context.Context, id string, b booking) (int, error) {
	e := a.clients
	i := slices.IndexFunc(a.records, func(r *bookingRecord) bool { return r.id == id })
	if i < 0 {
		i = len(a.records)
		refused := b.Leg == legLocate && len(a.recordsOf(b)) == 0 && e.rand.IntN(3) == 0
		a.records = append(a.records, &bookingRecord{b, id, i + 1, a.era, refused})
	}
	record := a.records[i]
	a.asked[b]++
	e.Require(flowsNewWork, record.booking == b, "%+v has the id of %+v", b, *record)
	switch err := testkit.Sleep(ctx, e.upTo(100*time.Millisecond)); {
	case err != nil:
		return 0, err
	case record.refused:
		return 0, ringactor.Refuse("unknown_place", "there is no such place")
	case b.Leg == legProbe, b.Leg == legShip && !a.mayShip[b.Run]:
		return 0, errGarbled
	}
	return record.receipt, nil
}

// bookingAt returns the input of a leg, given the receipts of the legs before it.
func (v voyage) bookingAt(index int, receipts []int) booking {
	b := booking{Run: v.ID, Leg: v.Legs[index], Index: index}
	if b.Leg == legReserve {
		b.Index = 0
	}
	for i, earlier := range v.Legs[:index] {
		if b.Leg == legPrice && earlier == legLocate {
			b.Basis = receipts[i]
		}
	}
	return b
}

// traveller is one replay of a voyage.
type traveller struct {
	*voyageApp
	voyage
	voyageView
	w         *workflow.Run
	patchIsOn bool
	approved  []int
	ships     []workflow.Future[int]
}

func (t *traveller) run() (_ []int, failure error) {
	w := t.w
	if t.mismatched[t.ID] {
		workflow.Call(w, t.notes, t.ID, 0)
	}
	voyageApproval.Handle(w, t.validate, func(_ *workflow.Run, index int) (int, error) {
		t.approved = append(t.approved, index)
		return 0, nil
	})
	for i, l := range t.Legs {
		t.publish("")
		receipt, err := t.take(i)
		if err != nil {
			receipt = noReceipt
		}
		if err != nil && l != legProbe {
			failure = err
		}
		t.Receipts = append(t.Receipts, receipt)
	}
	for i, l := range t.Legs {
		if l == legShip {
			t.publish(awaitsShips)
			t.Receipts[i], _ = t.ships[occurrences(t.Legs[:i], l)].Get() // the model notices a missing receipt
		}
	}
	if t.Stays {
		t.publish(awaitsClose)
		if _, err := voyageClose.Receive(w, 0); err != nil {
			failure = err
		}
	}
	t.publish("")
	if failure != nil { // as a compensation, it would belong to the first leg
		workflow.Call(w, t.abort, t.ID, len(t.Legs))
	}
	return t.Receipts, failure
}

func (t *traveller) validate(index int) error {
	if index != len(t.Receipts) {
		return errors.New("the run isn't waiting for this approval")
	}
	return nil
}

func (t *traveller) publish(awaits string) {
	t.Awaits = awaits
	text, _ := json.Marshal(t.voyageView)
	t.w.SetStatus(string(text))
}

func (t *traveller) take(index int) (int, error) {
	w, b := t.w, t.bookingAt(index, t.Receipts)
	switch b.Leg {
	case legProbe:
		return workflow.Do(w, t.activities[b.Leg], b, ringactor.Retry(ringactor.MaxAttempts(1))).Get()
	case legShip:
		t.ships = append(t.ships, workflow.Do(w, t.activities[b.Leg], b))
		return 0, nil
	case legNote:
		return workflow.Call(w, t.note, t.ID, index).Get()
	case legPatch:
		if !w.PatchedIf(fmt.Sprint(index), t.patchIsOn) {
			return 0, nil
		}
		return 1, w.Sleep(time.Millisecond)
	case legSleep:
		return 0, w.Sleep(300 * time.Millisecond)
	case legHear:
		return voyageWord.Receive(w, 0)
	case legApprove:
		return 0, w.Await(func() bool { return slices.Contains(t.approved, index) })
	case legChild:
		_, err := workflow.Start(w, t.flow, "", voyage{}).Get()
		return 0, err
	}
	return workflow.Do(w, t.activities[b.Leg], b).Get()
}
