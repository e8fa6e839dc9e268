package otlp

import (
	"context"
	"encoding/hex"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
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

// OpenTelemetry's generated code decodes the expected bytes into these values.
func TestProtobufEncoding(t *testing.T) {
	list := keyValues([]attribute.KeyValue{attribute.String("s", "\xff"), attribute.Int("i", -1), attribute.Bool("b", true)})
	s := span{"01", "02", "03", "PUT", 2, "5", "6", list[1:], status{2, "no"}}
	r := request{[]resourceSpans{{attributed{list[:1]}, []scopeSpans{{scope{"api"}, []span{s}}}}}}
	const want = "0a5e0a0c0a0a0a017312050a03efbfbd124e0a050a0361706912450a01011201022201032a0350555430023905000000" +
		"000000004106000000000000004a100a0169120b18ffffffffffffffffff014a070a0162120210017a0612026e6f1802"
	if got := hex.EncodeToString(r.protobuf()); got != want {
		t.Errorf("encoded as %s", got)
	}
}
