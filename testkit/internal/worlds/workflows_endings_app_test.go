package worlds_test

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// errand is the input of a run that begins some work, and then lets an event happen. Both have their names from
// the table in docs/reference/workflow-rules.md, except for the works below.
type errand struct{ ID, Work, Event string }

const (
	errandEcho       = "echo"    // returns its ID
	errandHeldUp     = "held up" // is a child
	errandDigest     = "digest"
	errandUnanswered = "unanswered"
	errandSuccessor  = "successor" // follows a Continue or a replacement
)

var (
	errandAct  = ringactor.DefineActivity[string, string]("Act")
	errandPass = ringactor.DefineActivity[string, string]("Pass") // fails until its gate is open
	errandTry  = ringactor.DefineActivity[string, string]("Try")  // is refused until then
	errandGo   = workflow.DefineSignal[int]("Go")
	errandItem = workflow.DefineSignal[string]("Item")
	errandAsk  = workflow.DefineUpdate[int, string]("Ask")
)

// errandApp contains the services too, which no fault reaches.
type errandApp struct {
	flow        *workflow.Workflow[errand, string]
	gates       *ringactor.Typed[[]string]
	enter, open *ringactor.Method[[]string, int, int]

	isOpen map[string]bool
	acts   map[string][]string // the ids of the activities, by their input
}

func newErrandApp() *errandApp {
	a := &errandApp{gates: ringactor.Define[[]string]("gate"), isOpen: map[string]bool{}, acts: map[string][]string{}}
	a.enter = ringactor.Handle(a.gates, "Enter", func(t *ringactor.Turn, queue *[]string, _ int) (int, error) {
		if !slices.Contains(*queue, "open") {
			*queue = append(*queue, t.Defer())
		}
		return 0, nil
	})
	a.open = ringactor.Handle(a.gates, "Open", func(t *ringactor.Turn, queue *[]string, _ int) (int, error) {
		if !slices.Contains(*queue, "open") {
			for _, token := range *queue {
				a.enter.Reply(t, token, 0)
			}
		}
		*queue = []string{"open"}
		return 0, nil
	})
	a.flow = workflow.Define("errand", a.run, workflow.Signals(errandGo, errandItem), workflow.Updates(errandAsk), workflow.ForwardSignals(), workflow.AbandonCalls(time.Second))
	return a
}

func (a *errandApp) kinds(_ bool, options ...ringactor.KindOption) []ringactor.Kind {
	act := func(ctx context.Context, id, in string) (string, error) {
		if !slices.Contains(a.acts[in], id) {
			a.acts[in] = append(a.acts[in], id)
		}
		return in, testkit.Sleep(ctx, 300*time.Millisecond)
	}
	gated := func(shut error) func(context.Context, string, string) (string, error) {
		return func(ctx context.Context, id, in string) (string, error) {
			if !a.isOpen[in] {
				return "", shut
			}
			return act(ctx, id, in)
		}
	}
	brief := ringactor.AttemptTimeout(time.Second)
	flow := a.flow.With(errandAct.Implement(act, brief), errandPass.Implement(gated(errors.New("shut")), brief, ringactor.Backoff(time.Second, 2*time.Second)),
		errandTry.Implement(gated(ringactor.Refuse("shut", "not yet")), brief))
	return []ringactor.Kind{a.gates.With(options...), flow.With(options...)}
}

func (a *errandApp) run(w *workflow.Run, e errand) (string, error) {
	switch e.Work {
	case errandEcho:
		return e.ID, nil
	case errandHeldUp:
		return workflow.Do(w, errandPass, e.ID).Get()
	case errandDigest, errandSuccessor:
		return actOnItems(w)
	case errandUnanswered:
		w.Compensate(func() { workflow.Do(w, errandAct, e.ID) })
		_, err := workflow.Call(w, a.enter, e.ID, 0).Get()
		return "", err
	}
	hasPassed := false
	a.begin(w, e, &hasPassed)
	_, err := errandGo.Receive(w, 0)
	switch {
	case err != nil || e.Event == "return" || e.Event == "replacement":
		return "", err
	case e.Event == "Continue":
		return "", workflow.Continue(w, errand{Work: errandSuccessor})
	case e.Event == "panic":
		workflow.Do(w, errandAct, e.ID+"/parked")
		defer func() { _, _ = workflow.Do(w, errandAct, e.ID+"/parked").Get() }()
		panic(errandBug)
	}
	if _, err := workflow.Do(w, errandTry, e.ID+"/fix").Get(); err != nil {
		return "", err
	}
	hasPassed = true
	return actOnItems(w)
}

func actOnItems(w *workflow.Run) (string, error) {
	var acts []workflow.Future[string]
	for item, ok := errandItem.Poll(w); ok; item, ok = errandItem.Poll(w) {
		acts = append(acts, workflow.Do(w, errandAct, item))
	}
	_, err := workflow.All(w, acts...)
	return "", err
}

// begin opens work that ends when its gate opens, or when the function gets past a retry, or never.
func (a *errandApp) begin(w *workflow.Run, e errand, hasPassed *bool) {
	working := func(w *workflow.Run) (string, error) { return workflow.Do(w, errandPass, e.ID).Get() }
	idle := func(w *workflow.Run) (string, error) {
		if err := w.Await(func() bool { return *hasPassed }); err != nil {
			return "", err
		}
		return workflow.Do(w, errandAct, e.ID).Get()
	}
	handle := func(f func(*workflow.Run) (string, error)) {
		errandAsk.Handle(w, nil, func(w *workflow.Run, _ int) (string, error) {
			w.SetStatus("asked")
			return f(w)
		})
	}
	child := errand{ID: e.ID, Work: errandHeldUp}
	switch e.Work {
	case "activity":
		workflow.Do(w, errandPass, e.ID)
	case "call or transaction":
		workflow.Call(w, a.enter, e.ID, 0, ringactor.Timeout(time.Hour))
	case "timer":
		w.After(time.Hour)
	case "child":
		workflow.Start(w, a.flow, "", child)
	case "child with CancelWithParent":
		workflow.Start(w, a.flow.Using(workflow.CancelWithParent()), "", child)
	case "child with Detached":
		workflow.Start(w, a.flow.Using(workflow.Detached()), "", child)
	case "working branch":
		workflow.Go(w, working)
	case "idle branch":
		workflow.Go(w, idle)
	case "working or sleeping handler":
		handle(working)
	case "idle handler":
		handle(idle)
	case strayBranch:
		handle(func(w *workflow.Run) (string, error) {
			workflow.Go(w, func(w *workflow.Run) (string, error) { return "", w.Sleep(time.Hour) })
			return "", nil
		})
	case "compensation":
		w.Compensate(func() { workflow.Do(w, errandPass, e.ID) })
	case unreadSignal:
	default:
		panic("the table has the unknown work " + e.Work)
	}
}

const (
	strayBranch  = "sleeping branch that no handler awaits"
	unreadSignal = "unread signal"
	errandBug    = "a bug in the errand"
)
