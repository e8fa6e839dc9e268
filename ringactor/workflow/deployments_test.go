package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func TestADeploymentCannotChangeWhetherAnUpdateSucceeded(t *testing.T) {
	limit := 2
	d := newDesk(t, func(_ *desk, w *workflow.Run, _ int) (all string, _ error) {
		edit.Handle(w, nil, func(_ *workflow.Run, in string) (string, error) {
			if len(in) > limit {
				return "", fmt.Errorf("the limit is %d", limit)
			}
			all += in
			return all, nil
		})
		_, err := said.Receive(w, 0)
		return all, err
	})
	run := d.start("a", 0)
	d.edit(run, "50", "=50")
	d.edit(run, "5000", "rejected")
	limit = 4
	d.say(run, "")
	d.expect(run, "parked the update Edit of step 1 was rejected")
	limit = 1
	d.must(run.Retry(t.Context()))
	d.expect(run, "parked the update Edit of step 0 succeeded")
	limit = 3 // only the text differs
	d.Advance(time.Minute)
	d.expect(run, "completed 50 ")
}

func TestContinueKeepsTheFieldsOfANewerProgram(t *testing.T) {
	type older struct{ Month int }
	type newer struct{ Month, Discount int }
	before := workflow.Define("flow", func(w *workflow.Run, in older) (string, error) {
		_ = w.Sleep(time.Hour)
		return "", workflow.Continue(w, older{in.Month + 1})
	})
	after := workflow.Define("flow", func(w *workflow.Run, in newer) (string, error) { return fmt.Sprint(in), w.Sleep(time.Hour) })
	r := &rig{t: t, Harness: ringactor.NewHarness(t, after.Kind)}
	run, err := after.Start(t.Context(), r.Harness, "a", newer{1, 20})
	r.must(err)
	r.deploy([]ringactor.Kind{before.Kind}, 150*time.Minute)
	r.deploy([]ringactor.Kind{after.Kind}, time.Hour)
	r.expect(run, "completed {3 20}")
}

func TestBothRulesForSignalsAreOffered(t *testing.T) {
	twoApprovals := func(w *workflow.Run, _ int) (string, error) {
		_, second := said.Next(w), said.Next(w)
		_, err := workflow.First(w, second, w.After(24*time.Hour))
		return "paid", err
	}
	r := newRig(t, twoApprovals)
	run := r.start("a", 0)
	r.say(run, "ann")
	r.expect(run, "completed paid")
	for _, isOld := range []bool{true, false} {
		r = newRig(t, twoApprovals, workflow.EagerSignals())
		if isOld {
			run = r.resume("eager-signals-level-5", "a") // it has just started
		} else {
			run = r.start("a", 0)
		}
		r.say(run, "ann")
		r.expect(run, "running")
		r.say(run, "bob")
		r.expect(run, "completed paid")
	}
}

func TestACompensationCanHandleAFailure(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, in int) (string, error) {
		w.Compensate(func() {
			var voided workflow.Future[string]
			if in == 0 {
				voided = workflow.Do(w, work, "no void")
			} else {
				voided = workflow.Go(w, sequence("no void"))
			}
			if _, err := voided.Get(); err != nil {
				voided.MarkHandled()
				workflow.Do(w, work, []string{"refund", "no refund"}[in])
			}
		})
		return said.Receive(w, 0)
	})
	refunded, stuck := r.start("a", 0), r.start("b", 1)
	r.must(errors.Join(refunded.Cancel(t.Context()), stuck.Cancel(t.Context())))
	r.expect(refunded, "cancelled  it was")
	r.expect(stuck, "failed")
	r.down = false
	r.must(stuck.Retry(t.Context()))
	r.expect(stuck, "cancelled  it was")
	r.expectDone("refund no refund")
}

func TestHarmlessNamesOfActivitiesAreAccepted(t *testing.T) {
	type charge struct{ Cents int }
	type copied struct{ Cents int }
	pay, namesake := ringactor.DefineActivity[charge, string]("Pay"), ringactor.DefineActivity[charge, string]("flow")
	r := &rig{t: t, flow: workflow.Define("flow", func(w *workflow.Run, in int) (string, error) {
		if in == 0 {
			return workflow.Do(w, namesake, charge{}).Get()
		}
		return workflow.Do(w, pay, charge{in}).Get()
	})}
	original := func(context.Context, string, charge) (string, error) { return "original", nil }
	fake := ringactor.DefineActivity[copied, string]("Pay").Implement(func(_ context.Context, _ string, c copied) (string, error) { return fmt.Sprint(c), nil })
	r.Harness = ringactor.NewHarness(t, r.flow.With(pay.Implement(original), namesake.Implement(original), fake))
	r.expect(r.start("a", 5), "completed {5}")
	r.expect(r.start("b", 0), "parked the activity go.flow is named like its workflow")
}

func TestErrorCanBeAnUnkeyedLiteral(t *testing.T) {
	if !reflect.TypeFor[struct{ Reason, Text string }]().ConvertibleTo(reflect.TypeFor[workflow.Error]()) {
		t.Error("Error has further fields")
	}
	if !workflow.ErrTimeout.Is(ringactor.Refuse("timeout", "")) {
		t.Error("a declared error doesn't match its sentinel")
	}
}
