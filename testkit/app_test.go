package testkit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var (
	gadgets     = ringactor.Define[int]("gadget")
	gadgetWork  = ringactor.DefineActivity[string, int]("Work")
	gadgetOrder = ringactor.Declare[string, int](gadgets, "Obey")
)

// A gadget obeys the first word of an order, and passes the rest on.
func init() {
	gadgetOrder.Implement(func(t *ringactor.Turn, count *int, order string) (int, error) {
		switch verb, rest, _ := strings.Cut(order, " "); verb {
		case "send":
			gadgetOrder.Send(t, "other", rest)
		case "remind":
			t.After(20*time.Second, gadgetOrder.Message(rest))
		case "run":
			gadgetWork.Run(t, rest, ringactor.Timeout(5*time.Second))
		case "count":
			*count++
		case "refuse":
			return 0, ringactor.Refuse("no", "as ordered")
		case "fail":
			return 0, errors.New("as ordered")
		case "panic":
			panic("as ordered")
		}
		return *count, nil
	})
	ringactor.OnResult(gadgets, gadgetWork, func(*ringactor.Turn, *int, int, *ringactor.Failure) error { return nil })
}

func gadgetKinds() []ringactor.Kind {
	return []ringactor.Kind{gadgets.With(gadgetWork.Implement(func(ctx context.Context, _, order string) (int, error) {
		if order == "panic" {
			panic("as ordered")
		}
		return 0, Sleep(ctx, 10*time.Millisecond)
	}))}
}

func ordering(order string) func(context.Context, *Caller) error {
	return func(ctx context.Context, c *Caller) error {
		_, err := gadgetOrder.Request(ctx, c, "g-1", order)
		return err
	}
}

// calmApp runs an app on one node without faults.
func calmApp(t *testing.T, app App) result {
	s := AppScenario(func(*World) App { return app })
	s.Nodes, s.For, s.Chaos = 1, 4*time.Second, Plan{}
	return runSeed(t, 1, s, runOptions{})
}

// wantReport checks that a report contains a text, or that there is none if the text is empty.
func wantReport(t *testing.T, name string, r result, text string) {
	t.Helper()
	if (r.failure == nil) != (text == "") || !strings.Contains(r.report, text) {
		t.Errorf("%s: want %q, got the report %q", name, text, r.report)
	}
}

func TestReportShowsTheSendsAndMovesOfAnOrdinaryActor(t *testing.T) {
	meter := ringactor.Actors("meter", actor.PropsFromFunc(func(actor.Context) {}))
	app := App{Kinds: []ringactor.Kind{meter}, Next: []ringactor.Kind{meter}, Clients: 1}
	app.Client = func(context.Context, *Caller) error { return nil }
	app.Prepare = func(_ context.Context, c *Caller) error {
		for i := range 20 {
			c.System().Root.Send(meter.PID("a"), wrapperspb.String(fmt.Sprint("reading ", i)))
		}
		return nil
	}
	app.Check = func(context.Context, *Caller) error { return errors.New("readings are lost") }
	s := AppScenario(func(*World) App { return app })
	s.For, s.Chaos = 4*time.Second, Plan{}
	r := runSeed(t, 1, s, runOptions{})
	for _, want := range []string{"meter/a  starts on node", `"reading 19") (the last of 20)`, ", because it moves"} {
		wantReport(t, "a lost state", r, want)
	}
}

func TestUnseenPanicsFailTheSeed(t *testing.T) {
	flow := workflow.Define("flow", func(*workflow.Run, int) (int, error) { panic("as ordered") })
	for order, want := range map[string]string{
		"panic": "", "send panic": "app_test.go", "remind panic": "app_test.go", "run panic": "app_test.go", "workflow": "app_test.go", "one way": "as ordered",
	} {
		s := Scenario{Nodes: 1, For: 21 * time.Second, Kinds: append(gadgetKinds(), flow.With()), Setup: func(w *World) {
			w.RunFor(3 * time.Second)
			switch n := w.Node(1); order {
			case "workflow":
				_, _ = flow.Start(t.Context(), n, "r-1", 0)
			case "one way":
				n.System().Root.Send(gadgets.PID("g-1"), gadgetOrder.Message("panic"))
			default:
				_, _ = gadgetOrder.Request(t.Context(), n, "g-1", order)
			}
		}}
		wantReport(t, order, runSeed(t, 1, s, runOptions{}), want)
		s.AllowPanics = true
		r := runSeed(t, 1, s, runOptions{})
		wantReport(t, order+", allowed", r, "")
		if order == "workflow" && !strings.Contains(fmt.Sprint(r.leftovers), "flow/r-1: the run is parked") {
			t.Errorf("the leftovers are %q", r.leftovers)
		}
	}
}

func TestAppObjects(t *testing.T) {
	counted := func(ctx context.Context, c *Caller) error {
		count, err := gadgetOrder.Request(ctx, c, "other", "read")
		if count != 1 {
			return errors.Join(err, fmt.Errorf("other has %d", count))
		}
		return nil
	}
	for name, c := range map[string]struct {
		app  App
		want string
	}{
		"dead letter":      {App{Client: ordering("send refuse")}, "testkit.DeadLetters"},
		"allowed":          {App{Client: ordering("send refuse"), Allow: DeadLetters}, ""},
		"failing message":  {App{Client: ordering("send fail"), Allow: DeadLetters, Patience: time.Minute}, "testkit.FailingWork"},
		"refused client":   {App{Client: ordering("refuse")}, "Client fails"},
		"panic in request": {App{Client: ordering("panic")}, "the app doesn't panic"},
		"Prepare":          {App{Prepare: ordering("refuse")}, "Prepare fails"},
		"open work":        {App{Client: ordering("remind send count"), Check: counted}, ""},
		"distant timer":    {App{Client: ordering("remind send count"), Check: counted, Patience: time.Second}, "other has 0"},
		"endless client":   {App{Client: func(ctx context.Context, _ *Caller) error { return Sleep(ctx, time.Hour) }, Patience: time.Second}, "client 1 still runs"},
		"bad input":        {App{Patience: -1}, "nothing negative"},
	} {
		c.app.Kinds, c.app.Clients = gadgetKinds(), 1
		wantReport(t, name, calmApp(t, c.app), c.want)
	}
}

func TestServingNoClientIsAFailure(t *testing.T) {
	busy := AppScenario(func(*World) App {
		return App{Kinds: gadgetKinds(), Client: func(context.Context, *Caller) error { return ringactor.ErrBusy }}
	})
	busy.Nodes, busy.For, busy.Chaos = 1, time.Second, Plan{}
	err := Find(busy, 3)
	if !errors.Is(err, ringactor.ErrBusy) || !strings.Contains(err.Error(), "none of 300 clients was served") {
		t.Errorf("an app that is always busy gives %v", err)
	}
	driven := Scenario{Nodes: 1, For: 5 * time.Second, Setup: func(w *World) {
		w.Drive(3, 100, func(_ *Client, _ *Node, done func(Outcome)) { done(Unknown) })
	}}
	if err := Find(driven, 1); !strings.Contains(fmt.Sprint(err), "the test has shown nothing") {
		t.Errorf("operations that all fail give %v", err)
	}
}

// A plan from before deployments had drains must still describe the same run.
func TestSavedPlanWithoutDrainsCrashesItsNodes(t *testing.T) {
	s := AppScenario(func(*World) App { return App{Kinds: gadgetKinds(), Next: gadgetKinds(), Client: ordering("count")} })
	var events []string
	s.Setup = func(w *World) {
		w.On(Match{Where: func(e Event) bool { return e.Kind == "leave" || e.Kind == "crash" }}, func(e Event) {
			events = append(events, fmt.Sprint(e.Kind, e.Node, "@", w.Now().Truncate(time.Second)))
		})
	}
	r := runSeed(t, 1, s, runOptions{faults: []Fault{{Kind: rollout}}, noDrains: true})
	wantReport(t, "the plan", r, "")
	const want = "crash3@8s crash1@9s crash2@9s crash3@16s crash2@16s crash1@17s crash3@23s crash2@24s crash1@24s"
	if got := strings.Join(events, " "); got != want {
		t.Errorf("the events are %q, want %q", got, want)
	}
}

func TestAppNoticesThatWaitingRunsNoLongerFit(t *testing.T) {
	first := workflow.Define("flow", func(w *workflow.Run, _ int) (int, error) { return 0, w.Sleep(48 * time.Hour) })
	next := workflow.Define("flow", func(*workflow.Run, int) (int, error) { return 0, nil })
	app := App{Kinds: []ringactor.Kind{first.With()}, Next: []ringactor.Kind{next.With()}, Prepare: func(ctx context.Context, c *Caller) error {
		_, err := first.Start(ctx, c, "r-1", 0)
		return err
	}}
	wantReport(t, "changed", calmApp(t, app), "flow/r-1: the run is parked")
	app.Next = app.Kinds
	wantReport(t, "unchanged", calmApp(t, app), "")
}

func TestLockedKeysAreLeftovers(t *testing.T) {
	await.Medium(t)
	r := runSeed(t, 1, Scenario{For: 70 * time.Second, KindsOf: func(id int) []ringactor.Kind {
		return [][]ringactor.Kind{{gadgets.With(ringactor.Replicas(1))}, nil, {visits.With(ringactor.Replicas(1))}}[id-1]
	}, Setup: func(w *World) {
		w.RunFor(10 * time.Second)
		w.Node(3).Crash(LoseUnsynced)
		w.Heal(1, 2)
		_ = ringactor.Transact(t.Context(), w.Node(1), gadgetOrder.On("g-1", "count"), ringactor.On[*consensus.Status](visits, "a", &consensus.GetStatus{}))
	}}, runOptions{})
	if got := fmt.Sprint(r.leftovers); r.failure != nil || got != "[gadget/g-1: a transaction keeps the key locked]" {
		t.Errorf("the leftovers are %s, %v", got, r.failure)
	}
}

func TestBoundaryFaultsHappenAndReplay(t *testing.T) {
	await.Medium(t)
	for _, bubble := range []bool{false, true} {
		s := AppScenario(func(*World) App { return App{Kinds: gadgetKinds(), Client: ordering("run")} })
		s.Nodes, s.Bubble, s.Chaos = 1, bubble, Plan{Boundary: 0.1}
		first := runSeed(t, 1, s, runOptions{})
		wantReport(t, "with faults", first, "")
		for _, sort := range []boundary.Sort{
			boundary.SlowCaller, boundary.LostReply, boundary.LostRequest, boundary.Unavailable, boundary.RepeatedTurn,
			boundary.SlowAttempt, boundary.LostResult, boundary.LateResult, boundary.TimedOut, boundary.Overlap, boundary.Outage, boundary.NeverRuns,
			boundary.Straggler,
		} {
			if first.faults[string(sort)] == 0 {
				t.Errorf("there was no %s", sort)
			}
		}
		var saved []Fault
		text, err := json.Marshal(first.injected)
		if err = errors.Join(err, json.Unmarshal(text, &saved)); err != nil {
			t.Fatal(err)
		}
		if again := runSeed(t, 1, s, runOptions{faults: saved}); again.hash != first.hash {
			t.Errorf("bubble=%v: the saved faults give another trace", bubble)
		}
		emptyPlan := runSeed(t, 1, s, runOptions{faults: []Fault{}})
		s.Chaos.Boundary = 0
		if off := runSeed(t, 1, s, runOptions{}); off.hash != emptyPlan.hash || off.ended[OK] != defaultClients {
			t.Errorf("bubble=%v: without faults %d clients succeed, and the traces are %x and %x", bubble, off.ended[OK], off.hash, emptyPlan.hash)
		}
	}
}

// A node is busy for a moment, just when the checks of an idle cluster come to it.
func TestReadinessMayComeAMomentLater(t *testing.T) {
	r := runSeed(t, 1, Scenario{For: 10 * time.Second, Setup: func(w *World) {
		w.EndsIdle()
		w.On(Match{Message: (*consensus.TakeSnapshot)(nil), Node: 1}, func(Event) { w.Node(2).Pause(1500 * time.Millisecond) })
	}}, runOptions{})
	if r.failure != nil || r.faults["pause"] != 1 {
		t.Errorf("%d pauses: %v", r.faults["pause"], r.failure)
	}
}

func TestFailuresNameWholeKeys(t *testing.T) {
	for text, want := range map[string]bool{"order-4 is lost": true, `"order-4".`: true, "order-40, order-4": true, "order-40": false, "pre-order-4": false, "": false} {
		if got := mentions(text, "order-4"); got != want {
			t.Errorf("%q: got %v", text, got)
		}
	}
}
