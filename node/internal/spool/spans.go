package spool

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/trace"
)

// spanBytes is about the memory of a span.
const spanBytes = 1 << 10

// Spans returns a provider whose spans are ended through a queue, and that queue. Ending a span is what exports it.
func Spans(p trace.TracerProvider) (trace.TracerProvider, *Queue) {
	q := &Queue{}
	return provider{p, q}, q
}

type provider struct {
	trace.TracerProvider
	queue *Queue
}

func (p provider) Tracer(name string, options ...trace.TracerOption) trace.Tracer {
	return tracer{p.TracerProvider.Tracer(name, options...), p.queue}
}

type tracer struct {
	trace.Tracer
	queue *Queue
}

func (t tracer) Start(ctx context.Context, name string, options ...trace.SpanStartOption) (context.Context, trace.Span) {
	ctx, s := t.Tracer.Start(ctx, name, options...)
	if !s.IsRecording() {
		return ctx, s
	}
	return ctx, span{s, t.queue}
}

type span struct {
	trace.Span
	queue *Queue
}

func (s span) End(options ...trace.SpanEndOption) {
	timed := append([]trace.SpanEndOption{trace.WithTimestamp(time.Now())}, options...)
	s.queue.add(spanBytes, func() { s.Span.End(timed...) })
}
