package workflow_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

const renamedCents = "has the field Cents, and this program has Amount instead"

func TestARequestWithARenamedFieldReachesNoRun(t *testing.T) {
	for want, kinds := range map[string][]ringactor.Kind{renamedCents: newPricing[renamed]().kinds, "<nil>": newPricing[extended]().kinds} {
		ctx, h, s, p := t.Context(), ringactor.NewHarness(t, kinds...), newPricing[original](), priceOf[original]()
		run, _ := s.flow.Start(ctx, h, "signal", 0)
		_, start := s.priced.Start(ctx, h, "a", p)
		_, delayed := s.priced.Using(workflow.Delay(time.Hour)).Start(ctx, h, "b", p)
		for way, err := range map[string]error{
			"a start": start, "a start with options": delayed,
			"a signal":              s.offer.Send(ctx, s.flow.Run(h, "signal"), p),
			"a signal for one run":  s.offer.Send(ctx, run, p),
			"a signal that starts":  s.offer.Send(ctx, s.flow.OrStart(0).Run(h, "c"), p),
			"a schedule":            s.priced.Schedule(ctx, h, "d", "@daily", p),
			"a schedule's interval": s.priced.Schedule(ctx, h, "e", "@every 1h", p),
		} {
			if !strings.Contains(fmt.Sprint(err), want) || err != nil && !errors.Is(err, ringactor.ErrInvalid) {
				t.Errorf("%s: got %v, want %s", way, err, want)
			}
		}
	}
}

func TestAnAnswerOfAnotherProgramParksARun(t *testing.T) {
	for _, way := range []string{"call", "transaction", "child"} {
		mixed := newPricing[renamed]()
		copy(mixed.kinds[1:], newPricing[original]().kinds[1:])
		r, run := mixed.open(t, way)
		r.expect(run, renamedCents)
		r.deploy(newPricing[original]().kinds, 2*time.Hour)
		r.expect(run, "completed 500")
	}
}

func TestWhatAParentSendsWaitsForAChildThatFits(t *testing.T) {
	s := newPricing[original]()
	parent := workflow.Define("parent", func(w *workflow.Run, _ int) (string, error) {
		if w.ID() == "input" {
			return workflow.Start(w, s.priced, "", priceOf[original]()).Get()
		}
		child := workflow.Start(w, s.flow, "signal", 0)
		_, _ = s.offer.SendToChild(w, child, priceOf[original]()).Get()
		return child.Get()
	})
	for _, way := range []string{"input", "signal"} {
		r := &rig{t: t, Harness: ringactor.NewHarness(t, append(newPricing[renamed]().kinds, parent.Kind)...), flow: parent}
		run := r.start(way, 0)
		if stuck := fmt.Sprint(r.Stuck()); !strings.Contains(stuck, renamedCents) {
			t.Errorf("%s: stuck is %s", way, stuck)
		}
		r.deploy(s.kinds, 2*time.Hour)
		r.expect(run, "completed 500")
	}
}

func TestASignalFromADeadLetterNeedsAProgramThatFits(t *testing.T) {
	s, next := newPricing[original](), newPricing[renamed]()
	r, run := s.open(t, "signal")
	r.must(s.offer.Send(t.Context(), run, original{Cents: 7})) // it reads only the first
	r.Advance(2 * time.Hour)
	r.deploy(next.kinds, 0)
	run, err := next.flow.Using(workflow.ReuseID()).Start(t.Context(), r.Harness, "signal", 0)
	r.must(err)
	retry := &protocol.ResolvePending{Selection: &protocol.Selection{Key: "signal", Type: "go.workflow.runtime.LeftWork"}}
	r.operate("flow", retry)
	r.expectStuck(renamedCents)
	r.deploy(s.kinds, 0)
	r.operate("flow", retry)
	r.Advance(2 * time.Hour)
	r.expect(run, "completed 7")
}

func TestAllHandlesSendTheSameRequest(t *testing.T) {
	s, names := newPricing[original](), map[string]bool{}
	hook := ringactor.AroundTurns(func(_ *ringactor.Turn, in ringactor.Input, next func() error) error {
		names[in.Name] = in.IsRequest
		return next()
	})
	r := &rig{t: t, Harness: ringactor.NewHarness(t, s.flow.With(hook)), flow: s.flow}
	run, id := r.start("signal", 0), ringactor.WithRequestID("1")
	for _, handle := range []workflow.Handle[string]{run, s.flow.Run(r.Harness, "signal")} {
		r.must(s.offer.Send(t.Context(), handle, original{Cents: 5}, id))
		if err := s.offer.Send(t.Context(), handle, original{Cents: 6}, id); !errors.Is(err, ringactor.ErrRequestIDReused) {
			t.Errorf("another input: %v", err)
		}
		if _, err := handle.Result(t.Context()); !errors.Is(err, ringactor.ErrUnknownOutcome) {
			t.Errorf("waiting: %v", err)
		}
	}
	r.must(s.offer.Send(t.Context(), s.flow.OrStart(0).Run(r.Harness, "b"), original{}))
	r.Advance(time.Minute)
	if got := fmt.Sprint(names); got != "map[Offer:true Result:true Start:true Start_Offer:true Status:true Timer:false]" {
		t.Errorf("the hook has seen %s", got)
	}
}
