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

func TestAHandleStaysWithItsRun(t *testing.T) {
	d, ctx := newDesk(t, func(_ *desk, w *workflow.Run, in int) (string, error) {
		if in == 0 {
			return "", workflow.Continue(w, 1)
		}
		peek.Answer(w, func(string) (string, error) { return fmt.Sprint(in), nil })
		edit.Handle(w, nil, func(w *workflow.Run, in string) (string, error) { return sequence(in)(w) })
		return said.Receive(w, 0)
	}), t.Context()
	old := d.start("a", 0)
	following, err := d.flow.OrStart(0).Start(ctx, d.Harness, "a", 0)
	d.must(err)
	d.edit(old, "once", "=once")
	d.edit(d.run("a"), "once", "=once") // the request id holds for both sorts of handle
	d.say(old, "first")
	next := d.startUsing("a", 2, workflow.ReuseID())
	d.edit(old, "stray", "missing")
	d.peek(old, "", "missing")
	_, ofStatus := old.Status(ctx)
	_, ofSteps := old.Steps(ctx)
	for _, err := range []error{ofStatus, ofSteps, said.Send(ctx, old, "stray"), old.Cancel(ctx), old.Kill(ctx), old.Retry(ctx)} {
		d.expectOutcome("", err, "missing")
	}
	d.peek(following, "", "=2")
	d.say(following, "second")
	d.expect(next, "completed second")
	d.expectDone("once")
	result, err := old.Result(ctx)
	d.expectOutcome(result, err, "missing")
}

func TestExecuteNeverReturnsAnotherCallersResult(t *testing.T) {
	r := newRig(t, func(_ *workflow.Run, in int) (string, error) { return fmt.Sprint(in), nil })
	execute := func(in int) (string, error) {
		return r.flow.Using(workflow.ReuseID(), workflow.RequestID(fmt.Sprint(in))).Execute(t.Context(), r.Harness, "a", in)
	}
	for i, want := range []string{"0", "1", "", "1"} { // each caller repeats its request
		got, err := execute(i % 2)
		if isGone := errors.Is(err, ringactor.ErrNotFound) && errors.Is(err, ringactor.ErrRejected); got != want || isGone != (want == "") {
			t.Errorf("request %d: got %q and %v, want %q", i, got, err, want)
		}
	}
}

func TestExecuteSaysThatAnErasedIDStartsNothing(t *testing.T) {
	r := newRig(t, func(*workflow.Run, int) (string, error) { return "", nil })
	r.start("a", 0)
	r.must(r.flow.Erase(t.Context(), r.Harness, "a"))
	if _, err := r.flow.Execute(t.Context(), r.Harness, "a", 0); !errors.Is(err, workflow.ErrErased) || !errors.Is(err, ringactor.ErrRefused) {
		t.Errorf("got %v, want a refusal", err)
	}
}

func TestAFailedRunNeverLooksLikeARefusedStart(t *testing.T) {
	for _, failure := range []*workflow.Error{workflow.ErrConflict, workflow.ErrErased, {Reason: "too_large", Text: "the input has grown"}} {
		r := newRig(t, func(*workflow.Run, int) (string, error) { return "", failure })
		for range 2 { // the second call finds the run ended
			_, err := r.flow.Execute(t.Context(), r.Harness, "a", 0)
			if !errors.Is(err, failure) || errors.Is(err, ringactor.ErrRefused) || errors.Is(err, ringactor.ErrTooLarge) {
				t.Errorf("got %#v, want only the run's failure %q", err, failure.Reason)
			}
		}
	}
}

func TestARetriedParentLeavesAnotherCallersRunAlone(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
		if in == 0 {
			return workflow.Start(w, d.flow, "child", 1).Get()
		}
		return sequence("no")(w)
	})
	parent := d.start("a", 0)
	other := d.startUsing("child", 1, workflow.ReuseID())
	d.down = false
	d.must(parent.Retry(t.Context()))
	d.expect(parent, "no longer exists")
	d.expect(other, "failed")
	d.expectDone("")
}

func digest(_ *desk, w *workflow.Run, _ int) (string, error) { return sequence("slow" + drain(w))(w) }

func (d *desk) add(texts ...string) {
	d.t.Helper()
	for _, text := range texts {
		d.must(said.Send(d.t.Context(), d.flow.OrStart(0).Run(d.Harness, "a"), text))
	}
}

func TestAReplacedRunLeavesItsUnreadSignalsAsADeadLetter(t *testing.T) {
	d := newDesk(t, digest, workflow.Retention(time.Hour))
	d.add("1", "2", "3")
	d.Advance(time.Minute)
	d.add("4")
	d.Advance(2 * time.Hour)
	retry := &protocol.ResolvePending{Selection: &protocol.Selection{Key: "a"}}
	d.operate("flow", retry) // there is no run to take them
	d.expectStuck("unread signals (2)")
	d.body = func(w *workflow.Run, _ int) (string, error) { return joined(w, said.Next(w), said.Next(w)) }
	run := d.start("a", 0)
	d.operate("flow", retry)
	d.expect(run, "completed 2+3")
	d.expectStuck("")
}

func TestForwardSignalsLosesNone(t *testing.T) {
	d, want := newDesk(t, digest, workflow.ForwardSignals()), ""
	for i := range 100 {
		want += fmt.Sprint(i, ",")
		d.add(fmt.Sprint(i, ","))
		d.Advance(3 * time.Second)
	}
	d.Advance(time.Minute)
	if got := strings.ReplaceAll(strings.Join(d.done, ""), "slow", ""); got != want {
		t.Errorf("the mails had %s", got)
	}
	d.expectStuck("")
}

func TestForwardSignalsHasItsBounds(t *testing.T) {
	for name, c := range map[string]struct {
		act  func(*desk)
		done string
	}{
		"once":      {func(d *desk) { d.add("2") }, "slow1 slow"},
		"no start":  {func(d *desk) { d.say(d.run("a"), "2") }, "slow1"},
		"cancelled": {func(d *desk) { d.add("2"); d.must(d.run("a").Cancel(t.Context())) }, "slow1"},
		"killed":    {func(d *desk) { d.add("2"); d.must(d.run("a").Kill(t.Context())) }, "slow1"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t, func(_ *desk, w *workflow.Run, in int) (string, error) {
				return sequence([]string{"slow", "slow1"}[in])(w)
			}, workflow.ForwardSignals())
			d.start("a", 1)
			c.act(d)
			d.Advance(time.Hour)
			d.expectDone(c.done)
			d.expectUnread(d.run("a"), "map[Said:1]")
		})
	}
}

func TestForwardSignalsFindsOneThatWasPassedOver(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
		if in == 0 {
			return drain(w), nil
		}
		said.Next(w)
		text, _ := said.Receive(w, 0)
		return sequence("slow" + text)(w)
	}, workflow.ForwardSignals(), workflow.EagerSignals())
	d.start("a", 1)
	d.add("1", "2", "3")
	d.Advance(time.Minute)
	d.expect(d.run("a"), "completed 13")
}

func TestAParentThatWasCutOffRejoinsOnlyItsOwnChild(t *testing.T) {
	replace := func(d *desk) { d.startUsing("child", 1, workflow.ReuseID()) }
	finish := func(d *desk) { d.say(d.run("child"), "other") }
	start := func(d *desk) { d.start("child", 1) }
	expire := func(d *desk) { d.Advance(2 * time.Hour) }
	type acts []func(*desk)
	for name, c := range map[string]struct {
		before, after acts
		want          string
	}{
		"started":             {nil, nil, "completed own"},
		"joined":              {acts{start}, nil, "completed own"},
		"joined a successor":  {acts{start, finish, replace}, nil, "completed own"},
		"open successor":      {nil, acts{replace}, "no longer exists"},
		"ended successor":     {nil, acts{replace, finish}, "no longer exists"},
		"joined and replaced": {acts{start}, acts{replace, finish}, "no longer exists"},
		"open after expiry":   {nil, acts{expire, start}, "no longer exists"},
		"ended after expiry":  {nil, acts{expire, start, finish}, "no longer exists"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
				if in == 0 {
					return workflow.Start(w, d.flow, "child", 1).Get()
				}
				return said.Receive(w, 0)
			}, workflow.Retention(time.Hour))
			if len(c.before) > 0 { // only an older run joins a child that exists
				d.olderRun()
			}
			for _, act := range c.before {
				act(d)
			}
			d.Advance(time.Second)
			parent := d.start("a", 0) // a repeated start does nothing
			d.purgeRuns("a")
			d.say(d.run("child"), "own")
			for _, act := range c.after {
				act(d)
			}
			d.must(parent.Retry(t.Context()))
			d.expect(parent, c.want)
			if d.status(parent).Phase == workflow.Failed { // a retry of the lost step must not adopt that run either
				d.must(parent.Retry(t.Context()))
				d.expect(parent, c.want)
			}
		})
	}
}

// keptLog collects what a harness logs.
type keptLog struct {
	*testing.T
	text string
}

func (l *keptLog) Logf(format string, args ...any) { l.text += fmt.Sprintf(format, args...) }

func TestARunWithUnreadSignalsExpiresOnTimeAndLogsThem(t *testing.T) {
	f := func(w *workflow.Run, _ int) (string, error) { return "", w.Sleep(time.Minute) }
	r, log := &rig{t: t, flow: workflow.Define("flow", f, workflow.Signals(said), workflow.Retention(time.Hour))}, &keptLog{T: t}
	r.Harness = ringactor.NewHarness(log, r.flow.Kind)
	r.start("quiet", 0)
	r.must(said.Send(t.Context(), r.start("a", 0), "secret"))
	r.Advance(62 * time.Minute)
	if strings.Count(log.text, "expired with unread signals") != 1 || !strings.Contains(log.text, "Said:1") || strings.Contains(log.text, "secret") {
		t.Errorf("the log has %q", log.text)
	}
	r.expectStuck("")
	r.expect(r.start("a", 1), "running")
}
