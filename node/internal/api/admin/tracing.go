package admin

import (
	"net/http"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
)

// requestBuckets are the upper bounds of the histogram of requests, in seconds.
var requestBuckets = []float64{0.001, 0.0025, 0.01, 0.025, 0.1, 0.25, 1, 2.5, 10}

// observer measures the requests of a route. Health checks, metrics, streams and requests that may wait
// have neither a span nor a latency.
type observer struct {
	s     *Server
	route string
	span  trace.Span
	start time.Time
}

// observe begins the span of a request, which continues the client's trace.
func (s *Server) observe(r *http.Request, route route) (*http.Request, observer) {
	o := observer{s: s, route: route.Route, start: time.Now()}
	if !strings.HasPrefix(r.URL.Path, "/v1/") || route.Slow || carriesWrites(r) {
		return r, o
	}
	ctx := propagation.TraceContext{}.Extract(r.Context(), propagation.HeaderCarrier(r.Header))
	ctx = propagation.Baggage{}.Extract(ctx, propagation.HeaderCarrier(r.Header))
	if !mayWait(r) { // a call that waits for a run still passes the client's trace on
		ctx, o.span = s.tracer.Start(ctx, o.route, trace.WithSpanKind(trace.SpanKindServer))
	}
	return r.WithContext(ctx), o
}

// end records the answer.
func (o observer) end(status int) {
	if o.span == nil {
		return
	}
	o.s.metrics.Histogram("rivven_admin_request_seconds", "Time until the admin API answered a request, without streams.", requestBuckets, "route", o.route).
		Observe(time.Since(o.start).Seconds())
	o.span.SetAttributes(attribute.Int("http.response.status_code", status))
	if status >= http.StatusInternalServerError {
		o.span.SetStatus(codes.Error, http.StatusText(status))
	}
	o.span.End()
}

func newTracer(p trace.TracerProvider) trace.Tracer {
	if p == nil {
		p = noop.NewTracerProvider()
	}
	return p.Tracer("github.com/hupe1980/rivven-cluster/node/admin")
}
