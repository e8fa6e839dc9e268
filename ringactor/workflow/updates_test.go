package workflow_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/plain"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// misbehave is for queries and validators.
func misbehave(w *workflow.Run, how string) error {
	switch how {
	case "step":
		defer func() { _ = recover() }()
		workflow.Do(w, work, "never")
	case "wait":
		_, _ = said.Receive(w, 0)
	case "panic":
		panic("boom")
	case "refuse":
		return errDeclined
	case "error":
		return errors.New("plain")
	}
	return nil
}

// notebook collects the results of its updates, whose inputs are the same as for sequence. A signal tells
// it how to end.
func notebook(_ *desk, w *workflow.Run, _ int) (string, error) {
	text := ""
	defer func() { text += "." }()
	peek.Answer(w, func(how string) (string, error) { return text, misbehave(w, how) })
	edit.Handle(w, func(how string) error { return misbehave(w, how) }, func(w *workflow.Run, in string) (string, error) {
		switch {
		case in == "crash":
			panic("boom")
		case in == "mistake":
			_, _ = workflow.First(w)
		case in == "large":
			return strings.Repeat("x", 512<<10), nil
		case strings.HasPrefix(in, "forever"):
			return "", w.Await(func() bool { return false })
		}
		last, err := sequence(strings.Fields(in)...)(w)
		text += last
		return text, err
	})
	how, err := said.Receive(w, 0)
	if how == "continue" {
		return "", workflow.Continue(w, 0)
	}
	return text, err
}

// stored returns the states of all runs, which count the entries of their journals.
func (d *desk) stored() (all string) {
	for run, err := range ringactor.Scan[*plain.Value](d.t.Context(), d.Harness, d.flow.Kind) {
		d.must(err)
		all += string(run.State.JSON())
	}
	return all
}

func TestAQueryReadsOpenAndEndedRuns(t *testing.T) {
	d := newDesk(t, notebook)
	d.peek(d.run("a"), "", "missing")
	run, killed, cancelled := d.start("a", 0), d.start("b", 0), d.start("c", 0)
	d.peek(run, "", "=")
	d.edit(run, "x", "=x")
	d.edit(killed, "y", "=y")
	d.peek(run, "", "=x")
	d.say(run, "end")
	d.must(errors.Join(killed.Kill(t.Context()), cancelled.Cancel(t.Context())))
	d.peek(run, "", "=x.")
	d.peek(killed, "", "=y")
	d.peek(cancelled, "", "=.")
	d.body = func(w *workflow.Run, in int) (string, error) {
		_, _ = notebook(d, w, in)
		return sequence("new")(w)
	}
	d.peek(run, "", "refused no_replay")
}

func TestQueriesAndRefusedUpdatesStoreNothing(t *testing.T) {
	d := newDesk(t, notebook)
	run := d.start("a", 0)
	delayed, err := d.flow.Using(workflow.Delay(time.Hour)).Start(t.Context(), d.Harness, "b", 0)
	d.must(err)
	before := d.stored()
	d.Advance(time.Second)
	for in, reason := range map[string]string{"step": "read_only", "wait": "read_only", "refuse": "declined"} {
		d.peek(run, in, "refused "+reason)
		d.edit(run, in, "refused "+reason)
	}
	d.peek(run, "", "=")
	d.edit(run, "error", "refused invalid")
	d.peek(run, "panic", "panicked")
	d.edit(run, "panic", "panicked")
	d.edit(run, "crash", "panicked")
	d.edit(run, "mistake", "refused would_park")
	d.edit(run, strings.Repeat("x", 512<<10), "refused too_large")
	d.peek(delayed, "", "refused not_ready")
	d.edit(delayed, "x", "refused not_ready")
	d.edit(d.run("c"), "x", "missing")
	d.edit(d.flow.OrStart(0).Run(d.Harness, "c"), "refuse", "refused declined")
	_, err = workflow.DefineQuery[string, string]("Edit").Ask(t.Context(), run, "x")
	d.expectOutcome("", err, "invalid")
	_, err = workflow.DefineUpdate[int, string]("Edit").Send(t.Context(), run, 1)
	d.expectOutcome("", err, "invalid")
	if after := d.stored(); after != before {
		t.Errorf("the runs have changed from\n%s to\n%s", before, after)
	}
	d.expectDone("")
}

func TestAReaderCannotChangeItsRun(t *testing.T) {
	var changes map[string]func()
	d := newDesk(t, func(d *desk, w *workflow.Run, _ int) (string, error) {
		timer := w.After(time.Hour)
		changes = map[string]func(){
			"SetStatus":         func() { w.SetStatus("x") },
			"SetAttribute":      func() { w.SetAttribute("x", "y") },
			"Patched":           func() { w.Patched("x") },
			"ShouldContinue":    func() { w.ShouldContinue() },
			"Continue":          func() { _ = workflow.Continue(w, 0) },
			"Compensate":        func() { undoWith(w, "x") },
			"Future.Compensate": func() { timer.Compensate(func(struct{}) {}) },
			"Cancel":            timer.Cancel,
			"AwaitStop":         func() { _ = timer.AwaitStop() },
			"First":             func() { _, _ = workflow.First(w, timer) },
			"All":               func() { _, _ = workflow.All(w, timer) },
			"Sleep":             func() { _ = w.Sleep(0) },
			"At":                func() { w.At(w.Now()) },
			"Await":             func() { _ = w.Await(w.Updating) },
			"Go":                func() { workflow.Go(w, sequence()) },
			"Start":             func() { workflow.Start(w, d.flow, "", 0) },
			"Transact":          func() { workflow.Transact(w) },
			"Poll":              func() { said.Poll(w) },
			"Next":              func() { said.Next(w) },
			"ReceiveUntil":      func() { _, _ = said.ReceiveUntil(w, w.Now()) },
			"SendTo":            func() { said.SendTo(w, d.flow, "b", "") },
			"SendToChild":       func() { said.SendToChild(w, timer, "") },
			"Answer":            func() { peek.Answer(w, nil) },
			"Handle":            func() { edit.Handle(w, nil, nil) },
		}
		try := func(name string) error {
			changes[name]()
			return nil
		}
		peek.Answer(w, func(name string) (string, error) { return "", try(name) })
		edit.Handle(w, try, func(*workflow.Run, string) (string, error) { return "", nil })
		return said.Receive(w, 0)
	})
	open, ended := d.start("a", 0), d.start("b", 0)
	d.say(ended, "end")
	for name := range changes {
		t.Run(name, func(t *testing.T) {
			d.t = t
			d.peek(open, name, "refused read_only")
			d.peek(ended, name, "refused read_only")
			d.edit(open, name, "refused read_only")
		})
	}
}

func TestTheErrorOfAnUpdateMatchesThatOfItsHandler(t *testing.T) {
	d := newDesk(t, notebook)
	run := d.start("a", 0)
	d.edit(run, "forever", "open")
	d.must(run.Cancel(t.Context()))
	_, err := edit.Send(t.Context(), run, "forever", ringactor.WithRequestID("forever"))
	if !errors.Is(err, workflow.ErrCancelled) || !errors.Is(err, ringactor.ErrRejected) || errors.Is(err, ringactor.ErrRefused) || errors.Is(err, workflow.ErrTimeout) {
		t.Errorf("a cancelled update returns %#v", err)
	}
	_, err = peek.Ask(t.Context(), run, "refuse")
	if _, ok := errors.AsType[*workflow.Error](err); !ok || !errors.Is(err, errDeclined) {
		t.Errorf("a refused query returns %#v", err)
	}
}

func TestARequestIDStandsForTheFirstUpdateThatWasAccepted(t *testing.T) {
	d := newDesk(t, notebook)
	run := d.start("a", 0)
	for _, c := range []struct {
		to       workflow.Target
		in, want string
	}{{run, "refuse", "refused declined"}, {run, "a", "=a"}, {run, "b", "=a"}, {d.flow.OrStart(0).Run(d.Harness, "a"), "a", "invalid"}} {
		result, err := edit.Send(t.Context(), c.to, c.in, ringactor.WithRequestID("same"))
		d.expectOutcome(result, err, c.want)
	}
	d.expectDone("a")
}

func TestAnUpdateTakesEffectOnceUnderItsID(t *testing.T) {
	d := newDesk(t, notebook)
	run := d.flow.OrStart(0).Run(d.Harness, "a")
	for range 2 {
		d.edit(run, "1s b", "open")
		d.edit(run, "a", "=a")
		d.edit(run, "no", "rejected no")
		d.edit(run, "large", "rejected bad_result")
	}
	d.Advance(time.Second)
	d.edit(run, "1s b", "=ab")
	if s := d.step(run, 4); s.Sort != workflow.Updated || s.Error == nil || s.Error.Reason != "no" {
		t.Errorf("the failed update is shown as %+v", s)
	}
	d.say(run, "continue")
	d.edit(run, "a", "=a")
	d.say(run, "end")
	d.edit(run, "1s b", "=ab")
	d.edit(d.run("a"), "late", "refused ended")
	d.expectDone("a b")
}

func TestTheCallersOfOpenHandlersLearnHowTheRunEnded(t *testing.T) {
	for _, c := range []struct{ end, later, working, waiting, done string }{
		{"return", "refused ended", "=.a", "rejected unfinished", "a"},
		{"continue", "busy", "rejected unfinished", "rejected unfinished", "a"},
		{"cancel", "refused ended", "rejected cancelled", "rejected cancelled", ""},
		{"kill", "refused ended", "rejected unfinished", "rejected unfinished", ""},
	} {
		t.Run(c.end, func(t *testing.T) {
			d := newDesk(t, notebook)
			run := d.start("a", 0)
			d.edit(run, "1s a", "open")
			d.edit(run, "forever", "open")
			switch c.end {
			case "cancel":
				d.must(run.Cancel(t.Context()))
			case "kill":
				d.must(run.Kill(t.Context()))
			default:
				d.say(run, c.end)
			}
			d.edit(run, "later", c.later)
			d.Advance(time.Second)
			d.edit(run, "1s a", c.working)
			d.edit(run, "forever", c.waiting)
			d.expectDone(c.done)
		})
	}
}

func TestAnUpdateOutlastsARollback(t *testing.T) {
	d := newDesk(t, notebook)
	run, newer := d.start("a", 0), d.body
	d.edit(run, "1s a", "open")
	d.body = func(w *workflow.Run, _ int) (string, error) { return said.Receive(w, 0) }
	d.peek(run, "", "refused no_replay")
	d.Advance(time.Second)
	d.expect(run, "parked the journal has the update Edit")
	d.edit(run, "b", "refused parked")
	d.body = newer
	d.Advance(time.Minute)
	d.edit(run, "1s a", "=a")
}

func TestCallersAndListsAgreeAfterARollback(t *testing.T) {
	d := newDesk(t, notebook)
	run, newer := d.start("a", 0), d.body
	expectListed := func(want workflow.Phase) {
		t.Helper()
		var got []workflow.Phase
		for status, err := range d.flow.List(t.Context(), d.Harness, workflow.Filter{}) {
			d.must(err)
			got = append(got, status.Phase)
		}
		if len(got) != 1 || got[0] != want {
			t.Errorf("the runs are listed as %v, want %s", got, want)
		}
	}
	d.edit(run, "a", "=a")
	text := "a"
	for i, target := range []workflow.Target{run, d.flow.OrStart(0).Run(d.Harness, "a")} {
		d.body = func(w *workflow.Run, _ int) (string, error) { return said.Receive(w, 0) }
		before, in := d.stored(), fmt.Sprint("b", i)
		d.peek(run, "", "refused no_replay: the run is running,")
		if after := d.stored(); after != before {
			t.Errorf("a query has changed the run to %s", after)
		}
		d.edit(target, in, "refused parked")
		expectListed(workflow.Parked)
		d.peek(run, "", "refused parked")
		d.edit(run, "a", "=a")

		d.body = newer
		d.Advance(time.Minute)
		expectListed(workflow.Running)
		d.peek(run, "", "="+text)
		text += in
		d.edit(target, in, "="+text)
	}
	d.body = func(*workflow.Run, int) (string, error) { panic("boom") }
	d.edit(d.flow.OrStart(0).Run(d.Harness, "new"), "a", "panicked")
	expectListed(workflow.Running)
}

// tally counts its updates one at a time, and continues when it should. Its timers fill the journal.
func tally(timers int) func(*desk, *workflow.Run, int) (string, error) {
	return func(_ *desk, w *workflow.Run, sum int) (string, error) {
		for i := 0; i < timers && sum == 0; i++ {
			w.After(time.Hour)
		}
		isLocked := false
		edit.Handle(w, nil, func(w *workflow.Run, in string) (string, error) {
			_ = w.Await(func() bool { return !isLocked && in != "forever" })
			before := sum
			isLocked = true
			err := w.Sleep(time.Second)
			sum, isLocked = before+1, false
			return fmt.Sprint(sum), err
		})
		_, _ = workflow.First(w, w.When(w.Updating))
		if err := w.Await(w.ShouldContinue); err != nil {
			return "", err
		}
		return "", workflow.Continue(w, sum)
	}
}

func TestShouldContinueWaitsForHandlers(t *testing.T) {
	d := newDesk(t, tally(199))
	run := d.start("a", 0)
	for _, in := range []string{"1", "2", "3"} {
		d.edit(run, in, "open")
	}
	d.Advance(3 * time.Second)
	d.edit(run, "4", "open")
	d.Advance(time.Second)
	for _, in := range []string{"1", "2", "3", "4"} {
		d.edit(run, in, "="+in)
	}
	if steps := d.status(run).Steps; steps != 2 {
		t.Errorf("the run has %d steps, want the 2 since it continued", steps)
	}
}

func TestHandlersCannotKeepARunFromContinuing(t *testing.T) {
	d := newDesk(t, tally(999))
	run := d.start("a", 0)
	d.edit(run, "forever", "open")
	d.edit(run, "1", "open")
	d.edit(run, "2", "busy")
	d.Advance(time.Second)
	d.edit(run, "forever", "rejected unfinished")
	d.edit(run, "2", "open")
	d.Advance(time.Second)
	d.edit(run, "2", "=2")

	d = newDesk(t, tally(2000))
	d.edit(d.start("full", 0), "1", "refused too_large")
}

func TestOpenUpdatesAndTheirResultsHaveLimits(t *testing.T) {
	await.Medium(t)
	d := newDesk(t, func(_ *desk, w *workflow.Run, _ int) (string, error) {
		ready := w.After(time.Second)
		edit.Handle(w, nil, func(*workflow.Run, string) (string, error) {
			_, err := ready.Get()
			return strings.Repeat(" ", 16<<10-len(`""`)), err
		})
		return said.Receive(w, 0)
	})
	run := d.start("a", 0)
	for i := range 256 {
		d.edit(run, fmt.Sprint(i), "open")
	}
	d.edit(run, "more", "busy")
	d.Advance(time.Second)
	d.edit(run, "63", "=")
	d.edit(run, "64", "rejected bad_result")
	d.edit(run, "more", "=")
}

func TestRetryKeepsAFailureThatAValidatorHasSeen(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, _ int) (string, error) {
		_, err := sequence("no")(w)
		_, _ = notebook(d, w, 0)
		return "", err
	})
	run := d.start("a", 0)
	d.edit(run, "forever", "open")
	d.say(run, "end")
	d.expectNoRetry(run)
}

func TestTheHarnessFailsAnUpdateWhoseResultDiffersInAReplay(t *testing.T) {
	calls := 0
	s := newShop(t, func(_ *shop, w *workflow.Run, _ int) (string, error) {
		edit.Handle(w, nil, func(*workflow.Run, string) (string, error) {
			calls++
			return fmt.Sprint(calls), nil
		})
		return said.Receive(w, 0)
	}, workflow.Updates(edit))
	if _, err := edit.Send(t.Context(), s.start("a", 0), ""); err == nil || len(s.failures) == 0 {
		t.Errorf("the update returns %v, and the test fails with %q", err, s.failures)
	}
	s.failures = nil
}
