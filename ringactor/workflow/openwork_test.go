package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/openwork"
)

// yard is a desk whose work is held up until release: an activity, a call that fails, and a call that is deferred.
type yard struct {
	*desk
	isOpen             bool
	knock, enter, open *ringactor.Method[[]string, int, int]
}

func newYard(t *testing.T, f func(*yard, *workflow.Run, int) (string, error), options ...workflow.Option) *yard {
	y := &yard{desk: &desk{rig: &rig{t: t, down: true}}}
	pass := func() error {
		if !y.isOpen {
			return errors.New("the gate is shut")
		}
		y.done = append(y.done, "effect")
		return nil
	}
	gates := ringactor.Define[[]string]("gate")
	y.knock = ringactor.Handle(gates, "Knock", func(*ringactor.Turn, *[]string, int) (int, error) { return 0, pass() })
	y.enter = ringactor.Handle(gates, "Enter", func(t *ringactor.Turn, queue *[]string, _ int) (int, error) {
		*queue = append(*queue, t.Defer())
		return 0, nil
	})
	y.open = ringactor.Handle(gates, "Open", func(t *ringactor.Turn, queue *[]string, _ int) (int, error) {
		for _, token := range *queue {
			y.enter.Reply(t, token, 7)
			_ = pass()
		}
		*queue = nil
		return 0, nil
	})
	y.flow = workflow.Define("flow", func(w *workflow.Run, in int) (string, error) { return f(y, w, in) }, append(options, workflow.Signals(said, goOn), workflow.Updates(edit))...)
	held := more.Implement(func(context.Context, string, string) (string, error) { return "", pass() })
	y.Harness = ringactor.NewHarnessWith(t, ringactor.HarnessOptions{}, gates.Kind, y.flow.With(work.Implement(y.work), held))
	return y
}

var goOn = workflow.DefineSignal[int]("GoOn")

func (y *yard) release() {
	y.isOpen = true
	_, err := y.open.Request(y.t.Context(), y.Harness, "g", 0)
	y.must(err)
	y.Advance(2 * time.Minute)
}

func heldUp(w *workflow.Run) (string, error) { return workflow.Do(w, more, "").Get() }

// The inputs of a cell's runs.
const (
	asFirst = iota
	asChild
	asSuccessor
)

// cell is a replay of a function with one piece of open work.
type cell struct {
	*yard
	w *workflow.Run
	// hasPassed says that the function has got past the event. It then calls collect, unless that is nil.
	hasPassed bool
	collect   func()
}

func (c *cell) handle(f func(*workflow.Run) (string, error)) {
	edit.Handle(c.w, nil, func(w *workflow.Run, _ string) (string, error) { return f(w) })
}

type openWork struct {
	name string
	sort openwork.Work
	// record is what the run says if it drops the work.
	record string
	begin  func(*cell)
}

var allOpenWork = []openWork{
	{"activity", openwork.Activity, "activity", func(c *cell) { workflow.Do(c.w, more, "") }},
	{"call", openwork.Call, "dropped calls", func(c *cell) { workflow.Call(c.w, c.knock, "g", 0) }},
	{"deferred call", openwork.Call, "dropped calls", func(c *cell) { workflow.Call(c.w, c.enter, "g", 0) }},
	{"transaction", openwork.Call, "dropped calls", func(c *cell) { workflow.Transact(c.w, c.knock.On("g", 0), c.knock.On("h", 0)) }},
	{"timer", openwork.Timer, "timer", func(c *cell) {
		timer := c.w.After(2 * time.Minute)
		c.collect = func() {
			if _, err := timer.Get(); err == nil {
				workflow.Do(c.w, work, "effect")
			}
		}
	}},
	{"child", openwork.Child, "dropped the children", func(c *cell) { workflow.Start(c.w, c.flow, "", asChild) }},
	{"bound child", openwork.BoundChild, "dropped the children", func(c *cell) { workflow.Start(c.w, c.flow.Using(workflow.CancelWithParent()), "", asChild) }},
	{"detached child", openwork.DetachedChild, "dropped the children", func(c *cell) { workflow.Start(c.w, c.flow.Using(workflow.Detached()), "", asChild) }},
	{"working branch", openwork.WorkingBranch, "branch was dropped", func(c *cell) { workflow.Go(c.w, heldUp) }},
	{"idle branch", openwork.IdleBranch, "branch was dropped", func(c *cell) { workflow.Go(c.w, sequence("2m", "effect")) }},
	{"working handler", openwork.WorkingHandler, "had not returned", func(c *cell) { c.handle(heldUp) }},
	{"sleeping handler", openwork.WorkingHandler, "had not returned", func(c *cell) { c.handle(sequence("2m", "effect")) }},
	{"awaited branch of a handler", openwork.WorkingHandler, "had not returned", func(c *cell) {
		c.handle(func(w *workflow.Run) (string, error) { return workflow.Go(w, sequence("2m", "effect")).Get() })
	}},
	{"idle handler", openwork.IdleHandler, "had not returned", func(c *cell) {
		c.handle(func(w *workflow.Run) (string, error) {
			if err := w.Await(func() bool { return c.hasPassed }); err != nil {
				return "", err
			}
			return sequence("effect")(w)
		})
	}},
	{"stray branch of a handler", openwork.StrayBranch, "branch was dropped", func(c *cell) {
		c.handle(func(w *workflow.Run) (string, error) {
			workflow.Go(w, sequence("2m", "effect"))
			return "", nil
		})
	}},
	{"signal", openwork.Signal, "unread", func(*cell) {}},
	{"compensation", openwork.Compensation, "compensations", func(c *cell) { c.w.Compensate(func() { workflow.Do(c.w, more, "") }) }},
}

var eventNames = [openwork.Events]string{"return", "failure", "panic", "Continue", "Cancel", "timeout", "Kill", "Retry", "replacement", "Rewind"}

func (o openWork) function(event openwork.Event) func(*yard, *workflow.Run, int) (string, error) {
	return func(y *yard, w *workflow.Run, in int) (string, error) {
		c := &cell{yard: y, w: w}
		switch in {
		case asChild:
			return heldUp(w)
		case asFirst:
			o.begin(c)
			_, err := goOn.Receive(w, 0)
			switch {
			case err != nil:
			case event == openwork.Return || event == openwork.Replacement:
				return "", nil
			case event == openwork.Continue:
				err = workflow.Continue(w, asSuccessor)
			case event == openwork.Panic && y.down:
				panic("a bug")
			default:
				_, err = workflow.Do(w, work, "no").Get()
			}
			if err != nil {
				return "", err
			}
		}
		return c.pass()
	}
}

// pass is the rest of a function that has got past the event.
func (c *cell) pass() (string, error) {
	w := c.w
	c.hasPassed = true
	w.SetStatus("passed")
	if c.collect != nil {
		c.collect()
	}
	if text, ok := said.Poll(w); ok {
		workflow.Do(w, work, text)
	}
	return "", errors.Join(w.Sleep(5*time.Minute), errors.New("the end"))
}

// observe lets an event meet the work, and judges by what callers and services see.
func (o openWork) observe(t *testing.T, event openwork.Event) openwork.Fate {
	if event == openwork.Rewind {
		return o.observeRewind(t, false)
	}
	y, ctx := newYard(t, o.function(event)), t.Context()
	var options []workflow.StartOption
	if event == openwork.Timeout {
		options = append(options, workflow.Timeout(30*time.Second))
	}
	y.startUsing("a", asFirst, options...)
	run := y.run("a")
	if o.sort == openwork.Signal {
		y.say(run, "effect")
	}
	_, _ = edit.Send(ctx, run, "") // most functions have no handler, and most handlers don't return yet
	y.Advance(30 * time.Second)
	switch event {
	case openwork.Timeout:
	case openwork.Cancel:
		y.must(run.Cancel(ctx))
	case openwork.Kill:
		y.must(run.Kill(ctx))
	default:
		y.must(goOn.Send(ctx, run, 0))
	}
	y.Advance(time.Second)
	hasHappened := func() bool {
		status := y.status(run)
		y.down = false
		switch event {
		case openwork.Panic:
			return status.Phase == workflow.Parked
		case openwork.Continue:
			return status.Text == "passed"
		case openwork.Retry:
			return run.Retry(ctx) == nil
		case openwork.Replacement:
			_, err := y.flow.Using(workflow.ReuseID()).Start(ctx, y.Harness, "a", asSuccessor)
			return err == nil
		}
		return !status.Ended.IsZero()
	}
	atOnce := hasHappened()
	y.release()
	if !atOnce && !hasHappened() {
		if event != openwork.Retry {
			t.Fatalf("the run is still %+v", y.status(run))
		}
		return openwork.None
	}
	y.Advance(10 * time.Minute)
	status, hasEffect := y.status(run), slices.Contains(y.done, "effect")
	records := fmt.Sprint(status.Notes, y.Stuck(), strings.Repeat("unread", len(status.Unread)))
	switch {
	case status.Ended.IsZero(), !atOnce && !hasEffect:
		t.Fatalf("the run has done %q, and is %+v", y.done, status)
	case !atOnce:
		return openwork.Waits
	case hasEffect && event == openwork.Retry: // the notes come from the failure
		return openwork.Keeps
	case strings.Contains(records, o.record):
		return openwork.Drops
	case hasEffect:
		return openwork.Keeps
	case event == openwork.Replacement || o.sort == openwork.Compensation:
		return openwork.None
	}
	return openwork.Cancels
}

func TestOpenWork(t *testing.T) {
	var rows []string
	_, table, _ := strings.Cut(readAll(t, "docs/reference/workflow-rules.md"), "# Open work\n")
	table, _, _ = strings.Cut(table, "\n#")
	for line := range strings.Lines(table) {
		if _, cells, ok := strings.Cut(line, " | "); ok {
			rows = append(rows, strings.NewReplacer("`", "", " |", "", "\n", "").Replace(cells))
		}
	}
	want := []string{strings.Join(eventNames[:], " ")}
	for sort := range openwork.Works {
		var fates []string
		for event := range openwork.Events {
			fates = append(fates, string(sort.At(event)))
		}
		want = append(want, strings.Join(fates, " "))
		if !slices.ContainsFunc(allOpenWork, func(o openWork) bool { return o.sort == sort }) {
			t.Errorf("nothing tries row %d", sort)
		}
	}
	if !slices.Equal(rows, want) {
		t.Errorf("the manual has the table %q, want %q", rows, want)
	}
	for _, o := range allOpenWork {
		for event := range openwork.Events {
			t.Run(o.name+"/"+eventNames[event], func(t *testing.T) {
				if got, want := o.observe(t, event), o.sort.At(event); got != want {
					t.Errorf("the run %s it, but the table says %q", got, want)
				}
			})
		}
	}
}
