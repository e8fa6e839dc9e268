package cli

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/hupe1980/rivven-cluster/internal/web/incoming"
)

const (
	httpHeaderTimeout = 10 * time.Second
	httpIdleTimeout   = 2 * time.Minute
	httpShutdownRound = time.Second
)

// HTTP returns a function for App.Serve that serves HTTP at App.Listen. It calls handler once for
// each node.
//
// When the program stops, requests in flight finish before the node is drained. Each request has a
// span, which continues the trace in its traceparent header. A client has 10 s to send its headers,
// and an idle connection is closed after two minutes. For TLS or other limits, run your own
// http.Server on Node.Listener.
//
// Streams don't keep the program from stopping. If a response was flushed without a Content-Length,
// its request's context is cancelled: at once for server-sent events, and after 10 s for others. A
// ringactor.Watch with the context of any request ends with ErrUnavailable, so a long poll can answer.
func HTTP(handler func(n *Node) http.Handler) func(context.Context, *Node) error {
	return func(ctx context.Context, n *Node) error {
		if n.Listener == nil {
			return errors.New(`cli.HTTP has no address: set App.Listen, for example to ":8080"`)
		}
		server := &http.Server{
			Handler:           incoming.TakingTurns(endingStreams(ctx, traced(n.Traces, handler(n)))),
			ReadHeaderTimeout: httpHeaderTimeout,
			IdleTimeout:       httpIdleTimeout,
			ErrorLog:          slog.NewLogLogger(n.Log.Handler(), slog.LevelWarn),
		}
		go func() {
			<-n.Done()
			_ = server.Close() // ends the requests that have outlasted the node
		}()
		if err := server.Serve(n.Listener); ctx.Err() == nil {
			return err
		}
		return shutDown(context.WithoutCancel(ctx), server)
	}
}

// shutDown waits for the running requests. Each call of Shutdown also tells those handlers to end
// their streams that have called RegisterOnShutdown only after the previous one.
func shutDown(ctx context.Context, server *http.Server) error {
	for {
		round, cancel := context.WithTimeout(ctx, httpShutdownRound)
		err := server.Shutdown(round)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
}

// traced gives each request a span, named after its route if next is an http.ServeMux.
func traced(traces trace.TracerProvider, next http.Handler) http.Handler {
	tracer := traces.Tracer("github.com/hupe1980/rivven-cluster/node/cli")
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := propagation.TraceContext{}.Extract(r.Context(), propagation.HeaderCarrier(r.Header))
		ctx = propagation.Baggage{}.Extract(ctx, propagation.HeaderCarrier(r.Header))
		ctx, span := tracer.Start(ctx, "HTTP", trace.WithSpanKind(trace.SpanKindServer))
		defer span.End()
		inner := r.WithContext(ctx)
		next.ServeHTTP(w, inner)
		r.MultipartForm = inner.MultipartForm // the server removes its temporary files
		if inner.Pattern != "" {
			span.SetName(inner.Pattern)
		}
	})
}
