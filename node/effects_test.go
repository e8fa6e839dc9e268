package node_test

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

func TestTraceFollowsMessagesAndActivities(t *testing.T) {
	t.Parallel()
	recorder := tracetest.NewSpanRecorder()
	provider := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(recorder), sdktrace.WithSampler(sdktrace.ParentBased(sdktrace.NeverSample())))
	steps := ringactor.Durable("step", func(t *ringactor.Turn, _ *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
		switch m := message.(type) {
		case *wrapperspb.BoolValue:
			t.Send("step", "b", wrapperspb.String("run"))
		case *wrapperspb.StringValue:
			t.Run(m)
		}
		return nil, nil
	}, ringactor.Partitions(2), ringactor.Activity(func(ctx context.Context, _ string, _ *wrapperspb.StringValue) (*wrapperspb.Int32Value, error) {
		_, span := provider.Tracer("app").Start(ctx, "outside call")
		span.End()
		return wrapperspb.Int32(1), nil
	}))
	f := newFleet(t, 3)
	for i := range 3 {
		f.start(i, node.WithTracerProvider(provider), node.WithKinds(steps))
	}
	f.ready(f.nodes...)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	ctx, root := sdktrace.NewTracerProvider().Tracer("app").Start(ctx, "request")
	if _, err := ringactor.Request[proto.Message](ctx, f.nodes[0], steps, "a", wrapperspb.Bool(true)); err != nil {
		t.Fatal(err)
	}
	until(t, "one trace has all steps", time.Minute, func() error {
		var got []string
		for _, s := range recorder.Ended() {
			if s.SpanContext().TraceID() == root.SpanContext().TraceID() {
				got = append(got, s.Name())
			}
		}
		for _, want := range []string{"ring request", "message google.protobuf.StringValue", "activity google.protobuf.StringValue", "outside call", "message google.protobuf.Int32Value"} {
			if !slices.Contains(got, want) {
				return fmt.Errorf("%q is not among %q", want, got)
			}
		}
		return nil
	})
}

// BenchmarkIdleWatchers reports the heap and the stacks that 10,000 goroutines take which watch a
// key each, and the time of one event from its request to its watcher meanwhile.
func BenchmarkIdleWatchers(b *testing.B) {
	const watchers = 10_000
	rooms := ringactor.Durable("room", func(t *ringactor.Turn, _ *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
		t.Publish(message)
		return nil, nil
	})
	f := newFleet(b, 3)
	for i := range f.nodes {
		f.start(i, node.WithKinds(rooms))
	}
	f.ready(f.nodes...)
	publish := func(key int) {
		if _, err := ringactor.Request[proto.Message](b.Context(), f.nodes[1], rooms, fmt.Sprint(key), wrapperspb.Int64(1)); err != nil {
			b.Fatal(err)
		}
	}
	for key := range watchers {
		publish(key)
	}
	inUse := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapInuse+m.StackInuse) / 1e6
	}
	before, seen := inUse(), make(chan error)
	ctx, cancel := context.WithCancel(b.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	next := func() {
		if err := <-seen; err != nil {
			b.Fatal(err)
		}
	}
	for key := range watchers {
		running.Go(func() {
			for _, err := range ringactor.Watch(ctx, f.nodes[0], rooms, fmt.Sprint(key)) {
				select {
				case seen <- err:
				case <-ctx.Done():
				}
			}
		})
	}
	for range watchers {
		next()
	}
	for i := 0; b.Loop(); i++ {
		publish(i % watchers)
		next()
	}
	b.ReportMetric(inUse()-before, "MB")
}
