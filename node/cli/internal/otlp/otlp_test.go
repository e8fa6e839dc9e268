package otlp_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/otlp"
)

// environment returns a getenv with these variables.
func environment(variables map[string]string) func(string) string {
	return func(name string) string { return variables[name] }
}

func Example() {
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var sent struct {
			ResourceSpans []struct {
				ScopeSpans []struct{ Spans []struct{ Name string } }
			}
		}
		_ = json.NewDecoder(r.Body).Decode(&sent)
		fmt.Println(r.URL.Path, sent.ResourceSpans[0].ScopeSpans[0].Spans[0].Name)
	}))
	defer collector.Close()

	traces, err := otlp.FromEnvironment("rivven-node", environment(map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": collector.URL}), zap.NewNop())
	if err != nil {
		fmt.Println(err)
		return
	}
	_, span := traces.Tracer("example").Start(context.Background(), "write")
	span.End()
	_ = traces.Shutdown(context.Background())
	// Output: /v1/traces write
}

// The encoding is that of the specification's example: hexadecimal ids, enums as numbers, and 64-bit numbers as strings.
func TestSpansAreSentAsOTLP(t *testing.T) {
	var body, authorization string
	collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		b, _ := io.ReadAll(r.Body)
		body, authorization = string(b), r.Header.Get("Authorization")
	}))
	defer collector.Close()
	t.Setenv("OTEL_RESOURCE_ATTRIBUTES", "service.instance.id=n1")
	traces, err := otlp.FromEnvironment("rivven-node", environment(map[string]string{
		"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT": collector.URL + "/x", "OTEL_EXPORTER_OTLP_HEADERS": "authorization=Bearer%20secret",
	}), zap.NewNop())
	if err != nil {
		t.Fatal(err)
	}
	ctx, parent := traces.Tracer("api").Start(t.Context(), "PUT", trace.WithSpanKind(trace.SpanKindServer))
	_, child := traces.Tracer("raft").Start(ctx, "append", trace.WithAttributes(attribute.Int64("node", 1<<60), attribute.Bool("leader", true)))
	child.End()
	parent.SetStatus(codes.Error, "no quorum")
	parent.End()
	if err := traces.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if authorization != "Bearer secret" {
		t.Errorf("authorization %q", authorization)
	}
	for _, want := range []string{
		`{"key":"service.name","value":{"stringValue":"rivven-node"}}`, `{"key":"service.instance.id","value":{"stringValue":"n1"}}`,
		`{"scope":{"name":"raft"},"spans":[{"traceId":"` + child.SpanContext().TraceID().String() + `","spanId":"` + child.SpanContext().SpanID().String() +
			`","parentSpanId":"` + parent.SpanContext().SpanID().String() + `","name":"append","kind":1,"startTimeUnixNano":"`,
		`"attributes":[{"key":"node","value":{"intValue":"1152921504606846976"}},{"key":"leader","value":{"boolValue":true}}]`,
		`"name":"PUT","kind":2,`, `"status":{"code":2,"message":"no quorum"}`,
	} {
		if !strings.Contains(body, want) {
			t.Errorf("the request lacks %s:\n%s", want, body)
		}
	}
}

func TestEnvironmentIsChecked(t *testing.T) {
	for name, test := range map[string]struct {
		variables map[string]string
		want      string // part of the error; empty: no provider and no error
	}{
		"nothing set":  {},
		"disabled":     {variables: map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": "http://x", "OTEL_SDK_DISABLED": "true"}},
		"none":         {variables: map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": "http://x", "OTEL_TRACES_EXPORTER": "none"}},
		"half a pair":  {map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": "https://x", "OTEL_EXPORTER_OTLP_CLIENT_KEY": "k"}, "CLIENT_CERTIFICATE"},
		"no URL":       {map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": "collector:4318"}, "want, for example, http://127.0.0.1:4318"},
		"grpc":         {map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": "http://x:4317", "OTEL_EXPORTER_OTLP_PROTOCOL": "grpc"}, "over HTTP only"},
		"wrong header": {map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": "http://x", "OTEL_EXPORTER_OTLP_HEADERS": "token"}, "key=value"},
	} {
		traces, err := otlp.FromEnvironment("rivven-node", environment(test.variables), zap.NewNop())
		if traces != nil || (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v and %v, want an error with %q", name, traces, err, test.want)
		}
	}
}

// A collector that refuses everything causes one line in the log, and neither an error nor a delay anywhere else.
func TestRefusedSpansAreLoggedOnce(t *testing.T) {
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "wrong tenant", http.StatusForbidden)
	}))
	defer collector.Close()
	core, logs := observer.New(zap.WarnLevel)
	traces, err := otlp.FromEnvironment("rivven-node", environment(map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": collector.URL}), zap.New(core))
	if err != nil {
		t.Fatal(err)
	}
	for range 3 {
		_, span := traces.Tracer("api").Start(t.Context(), "GET")
		span.End()
		_ = traces.ForceFlush(t.Context())
	}
	if logs.Len() != 1 || !strings.Contains(fmt.Sprint(logs.All()[0].ContextMap()), "wrong tenant") {
		t.Errorf("log: %v, want one line with the collector's reason", logs.All())
	}
}
