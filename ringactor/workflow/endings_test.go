package workflow_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func paysAndEnters(y *yard, w *workflow.Run, _ int) (string, error) {
	undoWith(w, "refund")
	entered := workflow.Call(w, y.enter, "g", 0).Compensate(func(n int) { workflow.Do(w, work, fmt.Sprint("leave", n)) })
	undoWith(w, "slow")
	_, err := entered.Get()
	return "", err
}

func TestAnUnansweredCallIsReportedAsStuck(t *testing.T) {
	y := newYard(t, paysAndEnters, workflow.RunTimeout(time.Hour))
	run := y.start("a", 0)
	y.Advance(70*time.Minute - time.Second)
	y.expectStuck("")
	y.Advance(time.Second)
	y.expectStuck(`no answer: step 0, the call go.gate.Enter for "g"`)
	y.expectNote(run, "stuck")
	y.release()
	y.expectDone("effect slow leave7 refund")
	y.expectStuck("")
}

func TestAnAbandonedCallIsCompensatedOrReported(t *testing.T) {
	for _, c := range []struct {
		answerAfter time.Duration
		done, stuck string
	}{
		{5 * time.Second, "effect slow leave7 refund", ""},
		{time.Minute, "slow refund effect", "abandoned"},
		{2 * time.Hour, "slow refund effect", "abandoned"},
	} {
		y := newYard(t, paysAndEnters, workflow.RunTimeout(time.Hour), workflow.AbandonCalls(time.Minute), workflow.Retention(time.Hour))
		y.start("a", 0)
		y.Advance(61*time.Minute + c.answerAfter)
		y.release()
		y.expectDone(c.done)
		y.expectStuck(c.stuck)
		y.Advance(2 * time.Hour)
		if len(y.Stuck()) != min(len(c.stuck), 1) {
			t.Errorf("after the run has expired: %q", y.Stuck())
		}
	}
}

func TestTheBranchOfAFinishedUpdateEndsWithItsRun(t *testing.T) {
	for isOld, want := range map[bool]string{true: "running", false: "completed"} {
		d := newDesk(t, func(_ *desk, w *workflow.Run, _ int) (string, error) {
			edit.Handle(w, nil, func(w *workflow.Run, in string) (string, error) {
				workflow.Go(w, sequence("24h", "nag", "24h", "nag"))
				return in, nil
			})
			return said.Receive(w, 0)
		})
		var run workflow.Handle[string]
		if isOld { // an open run keeps its rules
			run = d.resume("finished-update-level-5", "a")
		} else {
			run = d.start("a", 0)
			d.edit(run, "x", "=x")
		}
		d.say(run, "")
		d.Advance(25 * time.Hour)
		d.expect(run, want)
	}
}

func TestADroppedCleanUpIsNoted(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, _ int) (string, error) {
		workflow.Go(w, func(w *workflow.Run) (string, error) {
			_ = w.Sleep(time.Hour)
			return sequence("1s", "clean")(w)
		}).Cancel()
		return "", nil
	})
	r.expectNote(r.start("a", 0), "clean-up may be incomplete")
}

func TestAPanicCommitsNoDeferredStep(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, in int) (string, error) {
		f := func(w *workflow.Run) (result string, err error) {
			defer func() {
				if in < 2 || recover() != nil {
					result, err = sequence("deferred")(w)
				}
			}()
			panic("a bug")
		}
		if in == 1 {
			return workflow.Go(w, f).Get()
		}
		return f(w)
	})
	r.expect(r.start("function", 0), "a bug")
	r.expect(r.start("branch", 1), "a bug")
	r.expectDone("")
	r.expect(r.start("recovers", 2), "completed deferred")
}

func TestContinueSaysWhatItDropsAndWaitsFor(t *testing.T) {
	y := newYard(t, func(_ *yard, w *workflow.Run, in int) (string, error) {
		if in > 0 {
			return said.Receive(w, 0)
		}
		undoWith(w, "release")
		workflow.Go(w, heldUp)
		return "", workflow.Continue(w, 1)
	})
	run := y.start("a", 0)
	y.expectNote(run, "waits for step 0, the activity go.More")
	y.edit(run, "x", "busy : the run is about to continue, and takes no update while it waits for step 0,")
	y.release()
	y.expectNote(run, "Continue dropped compensations")
	y.expectNote(run, "a branch was still working at Continue")
}

// The function follows "Runs that live for years" in the manual. Its input is 1,000 for each item, and 1 for each payment.
func TestTheManualsLongLivedRunLosesNothing(t *testing.T) {
	await.Medium(t)
	y := newYard(t, func(_ *yard, w *workflow.Run, cart int) (string, error) {
		w.Compensate(func() { workflow.Do(w, work, fmt.Sprint(cart)) })
		edit.Handle(w, nil, func(w *workflow.Run, item string) (string, error) {
			cart += 1000
			return workflow.Do(w, work, item, ringactor.Timeout(time.Minute)).Get()
		})
		for {
			first, err := workflow.First(w, w.When(w.ShouldContinue), said.Next(w))
			if err != nil {
				return "", err
			}
			if first == 0 {
				return "", workflow.Continue(w, cart)
			}
			cart++
		}
	})
	run := y.start("a", 0)
	y.edit(run, "flaky", "open")
	for i := range 109 {
		y.edit(run, fmt.Sprint(i), fmt.Sprint("=", i))
		y.say(run, "")
		y.Advance(time.Second)
	}
	y.done = nil
	y.must(run.Cancel(t.Context()))
	y.expectDone("110109")
	y.expectNote(run, "Continue dropped")
}

func TestRetryRevivesNoDroppedUpdate(t *testing.T) {
	d := newDesk(t, func(_ *desk, w *workflow.Run, _ int) (string, error) {
		isReady := false
		edit.Handle(w, nil, func(w *workflow.Run, in string) (string, error) {
			_ = w.Await(func() bool { return isReady })
			return sequence(in)(w)
		})
		if _, err := sequence("1m", "no")(w); err != nil {
			return "", err
		}
		isReady = true
		return "", errors.Join(w.Sleep(time.Minute), w.Await(func() bool { return !w.Updating() }))
	})
	run := d.start("a", 0)
	d.edit(run, "first", "open")
	d.Advance(time.Minute)
	d.edit(run, "first", "rejected unfinished")
	d.must(run.Retry(t.Context()))
	d.down = false
	d.must(run.Retry(t.Context()))
	d.edit(run, "second", "=second")
	d.Advance(time.Minute)
	d.expect(run, "completed")
	d.expectDone("no second")
}

func TestRetryPassesAChildThatTheFailureCancelled(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
		if in == 1 {
			return sequence("1h", "child")(w)
		}
		workflow.Start(w, d.flow.Using(workflow.CancelWithParent()), "", 1)
		return joined(w, workflow.Go(w, sequence("no", "next")), workflow.Go(w, sequence("slow", "other")))
	})
	run := d.start("a", 0)
	d.Advance(time.Minute)
	d.must(run.Retry(t.Context()))
	d.down = false
	d.must(run.Retry(t.Context()))
	d.Advance(2 * time.Hour)
	d.expect(run, "completed next+other")
	d.expectDone("slow other no next")
}

func TestAnExcessCallFailsOnlyIfItHoldsUpAMessage(t *testing.T) {
	y := newYard(t, func(y *yard, w *workflow.Run, _ int) (string, error) {
		excess := workflow.Call(w, y.enter, "g", 0)
		workflow.Go(w, func(w *workflow.Run) (int, error) {
			_, _ = said.Receive(w, 0)
			return workflow.Call(w, y.open, "g", 0).Get()
		})
		_, err := excess.Get()
		return ringactor.RefusalReason(err), nil
	})
	for range 1024 {
		_, _ = y.enter.Request(t.Context(), y.Harness, "g", 0)
	}
	run := y.start("a", 0)
	y.Advance(time.Hour)
	y.expect(run, "running")
	y.say(run, "")
	y.Advance(time.Minute)
	y.expect(run, "completed outbox_full")
}

func TestACallThatTimesOutNamesItsHandlersError(t *testing.T) {
	y := newYard(t, func(y *yard, w *workflow.Run, _ int) (string, error) {
		_, err := workflow.Call(w, y.knock, "g", 0, ringactor.Timeout(time.Minute)).Get()
		return "", err
	})
	run := y.start("a", 0)
	y.Advance(time.Minute)
	y.expect(run, "the gate is shut")
}
