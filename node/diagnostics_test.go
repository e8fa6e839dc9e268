package node_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
)

// clog is a log, an exporter of spans and a counter. While it is locked, they all block.
type clog struct {
	sync.RWMutex
	tracetest.NoopExporter
}

func (c *clog) Write(b []byte) (int, error) {
	c.RLock()
	defer c.RUnlock()
	return len(b), nil
}

func (c *clog) Add(uint64) { _, _ = c.Write(nil) }

func (c *clog) ExportSpans(context.Context, []sdktrace.ReadOnlySpan) error {
	_, err := c.Write(nil)
	return err
}

func flushLog(n *node.Node) {
	system, _ := actors.From(n.System())
	_ = system.Log().Sync()
}

// untilPageMatches polls the admin API. The pattern sees the status code, and then the body.
func untilPageMatches(t *testing.T, n *node.Node, path, pattern string) {
	t.Helper()
	until(t, path+" matches "+pattern, time.Minute, func() error {
		res, err := (&http.Client{Timeout: 10 * time.Second}).Get("http://" + n.AdminAddress() + path)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		body, err := io.ReadAll(res.Body)
		if page := fmt.Sprintf("%d %s", res.StatusCode, body); !regexp.MustCompile(pattern).MatchString(page) {
			return fmt.Errorf("got %.2000s", page)
		}
		return err
	})
}

// failsOnce returns a kind that counts the results of its activities. The first attempt fails, which the leader logs.
func failsOnce() ringactor.Kind {
	var failed atomic.Bool
	return ringactor.Durable("job", func(t *ringactor.Turn, results *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
		switch m := message.(type) {
		case *wrapperspb.StringValue:
			t.Run(m)
		case *wrapperspb.Int64Value:
			results.Value += m.GetValue()
		}
		return results, nil
	}, ringactor.Partitions(1), ringactor.Activity(func(context.Context, string, *wrapperspb.StringValue) (proto.Message, error) {
		if failed.Swap(true) {
			return wrapperspb.Int64(1), nil
		}
		return nil, errors.New("down")
	}, ringactor.Backoff(time.Millisecond, time.Millisecond)))
}

func TestServingDoesNotWaitForDiagnostics(t *testing.T) {
	await.Long(t)
	t.Parallel()
	stuck, kind := &clog{}, failsOnce()
	log, traces := slog.New(slog.NewTextHandler(stuck, nil)), sdktrace.NewTracerProvider(sdktrace.WithSyncer(stuck))
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return log }))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	f := newFleet(t, 1)
	n, err := node.Start(ctx, system, f.config(0), node.WithKinds(kind), node.WithSlog(log), node.WithTracerProvider(traces),
		node.WithLimits(node.Limits{FormAloneAfter: time.Millisecond}))
	if err != nil {
		t.Fatal(err)
	}
	f.ready(n)
	stuck.Lock()
	defer stuck.Unlock()

	traced, _ := traces.Tracer("app").Start(ctx, "job")
	if _, err := ringactor.Request[proto.Message](ctx, n, kind, "a", wrapperspb.String("run")); err != nil {
		t.Fatal(err)
	}
	until(t, "the activity succeeds", time.Minute, func() error {
		results, err := ringactor.Request[*wrapperspb.Int64Value](traced, n, kind, "a", wrapperspb.Int64(0))
		if results.GetValue() != 1 {
			return errors.Join(errors.New("no result"), err)
		}
		return nil
	})
	for range 20 {
		system.Logger().Error(strings.Repeat("x", 1<<20))
	}
	untilPageMatches(t, n, "/v1/status", "^200")
	untilPageMatches(t, n, "/metrics", `rivven_diagnostics_dropped_total{output="log"} [1-9]`)
	if err := n.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
}

// cloggedMetrics stops a leader outside of its handler, where no watchdog helps it.
type cloggedMetrics struct {
	actors.Metrics
	entries *clog
}

func (m cloggedMetrics) Counter(name, help string, labels ...string) actors.Counter {
	if name == "rivven_durable_entries_total" {
		return m.entries
	}
	return m.Metrics.Counter(name, help, labels...)
}

func TestALeaderThatHangsIsNotHealthy(t *testing.T) {
	await.Long(t)
	t.Parallel()
	stuck, kind := &clog{}, failsOnce()
	n := newFleet(t, 1).start(0, node.WithKinds(kind), node.WithInstruments(cloggedMetrics{actors.NoMetrics, stuck}))
	if _, err := ringactor.Request[proto.Message](t.Context(), n, kind, "a", wrapperspb.Int64(1)); err != nil {
		t.Fatal(err)
	}
	untilPageMatches(t, n, "/readyz", "^200")
	stuck.Lock()
	release := sync.OnceFunc(stuck.Unlock)
	defer release()
	n.System().Root.Send(kind.PID("a"), wrapperspb.Int64(1))
	untilPageMatches(t, n, "/v1/status", "(?s)partition_down.*no progress")
	untilPageMatches(t, n, "/readyz", "^503")
	untilPageMatches(t, n, "/livez", "^503")
	release()
	untilPageMatches(t, n, "/readyz", "^200")
	untilPageMatches(t, n, "/livez", "^200")
}
