package testkit

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// lateApp is an app whose check fails if something comes later than its author expects.
type lateApp struct {
	kind  ringactor.Kind
	start func(ctx context.Context, n ringactor.Node, id string) error
	check func() error
}

// relayApp sends a key 1 and 2 directly, and 3 through another key. It objects to arrivals in some order.
func relayApp(isWrong func(order string) bool) lateApp {
	relays := ringactor.Define[string]("relay")
	var wrong error
	note := ringactor.Handle(relays, "Note", func(t *ringactor.Turn, order *string, digit string) (bool, error) {
		if *order += digit; len(*order) == 3 && isWrong(*order) {
			wrong = fmt.Errorf("%s has got %s", t.Key(), *order)
		}
		return true, nil
	})
	pass := ringactor.Handle(relays, "Pass", func(t *ringactor.Turn, _ *string, to string) (bool, error) {
		note.Send(t, to, "3")
		return true, nil
	})
	begin := ringactor.Handle(relays, "Begin", func(t *ringactor.Turn, _ *string, to string) (bool, error) {
		note.Send(t, to, "1")
		note.Send(t, to, "2")
		pass.Send(t, "via-"+to, to)
		return true, nil
	})
	return lateApp{relays.Kind, func(ctx context.Context, n ringactor.Node, id string) error {
		_, err := begin.Request(ctx, n, "from-"+id, id)
		return err
	}, func() error { return wrong }}
}

// labelApp writes two labels to another service, which may or may not look at the idempotency key.
func labelApp(usesID bool) lateApp {
	type label struct{ Of, Text string }
	write := ringactor.DefineActivity[label, bool]("WriteLabel")
	flow := workflow.Define("labels", func(w *workflow.Run, _ int) (bool, error) {
		_, _ = workflow.Do(w, write, label{w.ID(), "packed"}).Get()
		return workflow.Do(w, write, label{w.ID(), "shipped"}).Get()
	})
	var wrong error
	seen, labels := map[string]bool{}, map[string]string{}
	kind := flow.With(write.Implement(func(_ context.Context, id string, l label) (bool, error) {
		if usesID && seen[id] {
			return true, nil
		}
		if l.Text == "packed" && labels[l.Of] == "shipped" {
			wrong = fmt.Errorf("%s has gone back to packed", l.Of)
		}
		seen[id], labels[l.Of] = true, l.Text
		return true, nil
	}, ringactor.AttemptTimeout(3*time.Second)))
	return lateApp{kind, func(ctx context.Context, n ringactor.Node, id string) error {
		_, err := flow.Start(ctx, n, id, 0)
		return err
	}, func() error { return wrong }}
}

func TestLateMessagesAndAttemptsFindBugs(t *testing.T) {
	await.Long(t)
	isOvertaken := func(order string) bool { return order != "123" }
	breaksPair := func(order string) bool { return strings.ReplaceAll(order, "3", "") != "12" }
	for name, c := range map[string]struct {
		newApp func() lateApp
		want   string
	}{
		"a detour overtakes":       {func() lateApp { return relayApp(isOvertaken) }, "is delayed by"},
		"a pair keeps its order":   {func() lateApp { return relayApp(breaksPair) }, ""},
		"a step follows the next":  {func() lateApp { return labelApp(false) }, "does its work only now"},
		"a straggler keeps its id": {func() lateApp { return labelApp(true) }, ""},
	} {
		s := AppScenario(func(*World) App {
			app := c.newApp()
			return App{
				Kinds:  []ringactor.Kind{app.kind},
				Client: func(ctx context.Context, c *Caller) error { return app.start(ctx, c, fmt.Sprint("k", c.Number)) },
				Check:  func(context.Context, *Caller) error { return app.check() },
			}
		})
		s.Nodes, s.For, s.Chaos = 1, 4*time.Second, Plan{Boundary: 0.05}
		wantReport(t, name, runSeed(t, 1, s, runOptions{}), c.want)

		app := c.newApp()
		h := ringactor.NewHarnessWith(t, ringactor.HarnessOptions{Faults: 0.05, Seed: 1}, app.kind)
		for i := range defaultClients {
			_ = app.start(t.Context(), h, fmt.Sprint("k", i))
		}
		h.Advance(time.Minute)
		if err := app.check(); (err == nil) != (c.want == "") {
			t.Errorf("%s: in a harness the check returns %v", name, err)
		}
	}
}

func TestAReportFoldsPolls(t *testing.T) {
	r := calmApp(t, App{Kinds: gadgetKinds(), Clients: 1, Client: func(ctx context.Context, c *Caller) error {
		for _, order := range strings.Fields("count count count " + strings.Repeat("read ", 40)) {
			_ = ordering(order)(ctx, c)
		}
		return errors.New("g-1 never gets to 4")
	}})
	wantReport(t, "polls", r, "(40 times so far)")
	if strings.Count(r.report, `sends Obey("read")`) != 2 || strings.Count(r.report, `sends Obey("count")`) != 3 || strings.Count(r.log, `sends Obey("read")`) < 40 {
		t.Errorf("want two polls and all changes in the report, and all polls in the log:\n%s", r.report)
	}
}

func TestAReportSaysWhyARunIsParked(t *testing.T) {
	step := workflow.DefineQuery[int, int]("Step")
	define := func(f func(*workflow.Run, int) (int, error)) *workflow.Workflow[int, int] {
		return workflow.Define("asked", f, workflow.Queries(step))
	}
	first := define(func(w *workflow.Run, _ int) (int, error) { return 0, w.Sleep(48 * time.Hour) })
	next := define(func(*workflow.Run, int) (int, error) { return 0, nil })
	var problem string
	r := calmApp(t, App{
		Kinds: []ringactor.Kind{first.With()}, Next: []ringactor.Kind{next.With()}, Allow: ParkedRuns,
		Prepare: func(ctx context.Context, c *Caller) error {
			_, err := first.Start(ctx, c, "r-1", 0)
			return err
		},
		Check: func(ctx context.Context, c *Caller) error {
			status, _ := next.Run(c, "r-1").Status(ctx)
			problem = status.Problem
			_, err := step.Ask(ctx, next.Run(c, "r-1"), 0)
			return err
		},
	})
	if lines := strings.Split(r.report, "\n"); problem == "" || len(lines) < 2 || !strings.HasPrefix(lines[1], "asked/r-1 was parked") || !strings.HasSuffix(lines[1], problem) {
		t.Errorf("want %q in the second line:\n%s", problem, r.report)
	}
}
