package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var (
	peek  = workflow.DefineQuery[string, string]("Peek")
	edit  = workflow.DefineUpdate[string, string]("Edit")
	beat  = ringactor.DefineActivity[int, int]("Beat")
	beats = ringactor.DefineProgress[int](beat)
)

// desk is a rig with a query, an update, activities that take time, and an actor whose turns a test writes.
type desk struct {
	*rig
	inTurn func(func(*ringactor.Turn)) error
}

func newDesk(t *testing.T, f func(*desk, *workflow.Run, int) (string, error), options ...workflow.Option) *desk {
	d := &desk{rig: &rig{t: t, down: true}}
	d.body = func(w *workflow.Run, in int) (string, error) { return f(d, w, in) }
	options = append(options, workflow.Signals(said), workflow.Queries(peek), workflow.Updates(edit))
	d.flow = workflow.Define("flow", func(w *workflow.Run, in int) (string, error) { return d.body(w, in) }, options...)
	var next func(*ringactor.Turn)
	clerks := ringactor.Define[int]("clerk")
	act := ringactor.Handle(clerks, "Act", func(t *ringactor.Turn, _ *int, _ int) (int, error) {
		next(t)
		return 0, nil
	})
	d.inTurn = func(f func(*ringactor.Turn)) error {
		next = f
		_, err := act.Request(t.Context(), d.Harness, "c", 0)
		return err
	}
	kind := d.flow.With(work.Implement(d.work, ringactor.MaxAttempts(5)), beat.Implement(d.beat))
	d.Harness = ringactor.NewHarnessWith(t, ringactor.HarnessOptions{}, counters.Kind, clerks.Kind, kind)
	return d
}

// work takes ten seconds for an input that begins with "slow", even if it is cancelled.
func (d *desk) work(ctx context.Context, _, in string) (string, error) {
	switch {
	case in == "flaky" && d.down:
		return "", fmt.Errorf("error %d", ringactor.ActivityOf(ctx).Number)
	case strings.HasPrefix(in, "no") && d.down:
		return "", ringactor.Refuse("no", "not %s", in)
	case strings.HasPrefix(in, "slow"):
		_ = boundary.SleepOf(ctx)(context.WithoutCancel(ctx), 10*time.Second)
	}
	d.done = append(d.done, in)
	return in, nil
}

// beat counts one number a second, and hangs after six in each attempt.
func (d *desk) beat(ctx context.Context, _ string, goal int) (int, error) {
	from, _ := beats.Last(ctx)
	d.done = append(d.done, fmt.Sprint(from))
	for i := from; i < goal; i++ {
		if i == from+6 {
			return 0, boundary.SleepOf(ctx)(ctx, 24*time.Hour)
		}
		if err := errors.Join(boundary.SleepOf(ctx)(ctx, time.Second), beats.Save(ctx, i+1)); err != nil {
			return 0, err
		}
	}
	return goal, nil
}

func (d *desk) run(id string) workflow.Handle[string] { return d.flow.Run(d.Harness, id) }

// outcomeOf returns a result, or the class, the reason and the text of an error.
func outcomeOf(result string, err error) string {
	for name, class := range map[string]error{
		"refused": ringactor.ErrRefused, "rejected": ringactor.ErrRejected, "busy": ringactor.ErrBusy, "open": ringactor.ErrUnknownOutcome,
		"missing": ringactor.ErrNotFound, "invalid": ringactor.ErrInvalid, "unavailable": ringactor.ErrUnavailable, "panicked": ringactor.ErrPanicked,
	} {
		if errors.Is(err, class) {
			return fmt.Sprint(name, " ", ringactor.RefusalReason(err), ": ", err)
		}
	}
	return fmt.Sprint("=", result, " ", err)
}

func (d *desk) expectOutcome(result string, err error, want string) {
	d.t.Helper()
	if got := outcomeOf(result, err); !strings.HasPrefix(got, want+" ") && !strings.HasPrefix(got, want+":") {
		d.t.Errorf("got %.300q, want %q", got, want)
	}
}

func (d *desk) peek(run workflow.Target, in, want string) {
	d.t.Helper()
	result, err := peek.Ask(d.t.Context(), run, in)
	d.expectOutcome(result, err, want)
}

// edit uses the input as the request id.
func (d *desk) edit(run workflow.Target, in, want string) {
	d.t.Helper()
	result, err := edit.Send(d.t.Context(), run, in, ringactor.WithRequestID(in[:min(len(in), 64)]))
	d.expectOutcome(result, err, want)
}

// sequence returns a function that sleeps for the inputs that are durations, and runs an activity for the others.
func sequence(inputs ...string) func(*workflow.Run) (string, error) {
	return func(w *workflow.Run) (last string, err error) {
		for _, in := range inputs {
			if d, notTime := time.ParseDuration(in); notTime == nil {
				err = w.Sleep(d)
			} else {
				last, err = workflow.Do(w, work, in).Get()
			}
			if err != nil {
				break
			}
		}
		return last, err
	}
}

func undoWith(w *workflow.Run, in string) { w.Compensate(func() { workflow.Do(w, work, in) }) }

func joined(w *workflow.Run, futures ...workflow.Future[string]) (string, error) {
	all, err := workflow.All(w, futures...)
	return strings.Join(all, "+"), err
}

func drain(w *workflow.Run) (all string) {
	for text, ok := said.Poll(w); ok; text, ok = said.Poll(w) {
		all += text
	}
	return all
}
