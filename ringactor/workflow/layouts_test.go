package workflow_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// The versions of a price. Tax is always zero, and so never stored.
type (
	original struct{ Cents, Tax int64 }
	renamed  struct{ Amount, Tax int64 }
	extended struct{ Cents, Tax, Fee int64 }
	narrowed struct{ Cents, Tax int8 }
)

func priceOf[P any]() (p P) {
	_ = json.Unmarshal([]byte(`{"Cents": 500, "Amount": 500, "Fee": 7}`), &p)
	return p
}

func centsOf(price any) string { return fmt.Sprint(reflect.ValueOf(price).Field(0)) }

// pricing is a version of an app. Its runs get a price in the way that their id names, and return its cents after an hour.
type pricing[P any] struct {
	flow   *workflow.Workflow[int, string]
	priced *workflow.Workflow[P, string]
	child  *workflow.Workflow[int, P]
	offer  workflow.Signal[P]
	kinds  []ringactor.Kind
	down   bool // Charge fails
}

var waysOfAPrice = []string{"activity", "signal", "call", "transaction", "child", "input"}

func newPricing[P any]() *pricing[P] {
	s := &pricing[P]{offer: workflow.DefineSignal[P]("Offer")}
	quote, charge, list := ringactor.DefineActivity[int, P]("Quote"), ringactor.DefineActivity[P, string]("Charge"), ringactor.Define[int]("list")
	ask := ringactor.Handle(list, "Ask", func(*ringactor.Turn, *int, int) (P, error) { return priceOf[P](), nil })
	s.child = workflow.Define("child", func(*workflow.Run, int) (P, error) { return priceOf[P](), nil })
	s.priced = workflow.Define("priced", func(w *workflow.Run, p P) (string, error) { return centsOf(p), w.Sleep(time.Hour) })
	s.flow = workflow.Define("flow", func(w *workflow.Run, _ int) (string, error) {
		var p P
		switch w.ID() {
		case "activity":
			p, _ = workflow.Do(w, quote, 0).Get()
		case "signal": // the first program never reads it
			_ = w.Sleep(time.Minute)
			p, _ = s.offer.Receive(w, 0)
		case "call":
			p, _ = workflow.Call(w, ask, "a", 0).Get()
		case "transaction":
			step := ask.On("a", 0)
			_, _ = workflow.Transact(w, step, ask.On("b", 0)).Get()
			p = step.Result()
		case "child":
			p, _ = workflow.Start(w, s.child, "c", 0).Get()
		case "charge":
			return workflow.Do(w, charge, priceOf[P]()).Get()
		}
		return centsOf(p), w.Sleep(time.Hour)
	}, workflow.Signals(s.offer))
	s.kinds = []ringactor.Kind{s.flow.With(
		quote.Implement(func(context.Context, string, int) (P, error) { return priceOf[P](), nil }),
		charge.Implement(func(_ context.Context, _ string, p P) (string, error) {
			if s.down {
				return "", errors.New("not now")
			}
			return centsOf(p), nil
		}, ringactor.MaxAttempts(3), ringactor.Backoff(time.Minute, time.Minute)),
	), s.priced.Kind, s.child.Kind, list.Kind}
	return s
}

func (s *pricing[P]) open(t *testing.T, way string) (*rig, workflow.Handle[string]) {
	r := &rig{t: t, Harness: ringactor.NewHarness(t, s.kinds...), flow: s.flow}
	if way == "input" {
		run, err := s.priced.Start(t.Context(), r.Harness, way, priceOf[P]())
		r.must(err)
		return r, run
	}
	run := r.start(way, 0)
	if way == "signal" {
		r.must(s.offer.Send(t.Context(), run, priceOf[P]()))
	}
	return r, run
}

// deploy replaces the program of a harness, and lets some time pass.
func (r *rig) deploy(kinds []ringactor.Kind, d time.Duration) {
	next := &rig{Harness: ringactor.NewHarness(r.t, kinds...)}
	for _, k := range kinds {
		from, to := next.partition(k.Name), r.partition(k.Name)
		to.Handler, to.Settings = from.Handler, from.Settings
	}
	r.Advance(d)
}

func (r *rig) partition(kind string) *turn.Partition {
	k := reflect.ValueOf(r.runtime()).Elem().FieldByName("kinds").MapIndex(reflect.ValueOf(kind))
	return (*turn.Partition)(k.Elem().FieldByName("Partition").Addr().UnsafePointer())
}

func TestARenamedFieldParksARunUntilTheRollback(t *testing.T) {
	for _, way := range waysOfAPrice {
		t.Run(way, func(t *testing.T) {
			r, run := newPricing[original]().open(t, way)
			r.deploy(newPricing[renamed]().kinds, 2*time.Hour)
			r.expect(run, "has the field Cents, and this program has Amount instead")
			r.deploy(newPricing[original]().kinds, 2*time.Hour)
			r.expect(run, "completed 500")
		})
	}
}

func TestAnAddedFieldAndItsRollbackParkNoRun(t *testing.T) {
	for _, way := range append(waysOfAPrice, "charge") {
		t.Run(way, func(t *testing.T) {
			before, after := newPricing[original](), newPricing[extended]()
			before.down, after.down = true, true
			r, run := before.open(t, way)
			r.deploy(newPricing[extended]().kinds, 2*time.Hour)
			r.expect(run, "completed 500")

			r, run = after.open(t, way)
			r.deploy(newPricing[original]().kinds, 2*time.Hour)
			r.expect(run, "completed 500")
			if notes := fmt.Sprint(r.status(run).Notes); strings.Contains(notes, "Fee") {
				t.Errorf("the notes are %s", notes)
			}
		})
	}
}

func TestAnActivityWaitsForAProgramThatReadsItsInput(t *testing.T) {
	for want, kinds := range map[string][]ringactor.Kind{
		"has the field Cents, and this program has Amount instead": newPricing[renamed]().kinds,
		"can't be read as":          newPricing[narrowed]().kinds,
		"no activity for go.Charge": {newPricing[original]().flow.Kind},
	} {
		s := newPricing[original]()
		s.down = true
		r, run := s.open(t, "charge")
		r.deploy(kinds, time.Hour)
		r.expect(run, "running")
		if stuck := fmt.Sprint(r.Stuck()); !strings.Contains(stuck, want) {
			t.Fatalf("stuck is %s, want %s", stuck, want)
		}
		r.deploy(s.kinds, 0)
		for strings.Contains(fmt.Sprint(r.Stuck()), want) { // until the second of its three attempts has failed
			r.Advance(time.Second)
		}
		s.down = false
		r.Advance(time.Hour)
		r.expect(run, "completed 500")
	}
}

func TestARenamedFieldOfAResultIsNotReadAsZero(t *testing.T) {
	r, _ := newPricing[original]().open(t, "child")
	s := newPricing[renamed]()
	r.deploy(s.kinds, 0)
	if p, err := s.child.Run(r.Harness, "c").Result(t.Context()); !strings.Contains(fmt.Sprint(err), "has the field Cents") {
		t.Errorf("the result is %v: %v", p, err)
	}
}

func TestAScheduleStartsNoRunWithARenamedInput(t *testing.T) {
	before, after := newPricing[original](), newPricing[renamed]()
	r, _ := before.open(t, "none")
	r.must(before.priced.Schedule(t.Context(), r.Harness, "daily", "0 2 * * *", priceOf[original]()))
	r.deploy(after.kinds, 4*time.Hour)
	r.must(after.priced.Schedule(t.Context(), r.Harness, "daily", "0 2 * * *", priceOf[renamed]()))
	r.Advance(24 * time.Hour)
	if skips, err := after.priced.Skips(t.Context(), r.Harness, "daily"); len(skips) != 1 || skips[0].Reason != "unreadable" {
		t.Errorf("the skips are %v: %v", skips, err)
	}
	r.expect(after.priced.Run(r.Harness, "daily/2000-01-02T02:00Z"), "completed 500")
}

func TestAValueOfAnUnknownProgramGetsANote(t *testing.T) {
	r, _ := newPricing[renamed]().open(t, "none")
	priced := newPricing[original]().priced
	_, err := ringactor.Request[proto.Message](t.Context(), r.Harness, priced.Kind, "a", plain.NewType("go.priced.Start", nil).Of([]byte(`{"Cents":500}`), nil))
	r.must(err)
	run := priced.Run(r.Harness, "a")
	if notes := fmt.Sprint(r.status(run).Notes); !strings.Contains(notes, "has the field Cents") {
		t.Errorf("the notes are %s", notes)
	}
}

// This is golden data. The first release of workflows stored no layouts.
const (
	exportedQuote = `{"key":"activity","state":{"type":"go.flow.State","value":{"Arrivals":2,"Consumed":2,"Phase":"running","Rules":1,"Steps":2,"Version":1,%s` +
		`"FirstArrivals":[{"Sort":"start","Value":0},{"Sort":"outcome","Steps":1,"Value":{"Cents":500}}],"FirstSteps":[{"Name":"go.Quote","Sort":"activity"},{"Sort":"timer"}]}}}`
	exportedLayouts = `"Layouts":{"go.Quote":["1F6HjoG6"]},`
)

func TestReplayObjectsToARenamedField(t *testing.T) {
	for layouts, want := range map[string]string{"": "has the field Cents, which this program doesn't know", exportedLayouts: "this program has Amount instead"} {
		export := fmt.Sprintf(exportedQuote, layouts)
		if err := newPricing[renamed]().flow.Replay(strings.NewReader(export)); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("a renamed field: %v, want %s", err, want)
		}
		if err := newPricing[extended]().flow.Replay(strings.NewReader(export)); err != nil {
			t.Errorf("an added field: %v", err)
		}
	}
}

func TestReplayLooksAtUnreadSignalsAndSchedules(t *testing.T) {
	const unread = `{"key":"signal","state":{"type":"go.flow.State","value":{"Arrivals":2,"Consumed":2,"Phase":"running","Rules":1,"Steps":1,"Version":1,` +
		`"FirstArrivals":[{"Sort":"start","Value":0},{"Sort":"signal","Signal":"Offer","Value":{"Cents":500}}],"FirstSteps":[{"Sort":"timer"}]}}}`
	const schedule = `{"key":"daily","state":{"type":"go.priced.State","value":{"Cron":"0 2 * * *","Input":{"Cents":500}}}}`
	s := newPricing[renamed]()
	for _, err := range []error{s.flow.Replay(strings.NewReader(unread)), s.priced.Replay(strings.NewReader(schedule))} {
		if !strings.Contains(fmt.Sprint(err), "has the field Cents") {
			t.Errorf("the result is %v", err)
		}
	}
}

func TestANarrowerTypeParksARun(t *testing.T) {
	for _, way := range waysOfAPrice {
		r, run := newPricing[original]().open(t, way)
		r.deploy(newPricing[narrowed]().kinds, 2*time.Hour)
		r.expect(run, "can't be read as")
	}
}

type objections struct {
	*testing.T
	text string
}

func (o *objections) Errorf(format string, args ...any) {
	o.text += fmt.Sprintf(format, args...) + "\n"
}

func TestCheckSchemaOfAWorkflow(t *testing.T) {
	dir, o := t.TempDir(), &objections{T: t}
	check := func(t ringactor.TestingT, kinds []ringactor.Kind) {
		for _, k := range kinds {
			k.With().CheckSchema(t, dir+"/"+k.Name)
		}
	}
	check(&objections{T: t}, newPricing[original]().kinds) // it creates the files
	check(t, newPricing[original]().kinds)
	check(o, newPricing[renamed]().kinds)
	check(t, newPricing[extended]().kinds)
	newPricing[extended]().flow.CheckSchema(o, dir+"/flow")
	for _, want := range []string{"in go.Quote.Result, Cents is gone, and Amount is new", "in go.Charge,", "in Offer,", "in Input@1,", "in Result@1,", "doesn't know its activities"} {
		if !strings.Contains(o.text, want) {
			t.Errorf("want %s in:\n%s", want, o.text)
		}
	}
}

func TestCheckSchemaOfAWorkflowWithoutActivities(t *testing.T) {
	type before struct{ Cents int }
	type after struct{ Amount int }
	file, o := t.TempDir()+"/flow", &objections{T: t}
	workflow.Define("flow", func(*workflow.Run, before) (int, error) { return 0, nil }).CheckSchema(o, file)
	workflow.Define("flow", func(*workflow.Run, after) (int, error) { return 0, nil }).CheckSchema(o, file)
	if !strings.Contains(o.text, "Cents is gone") {
		t.Errorf("a renamed field gives %q", o.text)
	}
}
