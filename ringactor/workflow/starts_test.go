package workflow_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func listener(_ *desk, w *workflow.Run, in int) (string, error) {
	text, err := said.Receive(w, 0)
	return fmt.Sprint(in, text), err
}

func (d *desk) startUsing(id string, in int, options ...workflow.StartOption) workflow.Handle[string] {
	d.t.Helper()
	run, err := d.flow.Using(options...).Start(d.t.Context(), d.Harness, id, in)
	d.must(err)
	return run
}

func TestATurnStartsSignalsAndCancelsRuns(t *testing.T) {
	d := newDesk(t, listener)
	d.must(d.inTurn(func(t *ringactor.Turn) {
		said.SendFrom(t, d.flow, "a", "too early")
		d.flow.StartFrom(t, "a", 1)
		said.SendFrom(t, d.flow, "a", "x")
		d.flow.CancelFrom(t, "a")
		d.flow.Using(workflow.Delay(time.Hour)).StartFrom(t, "b", 2)
		d.flow.CancelFrom(t, "b")
		d.flow.StartFrom(t, "b", 3)
		said.SendFrom(t, d.flow.OrStart(3), "c", "y")
		d.flow.CancelFrom(t, "d")
	}))
	d.expect(d.run("a"), "completed 1x")
	d.expect(d.run("b"), "cancelled")
	d.expect(d.run("c"), "completed 3y")
	for _, letter := range []string{`has no run "a"`, "conflict", `has no run "d"`} {
		d.expectStuck(letter)
	}
	d.expectOutcome("", d.inTurn(func(t *ringactor.Turn) {
		d.flow.StartFrom(t, "e", 0)
		other.SendFrom(t, d.flow, "e", "")
	}), "invalid")
	d.peek(d.run("e"), "", "missing")
}

func TestARunSignalsItsChildAndOtherRuns(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
		if in > 0 {
			return listener(d, w, in)
		}
		_, early := said.SendTo(w, d.flow, "named", "").Get()
		unnamed, named := workflow.Start(w, d.flow, "", 1), workflow.Start(w, d.flow, "named", 2)
		said.SendToChild(w, unnamed, "x")
		said.SendTo(w, d.flow, "named", "y")
		said.SendTo(w, d.flow.OrStart(3), "stranger", "z")
		_, late := said.SendToChild(w, named, "").Get()
		both, err := joined(w, unnamed, named)
		return fmt.Sprint(both, " ", ringactor.RefusalReason(early), " ", ringactor.RefusalReason(late)), err
	})
	d.expect(d.start("a", 0), "completed 1x+2y not_found ended")
	d.expect(d.run("stranger"), "completed 3z")
	d.expectStuck("")
}

func TestASignalStartsARunUnlessOneIsOpen(t *testing.T) {
	d := newDesk(t, func(_ *desk, w *workflow.Run, in int) (string, error) {
		first := drain(w)
		second, err := said.Receive(w, 0)
		workflow.Do(w, work, "slow")
		return fmt.Sprint(in, first, second), err
	}, workflow.Retention(time.Minute))
	send := func(in int, text string) error {
		return said.Send(t.Context(), d.flow.OrStart(in).Run(d.Harness, "a"), text, ringactor.WithRequestID(text))
	}
	d.must(errors.Join(send(1, "a"), send(1, "a"), send(2, "b")))
	d.expectOutcome("", send(3, "c"), "busy")
	d.say(d.run("a"), "unread")
	d.Advance(10 * time.Second)
	d.must(send(2, "b"))
	d.expect(d.run("a"), "completed 1ab")
	d.must(send(3, "c"))
	d.Advance(time.Hour)
	d.must(send(4, "d"))
	d.Advance(10 * time.Second)
	d.expect(d.run("a"), "completed 3cd")
	d.expectNote(d.run("a"), "unread signals: map[Said:1]")
}

func TestARepeatedStartDoesNotReplaceItsOwnRun(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, _ int) (string, error) {
		_, err := workflow.Do(w, charge, "charge").Get()
		return "", err
	})
	for i, request := range []string{"first", "first", "second", "first"} {
		_, err := s.flow.Using(workflow.ReuseID(), workflow.RequestID(request)).Execute(t.Context(), s.Harness, "a", 0)
		if i < 3 {
			s.must(err)
		} else if !errors.Is(err, ringactor.ErrNotFound) {
			t.Errorf("the result of a replaced run: %v", err)
		}
	}
	s.expectIDs(2)
}

func TestAnIDIsUsedAgainForNewWork(t *testing.T) {
	s := newShop(t, func(s *shop, w *workflow.Run, in int) (string, error) {
		if in == 1 {
			_, _ = workflow.Start(w, s.flow.Using(workflow.ReuseID()), "a", 0).Get()
			w.Compensate(func() { workflow.Do(w, charge, "refund") })
			return "", errDeclined
		}
		_, _ = workflow.Do(w, charge, "charge").Get()
		return said.Receive(w, 0)
	})
	s.fail("refund", errDeclined)
	again := s.flow.Using(workflow.ReuseID())
	for _, text := range []string{"x", "y"} {
		run, err := again.Start(t.Context(), s.Harness, "a", 0)
		s.must(err)
		if _, err := again.Execute(t.Context(), s.Harness, "a", 0); !errors.Is(err, ringactor.ErrUnknownOutcome) {
			t.Errorf("waiting for the open run: %v", err)
		}
		s.say(run, text)
		s.expect(run, "completed "+text)
	}
	s.start("parent", 1)
	s.expectIDs(3)
	s.say(s.flow.Run(s.Harness, "a"), "z")
	if _, err := again.Start(t.Context(), s.Harness, "parent", 1); !errors.Is(err, workflow.ErrConflict) {
		t.Errorf("replacing a run whose compensation has failed: %v", err)
	}
}

func TestADelayedRunKeepsItsSignals(t *testing.T) {
	d := newDesk(t, func(_ *desk, w *workflow.Run, round int) (string, error) {
		if round == 0 {
			return "", workflow.Continue(w, 1)
		}
		return sequence(w.Now().Format(time.Kitchen) + drain(w))(w)
	})
	run, cancelled := d.startUsing("a", 0, workflow.Delay(time.Hour), workflow.Timeout(time.Minute)), d.startUsing("b", 1, workflow.Delay(time.Hour))
	d.say(run, "x")
	d.must(cancelled.Cancel(t.Context()))
	d.Advance(3 * time.Hour)
	d.expect(run, "completed")
	d.expectDone("1:00AMx")
}

func TestARunTimesOutThroughContinueAndCompensates(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
		if in == 1 {
			_, err := workflow.Start(w, d.flow.Using(workflow.Timeout(time.Minute)), "", 0).Get()
			return fmt.Sprint(errors.Is(err, workflow.ErrTimeout)), nil
		}
		w.Compensate(func() { workflow.Do(w, work, w.Now().Format(time.Kitchen)) })
		if err := w.Sleep(25 * time.Minute); err != nil {
			return "", err
		}
		return "", workflow.Continue(w, 0)
	}, workflow.RunTimeout(time.Hour))
	run, parent := d.start("a", 0), d.start("b", 1)
	d.Advance(2 * time.Hour)
	d.expect(run, "failed  the run has passed its timeout of 1h0m0s")
	d.expect(parent, "completed true")
	d.expectDone("12:01AM 1:00AM")
}

func TestATimeoutRestartsWithARetryAndOutlastsAPurge(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, _ int) (string, error) {
		if _, err := sequence("no")(w); err != nil {
			return "", err
		}
		return listener(d, w, 0)
	}, workflow.RunTimeout(time.Hour))
	run := d.start("a", 0)
	d.Advance(2 * time.Hour)
	d.down = false
	d.must(run.Retry(t.Context()))
	d.purgeRuns("a")
	d.Advance(59 * time.Minute)
	d.expect(run, "running")
	d.Advance(time.Minute)
	d.expect(run, "failed  the run has passed its timeout")
}

func TestAStartFromOutsideIsChecked(t *testing.T) {
	d := newDesk(t, listener, workflow.ExposeOnly("_Start", "Said"))
	post := func(body string, want int) {
		t.Helper()
		answer, request := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/v1/kinds/flow/keys/a/_Start_Said", strings.NewReader(body))
		request.Header.Set("Content-Type", "application/json")
		ringactor.Handler(d.Harness, d.flow.Kind).ServeHTTP(answer, request)
		if answer.Code != want {
			t.Errorf("%s is answered with %d %s, want %d", body, answer.Code, answer.Body, want)
		}
	}
	for _, body := range []string{`{"Input": "1"}`, `{"Value": 1}`, `{"Inptu": 1}`, `{"Options": {"DelayMs": -1}}`, `{"Options": {"TimeoutMs": 9000000000000000}}`} {
		post(body, http.StatusBadRequest)
	}
	d.peek(d.run("a"), "", "missing")
	post(`{"Value": "x"}`, http.StatusOK)
	d.expect(d.run("a"), "completed 0x")
}

func TestASignalForAChildDoesNotReachAStrangerWithItsID(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
		if in > 0 {
			return listener(d, w, in)
		}
		_, err := said.SendToChild(w, workflow.Start(w, d.flow, "taken", 1), "x").Get()
		return ringactor.RefusalReason(err), nil
	})
	stranger := d.start("taken", 2)
	d.expect(d.start("a", 0), "completed not_found")
	d.expect(stranger, "running")
}

func TestASignalWithStartWaitsForARunThatEndsRightAfterContinue(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
		switch in {
		case 0:
			return "", workflow.Continue(w, 1)
		case 1:
			return "", nil
		}
		return listener(d, w, in)
	})
	d.must(d.inTurn(func(t *ringactor.Turn) {
		d.flow.StartFrom(t, "a", 0)
		said.SendFrom(t, d.flow.OrStart(2), "a", "x")
	}))
	d.Advance(time.Minute)
	d.expect(d.run("a"), "completed 2x")
}

func TestAReusedRequestIDGivesTheFirstResult(t *testing.T) {
	double := workflow.DefineUpdate[int, int]("Double")
	flow := workflow.Define("sum", func(w *workflow.Run, in int) (int, error) {
		double.Handle(w, nil, func(_ *workflow.Run, n int) (int, error) { return 2 * n, nil })
		return in, w.Sleep(time.Duration(in-1) * time.Hour)
	}, workflow.Updates(double))
	ctx, h := t.Context(), ringactor.NewHarness(t, flow.With())
	once := flow.Using(workflow.ReuseID(), workflow.RequestID("start"))
	open, err := flow.Start(ctx, h, "open", 2)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []error{nil, ringactor.ErrRequestIDReused} {
		if got, err := once.Execute(ctx, h, "a", 1+i); got != 1 || !errors.Is(err, want) {
			t.Errorf("start %d: got %d and %v, want 1 and %v", i, got, err, want)
		}
		if got, err := double.Send(ctx, open, 1+i, ringactor.WithRequestID("update")); got != 2 || !errors.Is(err, want) {
			t.Errorf("update %d: got %d and %v, want 2 and %v", i, got, err, want)
		}
	}
}
