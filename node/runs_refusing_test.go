//go:build long

package node_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var (
	askRun    = workflow.DefineQuery[int, int]("Ask")
	changeRun = workflow.DefineUpdate[int, int]("Change")
)

// panicky returns a workflow that panics in the place that it is named after, once it is broken.
func panicky(name string, isBroken *atomic.Bool) *workflow.Workflow[int, int] {
	pass := func(place string) error {
		if place == name && isBroken.Load() {
			panic("secret of the " + name)
		}
		return nil
	}
	return workflow.Define(name, func(w *workflow.Run, _ int) (int, error) {
		askRun.Answer(w, func(int) (int, error) { return 0, pass("query") })
		changeRun.Handle(w, func(int) error { return pass("validator") }, func(*workflow.Run, int) (int, error) { return 0, pass("handler") })
		return 0, errors.Join(pass("function"), w.Sleep(time.Hour))
	}, workflow.Queries(askRun), workflow.Updates(changeRun), workflow.Expose())
}

func TestThePanicOfARunReachesTheLogAndNoService(t *testing.T) {
	t.Parallel()
	var isBroken atomic.Bool
	var kinds []ringactor.Kind
	flows := map[string]*workflow.Workflow[int, int]{}
	for _, name := range []string{"query", "validator", "handler", "function"} {
		flows[name] = panicky(name, &isBroken)
		kinds = append(kinds, flows[name].With(ringactor.Replicas(1)))
	}
	f, ctx := newFleet(t, 1), t.Context()
	core, log := observer.New(zap.ErrorLevel)
	f.start(0, node.WithKinds(kinds...), node.WithLogger(zap.New(core)))
	f.ready(f.nodes...)
	c, err := client.New(client.Config{Addresses: []string{f.nodes[0].AdminAddress()}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for name, flow := range flows {
		awaitWorkflow(t, flow.Scheduled(f.nodes[0], "none"))
		isBroken.Store(false)
		run, err := flow.Start(ctx, ringactor.Via(c), "a", 0)
		if err != nil {
			t.Fatal(err)
		}
		isBroken.Store(true)
		for range 2 { // the first update parks a run whose function panics
			_, asked := askRun.Ask(ctx, run, 0)
			_, changed := changeRun.Send(ctx, run, 0)
			err = errors.Join(err, asked, changed)
		}
		if !errors.Is(err, ringactor.ErrPanicked) || strings.Contains(err.Error(), "secret") {
			t.Errorf("after a panic of the %s, a service gets %v", name, err)
		}
		lines := log.Filter(func(e observer.LoggedEntry) bool {
			fields := fmt.Sprint(e.ContextMap())
			return strings.Contains(fields, "secret of the "+name) && strings.Contains(fields, "runs_refusing_test.go")
		})
		if lines.Len() == 0 {
			t.Errorf("the log lacks the value or the stack of the panic of the %s", name)
		}
	}
}

func TestTheLimitsOfARunAreCounted(t *testing.T) {
	await.Long(t)
	t.Parallel()
	var latest atomic.Int64
	accepted := make(chan error, 2*256)
	idle := func(w *workflow.Run) (int, error) { return 0, w.Await(func() bool { return false }) }
	note := workflow.DefineSignal[string]("Note")
	flow := workflow.Define("crowd", func(w *workflow.Run, branches int) (int, error) {
		changeRun.Handle(w, nil, func(w *workflow.Run, number int) (int, error) {
			isNew := latest.CompareAndSwap(int64(number), int64(number+1))
			if isNew {
				accepted <- nil
			}
			return idle(w)
		})
		for range branches {
			workflow.Go(w, idle)
		}
		return idle(w)
	}, workflow.Updates(changeRun), workflow.Signals(goOn, note))
	f, registry := newFleet(t, 1), prometheus.NewRegistry()
	f.start(0, node.WithKinds(flow.With(ringactor.Replicas(1))), node.WithMetrics(registry, registry))
	f.ready(f.nodes...)
	awaitWorkflow(t, flow.Scheduled(f.nodes[0], "none"))
	var callers sync.WaitGroup
	defer callers.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	for range 2 { // the second signal replays the refusals
		if err := goOn.Send(ctx, flow.OrStart(1003).Run(f.nodes[0], "branches"), struct{}{}); err != nil {
			t.Fatal(err)
		}
	}
	run := flow.OrStart(0).Run(f.nodes[0], "updates")
	for number := range 256 {
		callers.Go(func() {
			_, err := changeRun.Send(ctx, run, number)
			accepted <- err
		})
		if err := <-accepted; err != nil {
			t.Fatal(err)
		}
	}
	if _, err := changeRun.Send(ctx, run, 256); !errors.Is(err, ringactor.ErrBusy) {
		t.Fatalf("one update too many gets %v", err)
	}
	if err := note.Send(ctx, run, strings.Repeat("x", 512<<10)); ringactor.RefusalReason(err) != "too_large" {
		t.Fatalf("a large signal gets %v", err)
	}
	want := map[string]float64{"runs_started_total crowd": 2, "refusals_total open_branches": 3, "refusals_total open_updates": 1, "refusals_total too_large": 1}
	if got, _ := countsOfRuns(t, []*prometheus.Registry{registry}); !maps.Equal(got, want) {
		t.Errorf("counted %v, want %v", got, want)
	}
}
