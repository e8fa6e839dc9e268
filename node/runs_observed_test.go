package node_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/baggage"
	"go.opentelemetry.io/otel/propagation"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var (
	lookAround = ringactor.DefineActivity[struct{}, string]("LookAround")
	goOn       = workflow.DefineSignal[struct{}]("GoOn")
)

// tour returns what an activity has seen at the start, after a timer, after a signal, in a child and after Continue.
func tour() (*workflow.Workflow[[]string, []string], ringactor.Kind) {
	var flow *workflow.Workflow[[]string, []string]
	flow = workflow.Define("tour", func(w *workflow.Run, seen []string) ([]string, error) {
		look := func() {
			text, _ := workflow.Do(w, lookAround, struct{}{}).Get()
			seen = append(seen, text)
		}
		look()
		if len(seen) > 1 {
			return seen, nil
		}
		_ = w.Sleep(time.Millisecond)
		look()
		w.SetStatus("waits")
		_, _ = goOn.Receive(w, 0)
		look()
		seen, _ = workflow.Start(w, flow, "", seen).Get()
		return nil, workflow.Continue(w, seen)
	}, workflow.Signals(goOn))
	return flow, flow.With(ringactor.Replicas(1), lookAround.Implement(func(ctx context.Context, _ string, _ struct{}) (string, error) {
		return trace.SpanContextFromContext(ctx).TraceID().String()[:1] + ":" + baggage.FromContext(ctx).String(), nil
	}))
}

// withBaggage returns a context with a sampled trace whose id repeats a digit, unless that is 0.
func withBaggage(ctx context.Context, digit, members string) context.Context {
	headers := propagation.MapCarrier{"traceparent": "00-" + strings.Repeat(digit, 32) + "-2222222222222222-01", "baggage": members}
	return propagation.Baggage{}.Extract(propagation.TraceContext{}.Extract(ctx, headers), headers)
}

// awaitWorkflow waits until the workflow serves requests.
func awaitWorkflow(t *testing.T, none workflow.ScheduleHandle) {
	until(t, "the workflow answers", time.Minute, func() error {
		if err := none.Resume(t.Context()); !strings.Contains(fmt.Sprint(err), "has no schedule") {
			return err
		}
		return nil
	})
}

func TestATraceAndItsBaggageFollowARun(t *testing.T) {
	t.Parallel()
	f, recorder := newFleet(t, 1), tracetest.NewSpanRecorder()
	flow, kind := tour()
	f.start(0, node.WithKinds(kind), node.WithTracerProvider(sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder))))
	f.ready(f.nodes...)
	n := f.nodes[0]
	awaitWorkflow(t, flow.Scheduled(n, "none"))
	c, err := client.New(client.Config{Addresses: []string{n.AdminAddress()}, AddHeaders: func(ctx context.Context, h http.Header) {
		propagation.NewCompositeTextMapPropagator(propagation.TraceContext{}, propagation.Baggage{}).Inject(ctx, propagation.HeaderCarrier(h))
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, overHTTP := c.Call(withBaggage(t.Context(), "3", "t=h"), client.Call{Kind: "tour", Key: "http", Message: "Start", Body: []byte("[]"), RequestID: "1", Wait: time.Minute})
	_, traced := flow.Start(withBaggage(t.Context(), "1", "t=a,long="+strings.Repeat("x", 1016)), n, "traced", nil)
	_, plain := flow.Start(t.Context(), n, "plain", nil)
	if err := errors.Join(overHTTP, traced, plain); err != nil {
		t.Fatal(err)
	}
	for id, want := range map[string]string{"traced": "[1:t=a 1:t=a 1:t=a 1:t=a 0:t=a]", "http": "[3:t=h 3:t=h 3:t=h 3:t=h 0:t=h]", "plain": "[0: 0: 9: 9: 0:]"} {
		run := flow.Run(n, id)
		until(t, "the run waits for its signal", time.Minute, func() error {
			if status, err := run.Status(t.Context()); status.Text == "" {
				return errors.Join(errors.New("not yet"), err)
			}
			return goOn.Send(withBaggage(t.Context(), "9", "t=signal"), run, struct{}{})
		})
		if seen, err := run.Result(t.Context()); fmt.Sprint(seen) != want {
			t.Errorf("the activities of %s saw %v, want %s: %v", id, seen, want, err)
		}
	}
	until(t, "a span for the run, and one for its child", time.Minute, func() error {
		if spans := fmt.Sprint(spansOf(recorder, strings.Repeat("1", 32))); strings.Count(spans, "run tour") != 2 {
			return errors.New(spans)
		}
		return nil
	})
}

func TestEveryRequestKeepsItsBaggageWithoutTracing(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	f := newFleet(t, 3)
	flow, kind := tour()
	for i := range 3 {
		f.start(i, node.WithKinds(kind))
	}
	f.ready(f.nodes...)
	awaitWorkflow(t, flow.Scheduled(f.nodes[0], "none"))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var callers sync.WaitGroup
	for i := range 200 {
		callers.Go(func() {
			members := fmt.Sprintf("t=%01022d", i)
			seen, err := flow.Execute(withBaggage(ctx, "0", members), f.nodes[i%3], fmt.Sprint(i), []string{""})
			if !slices.Equal(seen, []string{"", "0:" + members}) {
				t.Errorf("run %d saw %.30q: %v", i, seen, err)
			}
		})
	}
	callers.Wait()
}

// countsOfRuns sums the counts that are not 0 over all nodes, and returns the names of all metrics.
func countsOfRuns(t *testing.T, registries []*prometheus.Registry) (counts map[string]float64, names []string) {
	counts = map[string]float64{}
	for _, registry := range registries {
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, family := range families {
			names = append(names, family.GetName())
			name, isOfRuns := strings.CutPrefix(family.GetName(), "rivven_workflow_")
			for _, m := range family.GetMetric() {
				if n := m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount()); isOfRuns && n > 0 {
					counts[name+" "+m.GetLabel()[len(m.GetLabel())-1].GetValue()] += n
				}
			}
		}
	}
	return counts, names
}

func endAsTold(w *workflow.Run, round int) (int, error) {
	if round == 0 {
		return 0, workflow.Continue(w, 1)
	}
	w.Logger().Debug("hidden")
	w.Logger().Info("begins", "round", round)
	switch w.ID() {
	case "failed":
		return 0, errors.New("no")
	case "killed":
		panic("a bug")
	}
	_, err := goOn.Receive(w, 0)
	return 0, err
}

func TestRunsAreCountedOnce(t *testing.T) {
	t.Parallel()
	size := await.Scale(1, 3)
	f, flow := newFleet(t, size), workflow.Define("job", endAsTold, workflow.Signals(goOn), workflow.Expose())
	core, log := observer.New(zap.InfoLevel)
	var registries []*prometheus.Registry
	for i := range size {
		registries = append(registries, prometheus.NewRegistry())
		f.start(i, node.WithKinds(flow.Kind), node.WithMetrics(registries[i], registries[i]), node.WithLogger(zap.New(core)))
	}
	f.ready(f.nodes...)
	n, ctx := f.nodes[0], t.Context()
	awaitWorkflow(t, flow.Scheduled(n, "none"))
	var faults []error
	for range 2 {
		for id, round := range map[string]int{"completed": 0, "failed": 1, "cancelled": 1, "killed": 1} {
			_, err := flow.Start(ctx, n, id, round)
			faults = append(faults, err)
		}
	}
	for other, want := range map[string]int{"missing": http.StatusNotFound, "completed": http.StatusOK} { // only one of them commits
		body := fmt.Sprintf(`{"steps":[{"kind":"job","key":"a-%[1]s","message":"Start","body":1},{"kind":"job","key":%[1]q,"message":"GoOn","body":{}}]}`, other)
		answer, request := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/v1/transactions", strings.NewReader(body))
		request.Header.Set("Content-Type", "application/json")
		ringactor.HandlerWithTransactions(n, func(*http.Request, string, string, string) bool { return true }, flow.Kind).ServeHTTP(answer, request)
		if answer.Code != want {
			t.Fatalf("the transaction with %s: %s", other, answer.Body)
		}
	}
	parked := flow.Run(n, "killed")
	if err := errors.Join(append(faults, flow.Run(n, "cancelled").Cancel(ctx), parked.Retry(ctx), parked.Kill(ctx), parked.Kill(ctx))...); err != nil {
		t.Fatal(err)
	}
	want := map[string]float64{"runs_started_total job": 5, "runs_parked_total job": 1}
	for _, outcome := range []string{"completed", "failed", "cancelled", "killed"} {
		want["runs_ended_total "+outcome], want["run_seconds "+outcome] = 1, 1
	}
	until(t, "all is counted and logged", 20*time.Second, func() error {
		lines := log.FilterLoggerName("workflow")
		if got, _ := countsOfRuns(t, registries); !maps.Equal(got, want) || lines.Len() != 5 || lines.FilterField(zap.String("run", "failed")).Len() != 1 {
			return fmt.Errorf("counted %v, and logged %v", got, lines.All())
		}
		return nil
	})
	_, names := countsOfRuns(t, registries)
	for _, file := range []string{"deploy/alerts.yaml", "deploy/dashboard.json"} {
		text, err := os.ReadFile(file)
		asked := regexp.MustCompile(`rivven_workflow_\w+`).FindAllString(strings.ReplaceAll(string(text), "_bucket", ""), -1)
		if len(asked) == 0 || slices.ContainsFunc(asked, func(name string) bool { return !slices.Contains(names, name) }) {
			t.Errorf("%s asks for %q, which the nodes don't all export: %v", file, asked, err)
		}
	}
}

func TestBaggageNeverMakesATurnTooLarge(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	hold := ringactor.DefineActivity[string, int]("Hold")
	f, flow := newFleet(t, 1), workflow.Define("fan", func(w *workflow.Run, size int) (int, error) {
		for range 2000 {
			workflow.Do(w, hold, strings.Repeat(`"`, size/2))
		}
		return 0, nil
	})
	f.start(0, node.WithKinds(flow.With(hold.Implement(func(context.Context, string, string) (int, error) {
		return 0, errors.New("not now")
	}, ringactor.Backoff(time.Hour, time.Hour)))))
	f.ready(f.nodes...)
	awaitWorkflow(t, flow.Scheduled(f.nodes[0], "none"))
	ctx, cancel := context.WithTimeout(withBaggage(t.Context(), "0", "t="+strings.Repeat("x", 1000)), time.Minute)
	defer cancel()
	for _, size := range []int{700, 1040} {
		if _, err := flow.Start(ctx, f.nodes[0], fmt.Sprint(size), size); err != nil {
			t.Errorf("steps of %d bytes: %v", size, err)
		}
	}
}
