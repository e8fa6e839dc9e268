package node_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// spansOf returns the names of the spans of a trace, with the node that has recorded each.
func spansOf(recorder *tracetest.SpanRecorder, traceID string) (names []string) {
	for _, s := range recorder.Ended() {
		if s.SpanContext().TraceID().String() != traceID {
			continue
		}
		name := s.Name()
		for _, a := range s.Attributes() {
			if a.Key == "rivven.node_id" {
				name += " on node " + a.Value.String()
			}
		}
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// A client's trace continues through the node that it asks to the log and the state of all replicas.
func TestTraceFromClientToAllReplicas(t *testing.T) {
	await.Medium(t)
	t.Parallel()
	f := newFleet(t, 3)
	recorder := tracetest.NewSpanRecorder()
	provider := trace.NewTracerProvider(trace.WithSpanProcessor(recorder), trace.WithSampler(trace.ParentBased(trace.NeverSample())))
	counters := ringactor.Durable("counter", func(_ *ringactor.Turn, n *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
		n.Value++
		return n, nil
	}, ringactor.Partitions(1))
	for i := range 3 {
		f.start(i, node.WithTracerProvider(provider), node.WithKinds(counters))
	}
	f.ready(f.nodes...)
	ctx, cancel := context.WithTimeout(t.Context(), 60*time.Second)
	defer cancel()

	c, err := client.New(client.Config{Addresses: []string{f.nodes[1].AdminAddress()}, AddHeaders: func(ctx context.Context, h http.Header) {
		propagation.TraceContext{}.Inject(ctx, propagation.HeaderCarrier(h))
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	app := trace.NewTracerProvider().Tracer("app")
	replicated := func(names ...string) []string {
		for id := 1; id <= 3; id++ {
			for _, step := range []string{"append", "commit", "apply"} {
				names = append(names, fmt.Sprintf("raft %s on node %d", step, id))
			}
		}
		slices.Sort(names)
		return names
	}
	expect := func(span string, want []string) {
		t.Helper()
		until(t, "the spans of all replicas", 20*time.Second, func() error {
			if got := spansOf(recorder, span); !slices.Equal(got, want) {
				return fmt.Errorf("spans\n\t%s\nwant\n\t%s", strings.Join(got, "\n\t"), strings.Join(want, "\n\t"))
			}
			return nil
		})
	}

	if _, err := c.PutConfig(ctx, "a", []byte("0")); err != nil { // opens a session, which is an entry of its own
		t.Fatal(err)
	}
	const state = "vendor=a b,other=c"
	upstream := propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{"traceparent": "00-" + strings.Repeat("1", 32) + "-" + strings.Repeat("2", 16) + "-01", "tracestate": state})
	inTrace, write := app.Start(upstream, "write")
	if _, err := c.PutConfig(inTrace, "a", []byte("1")); err != nil {
		t.Fatal(err)
	}
	expect(write.SpanContext().TraceID().String(), replicated("PUT /v1/config/{key...}"))

	if _, err := ringactor.Request[*wrapperspb.Int64Value](ctx, f.nodes[0], counters, "x", wrapperspb.String("add")); err != nil {
		t.Fatal(err)
	}
	upstream = propagation.TraceContext{}.Extract(ctx, propagation.MapCarrier{"traceparent": "00-" + strings.Repeat("3", 32) + "-" + strings.Repeat("4", 16) + "-01", "tracestate": state})
	inTrace, add := app.Start(upstream, "add")
	if _, err := ringactor.Request[*wrapperspb.Int64Value](inTrace, f.nodes[0], counters, "x", wrapperspb.String("add")); err != nil {
		t.Fatal(err)
	}
	expect(add.SpanContext().TraceID().String(), replicated("ring request on node 1"))
	if n := len(recorder.Ended()); n != 20 {
		t.Errorf("%d spans, want the 20 of the two traces: other requests were not sampled", n)
	}
	for _, s := range recorder.Ended() {
		if got := s.SpanContext().TraceState().String(); got != state {
			t.Errorf("span %s has the tracestate %q, want %q", s.Name(), got, state)
		}
	}
}
