package testkit_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// The invariants of TestWorkflows.
const (
	flowsAsModel   = "workflows: a run ends as its model says"
	flowsOnce      = "workflows: each step takes effect once"
	flowsUndone    = "workflows: every compensation runs"
	flowsSettle    = "workflows: all runs end"
	flowsNotParked = "workflows: no run is parked by its own version"
	flowsLastStep  = "workflows: a run ends after all its steps"
	flowsRetry     = "workflows: a retry forgets no step"
)

// TestWorkflows runs random programs as workflows, under the faults of TestSplits and through a
// deployment that adds a step. Some runs are cancelled at a random time, and those that fail are retried.
// After a restore all runs must end as their model says once more, from wherever the backup has them.
func TestWorkflows(t *testing.T) {
	testkit.Run(t, testkit.Scenario{Vary: varyWorkflows, Parallel: true})
}

func varyWorkflows(r *rand.Rand, s *testkit.Scenario) {
	varySums(r, s)
	varyTiming(r, &s.Chaos)
	shorten(r, s)
	s.Workload = testkit.Workload{Backups: time.Duration(r.IntN(3)) * time.Second, Restore: true}
	s.Chaos.Split = time.Duration(r.IntN(3)) * s.For / 4
	f := &flows{deploys: r.IntN(2) == 0, period: s.For, ids: map[string]string{}}
	f.old, f.patched = f.define(false), f.define(true)
	s.KindsOf = func(int) []ringactor.Kind {
		current := f.old
		if f.deployed {
			current = f.patched
		}
		return []ringactor.Kind{books.Kind, current.With(task.Implement(f.task, ringactor.Backoff(10*time.Millisecond, time.Second)))}
	}
	s.Setup = f.start
}

// program is the input of a run. Each operation adds to Sum, which is the result.
type program struct {
	Operations []operation
	Sum        int
}

type operation struct {
	// Sort is book, task, stray, all, race, order, sleep, signal, child, continue, fail or bad.
	Sort   string
	Number int // unique in the world
	Child  []operation
}

// entry is what a run writes into its book.
type entry struct {
	Number int
	Undo   bool
}

var (
	books = ringactor.Define[[]entry]("book")
	book  = ringactor.Handle(books, "Write", func(_ *ringactor.Turn, all *[]entry, e entry) ([]entry, error) {
		if e.Number != 0 {
			*all = append(*all, e)
		}
		return *all, nil
	})
	task  = ringactor.DefineActivity[operation, int]("Task")
	nudge = workflow.DefineSignal[int]("Nudge")
)

// flows is the workload of TestWorkflows.
type flows struct {
	*testkit.World
	rand              *rand.Rand
	old, patched      *workflow.Workflow[program, int]
	deploys, deployed bool
	period            time.Duration

	numbers int
	ids     map[string]string // of the activities
	open    int               // runs that are not checked yet
	runs    []plannedRun
}

type plannedRun struct {
	id         string
	operations []operation
	cancels    bool
}

func (f *flows) define(patched bool) (flow *workflow.Workflow[program, int]) {
	flow = workflow.Define("program", func(w *workflow.Run, p program) (int, error) {
		for i, op := range p.Operations {
			if op.Sort == "continue" {
				return 0, workflow.Continue(w, program{p.Operations[i+1:], p.Sum})
			}
			if patched && w.Patched(fmt.Sprint(op.Number)) {
				w.After(time.Millisecond)
			}
			got, err := perform(w, flow, op)
			if err != nil {
				return 0, err
			}
			p.Sum += got
		}
		return p.Sum, nil
	}, workflow.Signals(nudge))
	return flow
}

func perform(w *workflow.Run, flow *workflow.Workflow[program, int], op operation) (int, error) {
	switch op.Sort {
	case "book":
		w.Compensate(func() { workflow.Call(w, book, w.ID(), entry{op.Number, true}) })
		_, err := workflow.Call(w, book, w.ID(), entry{Number: op.Number}).Get()
		return op.Number, err
	case "all":
		results, err := workflow.All(w, workflow.Do(w, task, op), workflow.Do(w, task, operation{Number: -op.Number}))
		if err != nil {
			return 0, err
		}
		return 2*results[0] + results[1], nil
	case "race": // the winner decides about a later step, so a replay with another winner would be parked
		result, timer := workflow.Do(w, task, op), w.After(100*time.Millisecond)
		first, err := workflow.First(w, result, timer)
		if first == 1 {
			w.After(time.Millisecond)
		}
		if err != nil {
			return 0, err
		}
		return result.Get()
	case "order": // both are done when First is asked
		early := workflow.Do(w, task, op)
		if _, err := early.Get(); err != nil {
			return 0, err
		}
		late := w.After(time.Millisecond)
		if _, err := late.Get(); err != nil {
			return 0, err
		}
		first, err := workflow.First(w, late, early)
		return op.Number * first, err
	case "stray":
		workflow.Do(w, task, op)
		return op.Number, nil
	case "bad": // no turn can send this
		workflow.Call(w, book, "", entry{})
	case "sleep":
		return op.Number, w.Sleep(300 * time.Millisecond)
	case "signal":
		return nudge.Receive(w, 0)
	case "child":
		return workflow.Start(w, flow, fmt.Sprint(w.ID(), "/", op.Number), program{Operations: op.Child}).Get()
	}
	return workflow.Do(w, task, op).Get()
}

func (f *flows) task(ctx context.Context, id string, op operation) (int, error) {
	name := fmt.Sprint(op.Number)
	f.ids[name] = cmp.Or(f.ids[name], id)
	f.Require(flowsOnce, f.ids[name] == id || op.Sort == "fail", "step %d has a second activity", op.Number)
	err := testkit.Sleep(ctx, time.Duration(f.rand.IntN(200))*time.Millisecond)
	switch {
	case f.rand.IntN(5) == 0:
		return 0, errors.New("the other service is down")
	case op.Sort == "fail":
		return 0, ringactor.Refuse("declined", "it says no")
	}
	return op.Number, err
}

func (f *flows) draw(isChild bool) (all []operation) {
	sorts := []string{"book", "book", "book", "task", "stray", "all", "race", "order", "sleep", "continue", "signal", "child"}
	if isChild {
		sorts = sorts[:len(sorts)-2]
	}
	for range 1 + f.rand.IntN(6) {
		f.numbers++
		op := operation{Sort: sorts[f.rand.IntN(len(sorts))], Number: f.numbers}
		if f.rand.IntN(15) == 0 {
			op.Sort = "fail"
		}
		if op.Sort == "child" {
			op.Child = f.draw(true)
		}
		all = append(all, op)
	}
	return all
}

// model runs operations one after the other. It returns the sum, whether they fail, and the book of the run
// for each place at which it may stop with an error. The last of those is the book of its end.
func model(operations []operation) (sum int, fails bool, books [][]entry) {
	var kept, undone []entry
	for _, op := range operations {
		switch op.Sort {
		case "continue":
			undone = nil
			continue
		case "book":
			kept, undone = append(kept, entry{Number: op.Number}), slices.Insert(undone, 0, entry{op.Number, true})
		case "child":
			op.Number, fails, _ = model(op.Child)
		}
		books, sum = append(books, slices.Concat(kept, undone)), sum+op.Number
		if fails || op.Sort == "fail" {
			return 0, true, books
		}
	}
	return sum, false, append(books, kept)
}

func (f *flows) start(w *testkit.World) {
	f.World, f.rand = w, w.Rand("flows")
	for i := range 8 {
		r := plannedRun{fmt.Sprint("run-", i), f.draw(false), f.rand.IntN(4) == 0}
		f.open, f.runs = f.open+1, append(f.runs, r)
		w.After(time.Second+f.period*time.Duration(i)/10, func() { f.launch(r) })
	}
	f.open++
	w.After(f.period/4, f.parkAndKill)
	if f.deploys {
		w.After(f.period/2, f.deploy)
	}
	w.Eventually(flowsSettle, 5*time.Minute, f.settled)
	w.On(testkit.Match{Kind: "restore"}, func(testkit.Event) {
		clear(f.ids) // a step that the backup lacks is taken again
		f.open = len(f.runs)
		for _, r := range f.runs {
			w.After(time.Millisecond, func() { f.launch(r) })
		}
		w.Eventually(flowsSettle+" after a restore", 5*time.Minute, f.settled)
	})
}

func (f *flows) settled(testkit.View) error {
	if f.open > 0 {
		return fmt.Errorf("%d are open", f.open)
	}
	return nil
}

// parkAndKill runs a program with a step that can't be taken. It must be parked, and then take commands.
func (f *flows) parkAndKill() {
	f.repeat(func(ctx context.Context, n *node.Node) error {
		run, err := f.old.Start(ctx, n, "bad", program{Operations: []operation{{Sort: "sleep"}, {Sort: "bad"}}})
		if err != nil {
			return err
		}
		status, err := run.Status(ctx)
		if err == nil && status.Phase == workflow.Running {
			return errors.New("it is not parked yet")
		}
		return cmp.Or(err, run.Kill(ctx))
	}, func() { f.open-- })
}

func (f *flows) deploy() {
	f.deployed = true
	for i, n := range f.Nodes() {
		f.After(f.period/2*time.Duration(i)/time.Duration(len(f.Nodes())), func() {
			if n.Up() {
				n.Restart()
			}
		})
	}
}

func (f *flows) repeat(call func(context.Context, *node.Node) error, then func()) {
	repeatOnAnyNode(f.World, f.rand, call, then)
}

// repeatOnAnyNode calls a function on random nodes until it succeeds. A node that crashes takes the call with it.
func repeatOnAnyNode(w *testkit.World, r *rand.Rand, call func(context.Context, *node.Node) error, then func()) {
	done := false
	var again func()
	again = func() {
		if done {
			return
		}
		w.Nodes()[r.IntN(len(w.Nodes()))].Go("client", func(ctx context.Context, n *node.Node) error {
			if call(ctx, n) == nil && !done {
				done = true
				then()
			}
			return nil
		})
		w.After(time.Second, again)
	}
	again()
}

func (f *flows) launch(r plannedRun) {
	id, operations := r.id, r.operations
	f.repeat(func(ctx context.Context, n *node.Node) error {
		_, err := f.old.Start(ctx, n, id, program{Operations: operations})
		f.Require(flowsAsModel, !errors.Is(err, workflow.ErrConflict), "run %s: %v", id, err)
		return err
	}, func() {
		f.nudge(id, operations)
		f.await(r, func() { f.retry(r) })
		if r.cancels {
			f.After(time.Duration(f.rand.IntN(800))*time.Millisecond, func() {
				f.repeat(func(ctx context.Context, n *node.Node) error { return f.old.Run(n, id).Cancel(ctx) }, func() {})
			})
		}
	})
}

// nudge sends the signals of a run in their order, mostly before it waits for them.
func (f *flows) nudge(id string, operations []operation) {
	i := slices.IndexFunc(operations, func(op operation) bool { return op.Sort == "signal" })
	if i < 0 {
		return
	}
	f.repeat(func(ctx context.Context, n *node.Node) error {
		err := nudge.Send(ctx, f.old.Run(n, id), operations[i].Number, ringactor.WithRequestID(fmt.Sprint(operations[i].Number)))
		if ringactor.RefusalReason(err) == "ended" {
			return nil
		}
		return err
	}, func() { f.nudge(id, operations[i+1:]) })
}

// retry takes the failed step of a run again, which fails as before. It is refused after compensations.
func (f *flows) retry(r plannedRun) {
	_, fails, possible := model(r.operations)
	if !fails || r.cancels {
		f.open--
		return
	}
	compensated := slices.ContainsFunc(possible[len(possible)-1], func(e entry) bool { return e.Undo })
	f.repeat(func(ctx context.Context, n *node.Node) error {
		err := f.old.Run(n, r.id).Retry(ctx)
		f.Require(flowsRetry, err != nil || !compensated, "run %s of %+v is retried after its compensations", r.id, r.operations)
		if ringactor.RefusalReason(err) == "not_retryable" { // or an earlier attempt has had its effect
			return nil
		}
		return err
	}, func() { f.await(r, func() { f.open-- }) })
}

func (f *flows) await(r plannedRun, then func()) {
	id, operations, cancels := r.id, r.operations, r.cancels
	sum, fails, possible := model(operations)
	f.repeat(func(ctx context.Context, n *node.Node) error {
		run := f.old.Run(n, id)
		status, _ := run.Status(ctx)
		f.Require(flowsNotParked, status.Phase != workflow.Parked || f.deploys, "run %s of %+v: %s", id, operations, status.Problem)
		if status.Phase == workflow.Parked {
			f.Count("workflows: parked by an old node")
		}
		result, err := run.Result(ctx)
		failure, ended := errors.AsType[*workflow.Error](err)
		if err != nil && !ended {
			return err
		}
		written, err := book.Request(ctx, n, id, entry{})
		if err != nil {
			return err
		}
		steps, err := run.Steps(ctx)
		if err != nil {
			return err
		}
		isOpen := func(s workflow.Step) bool {
			return s.Ended.IsZero() && (s.Sort == workflow.Activity || s.Sort == workflow.Called || s.Sort == workflow.Child)
		}
		f.Require(flowsLastStep, fails && !cancels || !slices.ContainsFunc(steps, isOpen), "run %s has ended with the steps %+v", id, steps) // a retry opens one
		if ended && cancels && failure.Is(workflow.ErrCancelled) {
			f.Sometimes("workflows: a cancelled run compensates", slices.ContainsFunc(written, func(e entry) bool { return e.Undo }))
			f.Require(flowsUndone, slices.ContainsFunc(possible, func(b []entry) bool { return slices.Equal(b, written) }), "the cancelled run %s of %+v has written %v", id, operations, written)
			return nil
		}
		f.Require(flowsAsModel, result == sum && ended == fails && (!ended || failure.Reason == "declined"), "run %s of %+v ends with %d, %v; want %d", id, operations, result, failure, sum)
		f.Require(map[bool]string{true: flowsUndone, false: flowsOnce}[fails], slices.Equal(written, possible[len(possible)-1]), "run %s of %+v has written %v", id, operations, written)
		return nil
	}, then)
}
