package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func TestACallToAnotherKeyParksTheRun(t *testing.T) {
	pay := func(key string) body {
		return func(w *workflow.Run, _ int) (string, error) {
			workflow.Call(w, count, key, 1)
			return said.Receive(w, 0)
		}
	}
	r := newRig(t, pay("shop"))
	run := r.start("a", 0)
	r.body = pay("fee")
	r.say(run, "go")
	r.expect(run, `asks for the call go.counter.Count for "fee"`)
	r.body = pay("shop")
	r.must(run.Retry(t.Context()))
	r.expect(run, "completed go")
}

func TestCallersThatPollDoNotHoldUpALargeResult(t *testing.T) {
	await.Medium(t)
	r := newRig(t, func(w *workflow.Run, _ int) (string, error) {
		return strings.Repeat("<", 400<<10), w.Sleep(time.Hour)
	})
	run := r.start("a", 0)
	poll := ringactor.Declare[struct{}, string](ringactor.Define[int]("flow"), "Result") // what HTTP clients send
	for range 1100 {
		if _, err := ringactor.Request[proto.Message](t.Context(), r.Harness, r.flow.Kind, "a", poll.Message(struct{}{})); !errors.Is(err, ringactor.ErrUnknownOutcome) {
			t.Fatal(err)
		}
	}
	r.expect(run, "running")
	r.Advance(time.Hour)
	if result, err := run.Result(t.Context()); len(result) != 400<<10 || r.Stuck() != nil {
		t.Errorf("the result has %d bytes, and stuck are %q: %v", len(result), r.Stuck(), err)
	}
}

func TestAFullRunCanBeCancelledAndCompensates(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, _ int) (string, error) {
		w.Compensate(func() { workflow.Do(w, work, "undo") })
		for range 1999 {
			w.After(time.Hour)
		}
		return "", w.Sleep(time.Hour)
	})
	run := r.start("a", 0)
	r.must(run.Cancel(t.Context()))
	r.expect(run, "cancelled")
	r.expectDone("undo")
}

func TestUnreadSignalsFitThroughContinue(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, round int) (string, error) {
		if round == 0 {
			_ = w.Sleep(time.Hour)
			return "", workflow.Continue(w, 1)
		}
		both, err := workflow.All(w, said.Next(w), said.Next(w))
		return fmt.Sprint(len(both[0] + both[1])), err
	})
	run, text := r.start("a", 0), strings.Repeat("x", 500_000)
	r.say(run, text)
	r.say(run, text)
	if err := said.Send(t.Context(), run, text); ringactor.RefusalReason(err) != "too_large" {
		t.Errorf("the third signal: %v", err)
	}
	r.Advance(time.Hour)
	r.expect(run, "completed 1000000")
}

func TestWrongOptionsParkTheRun(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, in int) (string, error) {
		_ = w.Sleep(time.Second)
		if in == 0 {
			workflow.Call(w, count, "c", 1, ringactor.Tenant("acme"))
		}
		return workflow.Do(w, work, "a", ringactor.Tenant(strings.Repeat("x", 300))).Get()
	})
	call, activity := r.start("a", 0), r.start("b", 1)
	r.Advance(time.Second)
	r.expect(call, "parked a call has a tenant")
	r.expect(activity, "parked a call or an activity has the tenant")
}

func TestAStepWhoseResultIsTooLargeIsCompensated(t *testing.T) {
	large := ringactor.DefineActivity[int, string]("Large")
	undone := 0
	flow := workflow.Define("flow", func(w *workflow.Run, _ int) (string, error) {
		return workflow.Do(w, large, 600<<10).Compensate(func(string) { workflow.Do(w, large, 0) }).Get()
	})
	h := ringactor.NewHarness(t, flow.With(large.Implement(func(_ context.Context, _ string, size int) (string, error) {
		if size == 0 {
			undone++
		}
		return strings.Repeat("x", size), nil
	})))
	if _, err := flow.Execute(t.Context(), h, "a", 0); ringactor.RefusalReason(err) != "bad_result" || undone != 1 {
		t.Errorf("it was undone %d times: %v", undone, err)
	}
}

func TestAParentLeavesAStrangerWithItsChildsIDAlone(t *testing.T) {
	var r *rig
	r = newRig(t, func(w *workflow.Run, in int) (string, error) {
		if in == 0 {
			child := workflow.Start(w, r.flow, "stranger", 2)
			child.Cancel()
			return child.Get()
		}
		return said.Receive(w, 0)
	})
	stranger := r.start("stranger", 1)
	r.expect(r.start("parent", 0), "another input")
	r.expect(stranger, "running")
}
