package worlds_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// This file is an app whose runs, the tabs, collect numbered lines from callers, from turns and from other runs.

const (
	// standingTab is started and cancelled by its clerk, and continues after a few lines.
	standingTab = "standing"
	// passingTab is started by any line. After a few it gives them to its clerk, and ends.
	passingTab = "passing"

	linesPerJournal = 3
	// scribble is what queries and validators add to the lines, which must leave no trace.
	scribble  = -1
	lineAdded = "a line is added"
)

type tabLine struct {
	Tab    string
	Number int
	Route  tabRoute
}

// tabRoute is how a line reaches its tab.
type tabRoute string

const (
	bySignal        tabRoute = "signal"
	byUpdate        tabRoute = "update"
	bySlowUpdate    tabRoute = "slow update" // its handler takes a step first
	byRefusedUpdate tabRoute = "refused update"
	byFailingUpdate tabRoute = "failing update"
	byClerk         tabRoute = "clerk"   // from a turn
	byCourier       tabRoute = "courier" // from a run
	byTeam          tabRoute = "team"    // from the child of a run
)

// tabInput is that of a tab, or of a run that carries a line to one.
type tabInput struct {
	Lines   []int
	Carries *tabLine
}

type tabClerk struct {
	HasOpened, HasClosed bool
	Archive              []int
}

var (
	tabSignal = workflow.DefineSignal[int]("Add")
	tabUpdate = workflow.DefineUpdate[tabLine, []int]("Append")
	// tabQuery tries to take a step if its input is true.
	tabQuery  = workflow.DefineQuery[bool, []int]("Lines")
	priceLine = ringactor.DefineActivity[int, int]("Price")
)

type tabApp struct {
	patched bool
	tabs    *workflow.Workflow[tabInput, struct{}]
	clerks  *ringactor.Typed[tabClerk]
	relay   *ringactor.Method[tabClerk, tabLine, struct{}]
	cancel  *ringactor.Method[tabClerk, struct{}, struct{}]
	archive *ringactor.Method[tabClerk, []int, []int]
}

func newTabApp(patched bool) *tabApp {
	a := &tabApp{patched: patched, clerks: ringactor.Define[tabClerk]("clerk")}
	a.tabs = workflow.Define("tab", func(w *workflow.Run, in tabInput) (none struct{}, _ error) {
		switch {
		case in.Carries == nil:
			return none, (&openTab{a, w, in.Lines}).run()
		case in.Carries.Route == byTeam:
			return none, a.delegate(w, *in.Carries)
		}
		return tabSignal.SendTo(w, a.flowOf(in.Carries.Tab), in.Carries.Tab, in.Carries.Number).Get()
	}, workflow.Signals(tabSignal), workflow.Updates(tabUpdate), workflow.Queries(tabQuery))
	a.relay = ringactor.Handle(a.clerks, "Relay", func(t *ringactor.Turn, c *tabClerk, l tabLine) (none struct{}, _ error) {
		if c.HasClosed {
			return none, ringactor.Refuse("ended", "the tab is closed")
		}
		if l.Tab == standingTab && !c.HasOpened {
			c.HasOpened = true
			a.tabs.Using(workflow.Delay(200*time.Millisecond)).StartFrom(t, l.Tab, tabInput{})
		}
		tabSignal.SendFrom(t, a.flowOf(l.Tab), l.Tab, l.Number)
		return none, nil
	})
	a.cancel = ringactor.Handle(a.clerks, "Cancel", func(t *ringactor.Turn, c *tabClerk, none struct{}) (struct{}, error) {
		c.HasClosed = true
		a.tabs.CancelFrom(t, t.Key())
		return none, nil
	})
	a.archive = ringactor.Handle(a.clerks, "Archive", func(_ *ringactor.Turn, c *tabClerk, lines []int) ([]int, error) {
		c.Archive = append(c.Archive, lines...)
		return c.Archive, nil
	})
	return a
}

func (*tabModel) kinds(patched bool, options ...ringactor.KindOption) []ringactor.Kind {
	a := newTabApp(patched)
	price := priceLine.Implement(func(ctx context.Context, _ string, number int) (int, error) {
		if number%2 == 0 && ringactor.ActivityOf(ctx).Number == 1 {
			return 0, testkit.Sleep(ctx, time.Hour) // only the step's own policy gets past this
		}
		return number, testkit.Sleep(ctx, 200*time.Millisecond)
	}, ringactor.MaxAttempts(1), ringactor.AttemptTimeout(3*time.Second))
	return []ringactor.Kind{a.clerks.With(options...), a.tabs.With(append([]ringactor.KindOption{price}, options...)...)}
}

func (a *tabApp) flowOf(tab string) *workflow.Workflow[tabInput, struct{}] {
	if tab == passingTab {
		return a.tabs.OrStart(tabInput{})
	}
	return a.tabs
}

// delegate gives a line to a detached courier. It also opens two tabs, which only their options end.
func (a *tabApp) delegate(w *workflow.Run, l tabLine) error {
	tabSignal.SendToChild(w, workflow.Start(w, a.tabs.Using(workflow.CancelWithParent()), "", tabInput{}), l.Number)
	expiring := workflow.Go(w, func(w *workflow.Run) (struct{}, error) {
		return workflow.Start(w, a.tabs.Using(workflow.Timeout(300*time.Millisecond)), "", tabInput{}).Get()
	})
	l.Route = byCourier
	_, refusal := workflow.Start(w, a.tabs.Using(workflow.Detached()), "", tabInput{Carries: &l}).Get()
	if _, err := expiring.Get(); !errors.Is(err, workflow.ErrTimeout) {
		return fmt.Errorf("a child has not timed out: %w", err)
	}
	return refusal
}

// openTab is one replay of a tab.
type openTab struct {
	*tabApp
	w     *workflow.Run
	lines []int
}

func (t *openTab) run() error {
	w := t.w
	tabQuery.Answer(w, t.answer)
	tabUpdate.Handle(w, t.validate, t.handle)
	err := t.collect(len(t.lines) + linesPerJournal)
	err = cmp.Or(err, w.Await(func() bool { return !w.Updating() }))
	if err == nil && w.ID() != passingTab {
		return workflow.Continue(w, tabInput{Lines: t.lines})
	}
	for number, ok := tabSignal.Poll(w); ok; number, ok = tabSignal.Poll(w) {
		t.add(number)
	}
	if err == nil {
		workflow.Call(w, t.archive, w.ID(), t.lines)
	}
	return err
}

func (t *openTab) collect(count int) error {
	for len(t.lines) < count {
		next := tabSignal.Next(t.w)
		first, err := workflow.First(t.w, next, t.w.When(func() bool { return len(t.lines) >= count }))
		if err != nil || first == 1 {
			return err
		}
		number, _ := next.Get()
		t.add(number)
	}
	return nil
}

func (t *openTab) add(number int) {
	t.lines = append(t.lines, number)
	t.w.Logger().Warn(lineAdded, "number", number)
}

func (t *openTab) answer(takesStep bool) ([]int, error) {
	lines := t.lines
	t.add(scribble)
	if takesStep {
		workflow.Call(t.w, t.archive, passingTab, []int{scribble})
	}
	return lines, nil
}

func (t *openTab) validate(l tabLine) error {
	t.add(scribble)
	if l.Route == byRefusedUpdate {
		return ringactor.Refuse("unwanted", "nobody has ordered line %d", l.Number)
	}
	return nil
}

func (t *openTab) handle(w *workflow.Run, l tabLine) (_ []int, err error) {
	if t.patched && w.Patched(fmt.Sprint("pause/", l.Number)) {
		err = w.Sleep(time.Millisecond)
	}
	if err == nil && (l.Route == bySlowUpdate || l.Route == byFailingUpdate) {
		policy := ringactor.Retry(ringactor.MaxAttempts(100), ringactor.Backoff(10*time.Millisecond, time.Second), ringactor.ProgressTimeout(500*time.Millisecond))
		l.Number, err = workflow.Do(w, priceLine, l.Number, policy).Get()
	}
	if err != nil || l.Route == byFailingUpdate {
		return nil, cmp.Or(err, ringactor.Refuse("sold_out", "line %d is sold out", l.Number))
	}
	t.add(l.Number)
	return t.lines, nil
}
