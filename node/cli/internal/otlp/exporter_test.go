package otlp

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/instrumentation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	"go.uber.org/zap"
)

type collector func(http.ResponseWriter)

func (c collector) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	c(w)
	return w.Result(), nil
}

// The pause also holds for the next batch if it is longer than the time of the first.
func TestRetryAfterIsHonoured(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		pauses := []string{"7", start.Add(45 * time.Second).UTC().Format(http.TimeFormat)}
		var seconds []float64
		e := &exporter{url: &url.URL{}, headers: http.Header{}, log: zap.NewNop()}
		e.http = &http.Client{Transport: collector(func(w http.ResponseWriter) {
			if len(seconds) < len(pauses) {
				w.Header().Set("Retry-After", pauses[len(seconds)])
				w.WriteHeader(http.StatusTooManyRequests)
			}
			seconds = append(seconds, time.Since(start).Seconds())
		})}
		for range 2 {
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			_ = e.ExportSpans(ctx, tracetest.SpanStubs{{}}.Snapshots())
			cancel()
		}
		if want := []float64{0, 7, 45}; !slices.Equal(seconds, want) {
			t.Errorf("requests at %v s, want %v", seconds, want)
		}
	})
}

// fullSpan has every field, and every type of value.
func fullSpan() []sdk.ReadOnlySpan {
	state, _ := trace.ParseTraceState("vendor=a,other=b")
	at := func(id byte, remote bool) trace.SpanContext {
		return trace.NewSpanContext(trace.SpanContextConfig{
			TraceID: trace.TraceID{1}, SpanID: trace.SpanID{id}, TraceFlags: trace.FlagsSampled, TraceState: state, Remote: remote,
		})
	}
	one := []attribute.KeyValue{attribute.String("exception.message", "no quorum")}
	return tracetest.SpanStubs{{
		Name: "PUT", SpanContext: at(2, false), Parent: at(3, true), SpanKind: trace.SpanKindServer, StartTime: time.Unix(0, 5), EndTime: time.Unix(0, 7),
		Attributes: []attribute.KeyValue{
			attribute.String("s", "\xff"), attribute.Int("i", -1), attribute.Bool("b", false), attribute.Float64("f", 1.5),
			attribute.Float64Slice("fs", []float64{0, math.NaN(), math.Inf(1), math.Inf(-1)}), attribute.IntSlice("is", []int{1 << 30}),
			attribute.BoolSlice("bs", []bool{true}), attribute.StringSlice("none", nil), attribute.ByteSlice("bytes", []byte{255}),
			attribute.Slice("mixed", attribute.StringValue(""), attribute.Value{}), attribute.Map("map", one...),
		},
		Events: []sdk.Event{{Name: "exception", Time: time.Unix(0, 6), Attributes: one, DroppedAttributeCount: 4}},
		Links:  []sdk.Link{{SpanContext: at(4, false), Attributes: one, DroppedAttributeCount: 5}},
		Status: sdk.Status{Code: codes.Error, Description: "no"}, DroppedAttributes: 1, DroppedEvents: 2, DroppedLinks: 3,
		Resource:             resource.NewWithAttributes("urn:r", attribute.String("service.name", "n")),
		InstrumentationScope: instrumentation.Scope{Name: "api", Version: "v1", SchemaURL: "urn:s", Attributes: attribute.NewSet(attribute.Int("n", 1))},
	}}.Snapshots()
}

// OpenTelemetry's generated code decodes both files to the same message, without unknown fields.
func TestSpansLoseNothing(t *testing.T) {
	r := encode(fullSpan())
	text, err := json.MarshalIndent(r, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	for name, got := range map[string]string{"testdata/span.json": string(text) + "\n", "testdata/span.hex": hex.Dump(r.protobuf())} {
		if want, err := os.ReadFile(name); err != nil || got != string(want) {
			t.Errorf("%s (%v) differs from:\n%s", name, err, got)
		}
	}
}
