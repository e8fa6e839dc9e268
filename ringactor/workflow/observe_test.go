package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// logbook is a test that keeps the lines of the run "a".
type logbook struct {
	*testing.T
	lines []string
}

func (l *logbook) Logf(format string, args ...any) {
	if line, ok := strings.CutPrefix(fmt.Sprintf(format, args...), `flow "a": INFO `); ok {
		l.lines = append(l.lines, line)
	}
}

// expect compares the lines since its last call.
func (l *logbook) expect(want string) {
	l.Helper()
	if got := strings.Join(l.lines, ", "); got != want {
		l.Errorf("logged %q, want %q", got, want)
	}
	l.lines = nil
}

// newLoggingRig has an activity that fails twice for "flaky", and refuses "no" while the rig is down.
func newLoggingRig(t *testing.T, f body, options ...workflow.Option) (*rig, *logbook) {
	r, log, failures := newRig(t, f, options...), &logbook{T: t}, 0
	r.Harness = ringactor.NewHarness(log, r.flow.With(work.Implement(func(_ context.Context, _, in string) (string, error) {
		if in == "flaky" && failures < 2 {
			failures++
			return "", errors.New("not now")
		}
		if in == "no" && r.down {
			return "", ringactor.Refuse("no", "never")
		}
		return in, nil
	})))
	return r, log
}

func TestALoggerIsSilentInReplays(t *testing.T) {
	const round = "0, 1, 2, 3, 4, 5, 6, 7, 8, 9, end"
	for isOld, want := range map[bool]string{false: round + ", " + round, true: "end"} {
		r, log := newLoggingRig(t, func(w *workflow.Run, in int) (string, error) {
			defer w.Logger().Info("end")
			for i := range 10 {
				w.Logger().Info(fmt.Sprint(i))
				_, _ = workflow.Do(w, work, "x").Get()
			}
			if in > 0 {
				return "", workflow.Continue(w, 0)
			}
			return said.Receive(w, 0)
		})
		var run workflow.Handle[string]
		if isOld { // it waits for its signal, and hasn't stored how far it has logged
			run = r.resume("logger-level-4", "a")
		} else {
			run = r.start("a", 1)
		}
		r.expect(run, "running")
		r.say(run, "done")
		log.expect(want)
	}
}

func TestALoggerInBranchesQueriesAndUpdates(t *testing.T) {
	peek, poke := workflow.DefineQuery[int, int]("Peek"), workflow.DefineUpdate[int, int]("Poke")
	r, log := newLoggingRig(t, func(w *workflow.Run, _ int) (string, error) {
		say := func(text string) error {
			w.Logger().Info(text)
			return nil
		}
		peek.Answer(w, func(int) (int, error) { return 0, say("query") })
		poke.Handle(w, func(int) error { return say("validator") }, func(*workflow.Run, int) (int, error) { return 0, say("update") })
		for _, d := range []time.Duration{time.Hour, time.Minute} {
			workflow.Go(w, func(w *workflow.Run) (int, error) {
				defer w.Logger().Info(d.String())
				return 0, w.Sleep(d)
			})
		}
		return said.Receive(w, 0)
	}, workflow.Queries(peek), workflow.Updates(poke))
	run := r.start("a", 0)
	for range 2 {
		_, err := peek.Ask(t.Context(), run, 0)
		r.must(err)
		_, err = poke.Send(t.Context(), run, 0)
		r.must(err)
		r.Advance(30 * time.Minute)
	}
	log.expect("update, 1m0s, update, 1h0m0s")
}

func TestALoggerRepeatsNothingAfterAPanicOrARetry(t *testing.T) {
	isFixed := false
	r, log := newLoggingRig(t, func(w *workflow.Run, _ int) (string, error) {
		if isFixed {
			w.Logger().Info("added")
		}
		_, _ = workflow.Do(w, work, "x").Get()
		cart := []string{"milk"}
		w.Logger().WithGroup("g").With("n", 1).Info("before", slog.Group("h", "cart", cart))
		cart[0] = "changed"
		if !isFixed {
			panic("a bug")
		}
		w.Logger().Info("after")
		_, err := workflow.Do(w, work, "no").Get()
		w.Logger().Info("outcome", "error", err)
		return "", err
	})
	run := r.start("a", 0)
	r.say(run, "unread")
	r.Advance(time.Minute)
	log.expect("before g.n=1 g.h.cart=[milk]")
	isFixed = true
	r.Advance(time.Minute)
	log.expect("after, outcome error=never")
	r.down = false
	r.must(run.Retry(t.Context()))
	log.expect("outcome error=<nil>")
}

func TestTheLinesOfATurnAreBounded(t *testing.T) {
	for size, want := range map[int]int{1: 1000, 1 << 10: 256} {
		r, log := newLoggingRig(t, func(w *workflow.Run, _ int) (string, error) {
			for range 1001 {
				w.Logger().Info(strings.Repeat("x", size))
			}
			return workflow.Do(w, work, "x").Get()
		})
		r.expect(r.start("a", 0), "completed")
		if len(log.lines) != want {
			t.Errorf("%d lines of %d bytes, want %d", len(log.lines), size, want)
		}
	}
}

func TestAStepKeepsItsFailedAttempts(t *testing.T) {
	r, _ := newLoggingRig(t, func(w *workflow.Run, _ int) (string, error) { return workflow.Do(w, work, "flaky").Get() })
	run := r.start("a", 0)
	r.Advance(time.Minute)
	if steps, err := run.Steps(t.Context()); err != nil || steps[0].Result == "" || steps[0].Attempts != 2 || !strings.HasSuffix(steps[0].LastError, "not now") {
		t.Errorf("the steps are %+v: %v", steps, err)
	}
}

func TestALoggerRepeatsNothingWhenACancellationPassesALimit(t *testing.T) {
	r, log := newLoggingRig(t, func(w *workflow.Run, _ int) (string, error) {
		workflow.Do(w, work, "x")
		w.Logger().Info("once")
		return workflow.Do(w, work, strings.Repeat("x", 512<<10)).Get()
	})
	r.must(r.start("a", 0).Cancel(t.Context()))
	log.expect("once")
}

func TestALoggerIsSilentWhileTheFunctionDoesNotMatchTheJournal(t *testing.T) {
	isRolledBack := false
	r, log := newLoggingRig(t, func(w *workflow.Run, _ int) (string, error) {
		if !isRolledBack {
			_ = w.Sleep(time.Minute)
		}
		w.Logger().Info("once")
		return "", nil
	})
	run := r.start("a", 0)
	isRolledBack = true
	r.expect(run, "parked")
	isRolledBack = false
	r.Advance(time.Hour)
	log.expect("once")
}
