package workflow_test

import (
	"bytes"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func (r *rig) erase(id string) error { return r.flow.Erase(r.t.Context(), r.Harness, id) }

func TestAnErasedRunKeepsOnlyItsID(t *testing.T) {
	const secret = "12 Secret Street"
	peek := workflow.DefineQuery[struct{}, string]("Peek")
	r := newRig(t, func(w *workflow.Run, _ int) (string, error) {
		w.SetStatus(secret)
		w.SetAttribute("address", secret)
		_, _ = said.Receive(w, 0)
		return workflow.Do(w, work, strings.Repeat(secret, 500)).Get()
	}, workflow.Retention(time.Hour), workflow.Queries(peek))
	ctx, runs := t.Context(), map[string]workflow.Handle[string]{"done": r.start("done", 0), "killed": r.start("killed", 0)}
	r.expect(runs["done"], "running") // so the result is remembered under a request id
	r.say(runs["done"], secret)
	if err := r.erase("killed"); ringactor.RefusalReason(err) != "not_erasable" {
		t.Errorf("an open run: %v", err)
	}
	r.must(runs["killed"].Kill(ctx))
	r.Advance(time.Minute)
	r.must(errors.Join(r.erase("done"), r.erase("killed"), r.erase("killed"), r.erase("unknown")))

	var snapshot bytes.Buffer
	if _, err := harness.KindOf(r.runtime(), "flow").State.WriteTo(&snapshot); err != nil || strings.Contains(snapshot.String(), secret) {
		t.Errorf("the workflow still has %.3000q: %v", snapshot.String(), err)
	}
	r.Advance(58 * time.Minute)
	for id, run := range runs {
		_, started := r.flow.Start(ctx, r.Harness, id, 0)
		_, executed := r.flow.Execute(ctx, r.Harness, id, 0)
		_, result := run.Result(ctx)
		_, asked := peek.Ask(ctx, run, struct{}{})
		for i, err := range []error{started, executed, result, asked} {
			if !errors.Is(err, workflow.ErrErased) {
				t.Errorf("request %d to %s: %v", i, id, err)
			}
		}
		r.expectNoRetry(run)
		if steps, err := run.Steps(ctx); err != nil || len(steps) > 0 {
			t.Errorf("the steps are %v, %v", steps, err)
		}
	}
	if page, err := r.flow.Page(ctx, r.Harness, 9, workflow.Filter{Phase: workflow.Erased}); err != nil || len(page.Runs) != 2 {
		t.Errorf("erased are %v, %v", page, err)
	}
	r.Advance(time.Minute)
	r.expect(r.start("done", 0), "running")
}

func TestAnUncompensatedRunIsKilledBeforeItIsErased(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, _ int) (string, error) {
		w.Compensate(func() { workflow.Do(w, work, "no undo") })
		return workflow.Do(w, work, "no way").Get()
	}, workflow.Retention(time.Minute))
	run := r.start("a", 0)
	if err := r.erase("a"); ringactor.RefusalReason(err) != "not_erasable" {
		t.Errorf("before the kill: %v", err)
	}
	r.Advance(2 * time.Minute)
	r.must(errors.Join(run.Kill(t.Context()), r.erase("a")))
	r.Advance(59 * time.Second)
	r.expect(run, "erased")
	if stuck := r.Stuck(); len(stuck) > 0 {
		t.Errorf("stuck are %q", stuck)
	}
}

func TestErasingAChildDoesNotLetItsParentCompensateEarly(t *testing.T) {
	s := newShop(t, func(s *shop, w *workflow.Run, in int) (string, error) {
		if in == 1 {
			return workflow.Call(w, s.write, "a", "debit", ringactor.Timeout(time.Second)).Get()
		}
		w.Compensate(func() { workflow.Do(w, charge, "undo") })
		return workflow.Start(w, s.flow, "child", 1).Get()
	})
	s.operate("ledger", &protocol.SetPause{Key: "a", Paused: true})
	parent := s.start("parent", 0)
	s.Advance(time.Second)
	if err := s.erase("child"); !errors.Is(err, ringactor.ErrUnknownOutcome) || !strings.Contains(err.Error(), "given up") {
		t.Errorf("while the call lingers: %v", err)
	}
	s.operate("ledger", &protocol.SetPause{Key: "a"})
	s.must(s.erase("child"))
	s.expect(parent, "failed")
	s.expectDone("debit undo")
}

func TestARetriedParentDoesNotRunItsErasedChildAgain(t *testing.T) {
	var r *rig
	r = newRig(t, func(w *workflow.Run, in int) (string, error) {
		if in == 1 {
			return workflow.Do(w, work, "no").Get()
		}
		return workflow.Start(w, r.flow, "child", 1).Get()
	})
	parent := r.start("parent", 0)
	r.down = false
	r.must(errors.Join(r.erase("child"), parent.Retry(t.Context())))
	r.expect(parent, "was erased")
	r.expectDone("")
}
