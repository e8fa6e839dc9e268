package workflow_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

type body = func(w *workflow.Run, in int) (string, error)

var (
	work = ringactor.DefineActivity[string, string]("Work")
	more = ringactor.DefineActivity[string, string]("More")
	said = workflow.DefineSignal[string]("Said")

	counters = ringactor.Define[int]("counter")
	count    = ringactor.Handle(counters, "Count", func(_ *ringactor.Turn, sum *int, n int) (int, error) {
		*sum += n
		return *sum, nil
	})
)

// rig has one workflow, whose function a test can replace as a deployment would.
type rig struct {
	*ringactor.Harness
	t    *testing.T
	flow *workflow.Workflow[int, string]
	body body
	done []string // by activities
	down bool     // activities whose input begins with "no" are refused
}

// newRig has activities that return their input. Those for "hang" keep failing.
func newRig(t *testing.T, f body, options ...workflow.Option) *rig {
	r := &rig{t: t, body: f, down: true}
	r.flow = workflow.Define("flow", func(w *workflow.Run, in int) (string, error) { return r.body(w, in) }, append(options, workflow.Signals(said))...)
	do := func(_ context.Context, _, in string) (string, error) {
		switch {
		case in == "hang":
			return "", errors.New("not now")
		case strings.HasPrefix(in, "no") && r.down:
			return "", ringactor.Refuse("no", "not %s", in)
		}
		r.done = append(r.done, in)
		return in, nil
	}
	r.Harness = ringactor.NewHarness(t, counters.Kind, r.flow.With(work.Implement(do), more.Implement(do)))
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) start(id string, in int) workflow.Handle[string] {
	r.t.Helper()
	run, err := r.flow.Start(r.t.Context(), r.Harness, id, in)
	r.must(err)
	return run
}

func (r *rig) say(run workflow.Handle[string], text string) {
	r.must(said.Send(r.t.Context(), run, text))
}

// expect looks for want in the run's phase, followed by its problem, its result or its error.
func (r *rig) expect(run workflow.Handle[string], want string) {
	r.t.Helper()
	status, err := run.Status(r.t.Context())
	r.must(err)
	got := fmt.Sprint(status.Phase, " ", status.Text, status.Problem)
	if result, err := run.Result(r.t.Context()); !errors.Is(err, ringactor.ErrUnknownOutcome) {
		got += fmt.Sprint(result, " ", err)
	}
	if !strings.Contains(got, want) {
		r.t.Errorf("run %s is %q, want %q", status.ID, got, want)
	}
}

func (r *rig) expectDone(want string) {
	r.t.Helper()
	if got := strings.Join(r.done, " "); got != want {
		r.t.Errorf("the activities were %q, want %q", got, want)
	}
}

func TestARunTakesEachStepOnceAndThenExpires(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, in int) (string, error) {
		began, lucky := w.Now(), w.Rand().IntN(1000)
		sum, _ := workflow.Call(w, count, "c", in).Get()
		both, _ := workflow.All(w, workflow.Do(w, work, "a"), workflow.Do(w, work, fmt.Sprint(lucky)))
		w.SetStatus("asleep")
		_ = w.Sleep(time.Hour)
		early, _ := said.Receive(w, time.Minute)
		_, err := said.Receive(w, time.Minute)
		return fmt.Sprint(sum, both[1] == fmt.Sprint(lucky), early, w.Now().Sub(began), errors.Is(err, workflow.ErrTimeout)), nil
	}, workflow.Retention(time.Hour))
	run := r.start("a", 5)
	r.start("a", 5)
	if _, err := r.flow.Start(t.Context(), r.Harness, "a", 6); !errors.Is(err, workflow.ErrConflict) {
		t.Errorf("another input: %v", err)
	}
	r.say(run, " early ")
	r.expect(run, "running asleep")
	r.Advance(61 * time.Minute)
	r.expect(run, "completed asleep5 true early 1h1m0s true <nil>")
	steps, err := run.Steps(t.Context())
	if len(r.done) != 2 || err != nil || fmt.Sprint(steps[0].Sort, " ", steps[0].Name, " ", steps[0].Result) != "call go.counter.Count 5" {
		t.Errorf("the activities were %q, and the steps %+v: %v", r.done, steps, err)
	}
	if err := said.Send(t.Context(), run, "late"); ringactor.RefusalReason(err) != "ended" {
		t.Errorf("a signal after the end: %v", err)
	}
	if err := workflow.DefineSignal[int]("Other").Send(t.Context(), run, 1); !errors.Is(err, ringactor.ErrInvalid) {
		t.Errorf("an unknown signal: %v", err)
	}
	r.Advance(time.Hour)
	if _, err := run.Result(t.Context()); !errors.Is(err, ringactor.ErrNotFound) {
		t.Errorf("after its retention: %v", err)
	}
}

// The first entries of a journal are in the state, until there are too many or one is too large.
func TestAJournalGoesOnInItems(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, large int) (all string, _ error) {
		for i := range 12 {
			in := fmt.Sprint(i)
			if i == large {
				in += strings.Repeat(" ", 300)
			}
			out, _ := workflow.Do(w, work, in).Get()
			all += strings.TrimSpace(out)
		}
		last, err := workflow.Do(w, work, "no").Get()
		return all + last, err
	})
	for _, large := range []int{0, 3, 7, 12} {
		r.down = true
		run := r.start(fmt.Sprint(large), large)
		r.down = false
		r.must(run.Retry(t.Context()))
		r.expect(run, "completed 01234567891011no")
	}
}

func TestFirstIsTheSameInEveryReplay(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, _ int) (string, error) {
		slow, quick := w.After(time.Hour), w.After(time.Minute)
		first, _ := workflow.First(w, slow, quick)
		_ = w.Sleep(2 * time.Hour)
		again, _ := workflow.First(w, slow, quick)
		return fmt.Sprint(first, again), nil
	})
	run := r.start("a", 0)
	r.Advance(3 * time.Hour)
	r.expect(run, "completed 1 1")
}

func TestCompensationsRunBackwardsAfterAFailureOrACancellation(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, in int) (string, error) {
		for _, undo := range []string{"undo-1", "no undo", "undo-3"} {
			w.Compensate(func() { workflow.Do(w, work, undo) })
		}
		return workflow.Do(w, work, []string{"no way", "hang", "fine"}[in]).Get()
	})
	failed := r.start("failed", 0)
	r.expect(failed, "failed  not no way\na compensation has failed, too: not no undo")
	r.expectDone("undo-3 undo-1")
	r.down = false
	r.must(failed.Retry(t.Context()))
	r.expectDone("undo-3 undo-1 no undo")
	if err := failed.Retry(t.Context()); ringactor.RefusalReason(err) != "not_retryable" {
		t.Errorf("a retry after compensations: %v", err)
	}
	r.done = nil
	cancelled, killed := r.start("cancelled", 1), r.start("killed", 1)
	r.must(errors.Join(cancelled.Cancel(t.Context()), cancelled.Cancel(t.Context()), killed.Kill(t.Context())))
	r.expect(cancelled, "cancelled  it was cancelled")
	r.expect(killed, "killed  the run was killed")
	r.expect(r.start("fine", 2), "completed fine")
	r.expectDone("undo-3 no undo undo-1 fine")
	r.Advance(time.Second)
	r.expectStuck("")
}

func TestChildrenEndWithTheirParent(t *testing.T) {
	var r *rig
	r = newRig(t, func(w *workflow.Run, depth int) (string, error) {
		if depth == 0 {
			return said.Receive(w, 0)
		}
		return workflow.Start(w, r.flow, w.ID()+"/", depth-1).Get()
	})
	leaf := func(id string) workflow.Handle[string] { return r.flow.Run(r.Harness, id+"//") }
	told, cancelled, killed := r.start("a", 2), r.start("b", 2), r.start("c", 2)
	r.say(leaf("a"), "hello")
	r.must(errors.Join(cancelled.Cancel(t.Context()), killed.Kill(t.Context())))
	r.expect(told, "completed hello")
	r.expect(cancelled, "cancelled")
	r.expect(leaf("b"), "cancelled")
	r.expect(leaf("c"), "killed")
}

func TestDeferredFunctionsAndRecoverHaveNoEffectWhileARunWaits(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, _ int) (result string, _ error) {
		defer workflow.Do(w, work, "deferred")
		defer func() {
			if recover() != nil {
				result = "recovered"
			}
		}()
		return said.Receive(w, 0)
	})
	run := r.start("a", 0)
	r.expect(run, "running")
	r.expectDone("")
	r.say(run, "hello")
	r.expect(run, "completed hello")
	r.expectDone("deferred")
}

func TestContinueKeepsUnreadSignalsAndWaiters(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, heard int) (string, error) {
		if heard == 0 {
			_ = w.Sleep(time.Minute)
		}
		if text, _ := said.Receive(w, time.Hour); text != "stop" {
			return "", workflow.Continue(w, heard+1)
		}
		return fmt.Sprint(heard), nil
	})
	run := r.start("a", 0)
	r.expect(run, "running")
	for _, text := range []string{"a", "b", "c", "stop"} {
		r.say(run, text)
	}
	r.Advance(time.Minute)
	r.expect(run, "completed 3")
	r.start("a", 0) // it still knows its first input
}

func TestARunAtItsLimitNamesContinue(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, steps int) (string, error) {
		for range steps {
			w.After(time.Hour)
		}
		return "", nil
	})
	r.expect(r.start("at", 2000), "completed")
	r.expect(r.start("above", 2001), "parked the run has reached its limit of 2000 steps or 8 MiB of journal: use Continue")
}

func workThenWait(first *ringactor.TypedActivity[string, string], patch bool) body {
	return func(w *workflow.Run, _ int) (string, error) {
		_, _ = workflow.Do(w, first, "first").Get()
		if patch && w.Patched("extra") {
			workflow.Do(w, more, "extra-"+w.ID())
		}
		return said.Receive(w, 0)
	}
}

func TestARunThatNoLongerMatchesIsParkedUntilAFix(t *testing.T) {
	for name, broken := range map[string]body{
		"but the function asks for the activity go.More": workThenWait(more, false),
		"doesn't get that far":                           func(*workflow.Run, int) (string, error) { return "", nil },
		"waits before that step":                         func(w *workflow.Run, _ int) (string, error) { return said.Receive(w, 0) },
		"the function panicked":                          func(*workflow.Run, int) (string, error) { panic("oops") },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, workThenWait(work, false))
			run := r.start("a", 0)
			r.body = broken
			r.say(run, "kept")
			r.Advance(time.Hour)
			r.expect(run, name)
			if stuck := r.Stuck(); len(stuck) != 1 || !strings.Contains(stuck[0], name) {
				t.Errorf("stuck are %q", stuck)
			}
			r.body = workThenWait(work, false)
			r.Advance(time.Minute)
			r.expect(run, "completed kept")
			r.expectDone("first")
		})
	}
}

func TestAPatchAppliesToRunsThatHaveNotPassedIt(t *testing.T) {
	r := newRig(t, workThenWait(work, false))
	old := r.start("old", 0)
	r.body = workThenWait(work, true)
	fresh := r.start("new", 0)
	r.say(old, "a")
	r.say(fresh, "b")
	r.expect(old, "completed a")
	r.expect(fresh, "completed b")
	r.expectDone("first first extra-new")
}

func TestAFailedRunGoesOnFromItsFailedSteps(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, complain int) (string, error) {
		timer := w.After(time.Hour)
		all, err := workflow.All(w, workflow.Do(w, work, "no luck"), workflow.Do(w, work, "beside"), workflow.Do(w, work, "nor here"))
		if err != nil && complain == 1 {
			workflow.Do(w, more, "complain")
		}
		if err == nil {
			_, err = timer.Get()
		}
		return strings.Join(all, ", "), err
	})
	run, complained := r.start("a", 0), r.start("b", 1)
	r.expect(run, "failed  not no luck")
	r.down = false
	r.must(run.Retry(t.Context()))
	if err := complained.Retry(t.Context()); ringactor.RefusalReason(err) != "not_retryable" {
		t.Errorf("a retry that would forget a step: %v", err)
	}
	r.expect(run, "running")
	r.Advance(time.Hour)
	r.expect(run, "completed no luck, beside, nor here")
	r.expectDone("beside beside complain no luck nor here")
}

func TestARetryReachesTheChildThatHasFailed(t *testing.T) {
	var r *rig
	r = newRig(t, func(w *workflow.Run, depth int) (string, error) {
		if depth > 0 {
			return workflow.Start(w, r.flow, w.ID()+"/", depth-1).Get()
		}
		if w.ID() == "undone/" {
			w.Compensate(func() { workflow.Do(w, work, "undo") })
		}
		return workflow.Do(w, work, "no luck").Get()
	})
	run, undone := r.start("a", 2), r.start("undone", 1)
	r.expect(run, "failed  not no luck")
	r.down = false
	r.must(errors.Join(run.Retry(t.Context()), undone.Retry(t.Context())))
	r.expect(run, "completed no luck")
	r.expect(undone, `failed  the child "undone/" can't be retried`)
	r.expectDone("undo no luck")
}

func TestTheStatusShowsThatASleepingRunNoLongerMatches(t *testing.T) {
	r := newRig(t, workThenWait(work, false))
	run := r.start("a", 0)
	r.body = workThenWait(more, false)
	r.expect(run, "parked the journal has the activity go.Work")
	r.body = workThenWait(work, false)
	r.Advance(time.Minute)
	r.expect(run, "running")
}

func TestAScheduleStartsRuns(t *testing.T) {
	r := newRig(t, func(_ *workflow.Run, in int) (string, error) { return fmt.Sprint(in), nil })
	if err := r.flow.Schedule(t.Context(), r.Harness, "nightly", "soon", 7); !errors.Is(err, ringactor.ErrInvalid) {
		t.Errorf("a wrong expression: %v", err)
	}
	r.must(r.flow.Schedule(t.Context(), r.Harness, "nightly", "0 2 * * *", 7))
	r.Advance(48 * time.Hour)
	r.must(r.flow.Schedule(t.Context(), r.Harness, "nightly", "", 0))
	r.Advance(48 * time.Hour)
	var ids []string
	for status, err := range r.flow.Runs(t.Context(), r.Harness) {
		r.must(err)
		r.expect(r.flow.Run(r.Harness, status.ID), "completed 7")
		ids = append(ids, status.ID)
	}
	if got := strings.Join(ids, " "); got != "nightly/2000-01-01T02:00Z nightly/2000-01-02T02:00Z" {
		t.Errorf("the runs are %s", got)
	}
}

// testdata/export.jsonl is golden data: a run of workThenWait at version 1, as "kinds export" has written it.
// testdata/short.jsonl is the same run with its journal in its state.
func TestReplayChecksExportedRuns(t *testing.T) {
	for _, file := range []string{"export.jsonl", "short.jsonl"} {
		t.Run(file, func(t *testing.T) { checkReplay(t, "testdata/"+file) })
	}
}

func checkReplay(t *testing.T, file string) {
	export, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		flow *workflow.Workflow[int, string]
		want string
	}{
		{workflow.Define("flow", workThenWait(work, true)), "<nil>"},
		{workflow.Define("flow", workThenWait(more, false)), `run "a": the journal has the activity go.Work as step 0`},
		{workflow.Define("flow", workThenWait(more, false), workflow.Earlier(1, workThenWait(work, false))), "<nil>"},
		{workflow.Define("flow", workThenWait(more, false), workflow.Earlier(2, workThenWait(work, false))), "the run has version 1"},
		{workflow.Define("other", workThenWait(work, true)), "want go.other.State"},
	} {
		if got := fmt.Sprint(c.flow.Replay(bytes.NewReader(export))); !strings.Contains(got, c.want) {
			t.Errorf("the result is %s, want %s", got, c.want)
		}
	}
}

// BenchmarkStep measures one step in runs of several lengths. The harness replays each turn twice.
func BenchmarkStep(b *testing.B) {
	for _, steps := range []int{10, 100, 1000} {
		b.Run(fmt.Sprint(steps), func(b *testing.B) {
			flow := workflow.Define("flow", func(w *workflow.Run, _ int) (out string, err error) {
				for i := 0; i < steps && err == nil; i++ {
					out, err = workflow.Do(w, work, "a").Get()
				}
				return out, err
			})
			h := ringactor.NewHarness(b, flow.With(work.Implement(func(_ context.Context, _, in string) (string, error) { return in, nil })))
			for i := 0; b.Loop(); i++ {
				if _, err := flow.Execute(b.Context(), h, fmt.Sprint(i), 0); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*steps), "µs/step")
		})
	}
}
