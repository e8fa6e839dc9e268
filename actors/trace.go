package actors

import (
	"context"
	"iter"
	"strconv"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// TraceContext identifies the span of a request whose trace is recorded, in the format of the W3C header traceparent. It is empty for all other requests, so passing it on
// costs them nothing. If the trace has a W3C tracestate, a space and that state follow. If the request has W3C baggage, a newline and
// the baggage come last, whether or not its trace is recorded.
type TraceContext string

// TraceHeader is the header of messages that carries a TraceContext to other actors and other nodes.
const TraceHeader = "traceparent"

// TracesMax is the largest number of parts of a message whose traces are carried.
const TracesMax = 64

// tracesHeader carries the traces of the parts of a message as number=traceparent, separated by commas.
const tracesHeader = "rivven-traces"

// The states of traces travel in headers of their own, which older nodes ignore.
const (
	stateHeader = "tracestate"
	// statesHeader has a line for each part in tracesHeader. It is left out if all lines are empty.
	statesHeader = "rivven-tracestates"
	// stateMax is the size in bytes that W3C asks to pass on. A longer state is dropped.
	stateMax = 512
	// withStatesMax limits both headers of the parts together. They then take no more of the room that the
	// remote has for an envelope than TracesMax traces without states do.
	withStatesMax = 3 << 10
)

// BaggageMax is the largest baggage that a request carries, in bytes.
const BaggageMax = 1024

const baggageHeader = "baggage"

// traceContextBytes is the length of a traceparent of version 00.
const traceContextBytes = 55

// Tracer records the traces of requests. Simulated code tells it the time, and never sees an id that it has made. Safe for concurrent use.
type Tracer interface {
	// FromContext returns the span and the baggage that ctx carries. It leaves out a span that isn't recorded.
	FromContext(ctx context.Context) TraceContext
	// Record records a span that has ended. Attributes are pairs of key and value.
	Record(parent TraceContext, name string, start, end time.Time, attributes ...string)
}

// NoTracer is a Tracer that records nothing.
var NoTracer Tracer = noTracer{}

type noTracer struct{}

func (noTracer) FromContext(context.Context) TraceContext                     { return "" }
func (noTracer) Record(TraceContext, string, time.Time, time.Time, ...string) {}

// ParseTraceContext returns s if it has the form of a TraceContext, and "" otherwise.
func ParseTraceContext(s string) TraceContext {
	parent, state := TraceContext(s).Split()
	return NewTraceContext(parent, state).WithBaggage(TraceContext(s).Baggage())
}

// NewTraceContext returns the context with these W3C headers, or "" if traceparent is malformed. It
// drops a tracestate of more than 512 bytes.
func NewTraceContext(traceparent, tracestate string) TraceContext {
	switch p := traceparent; {
	case len(p) != traceContextBytes || p[:3] != "00-" || p[35] != '-' || p[52] != '-':
		return ""
	case tracestate == "" || len(tracestate) > stateMax || strings.Contains(tracestate, "\n"):
		return TraceContext(p)
	}
	return TraceContext(traceparent + " " + tracestate)
}

// Split returns the values of the W3C headers. The tracestate is usually empty.
func (t TraceContext) Split() (traceparent, tracestate string) {
	traceparent, tracestate, _ = strings.Cut(string(t.Span()), " ")
	return traceparent, tracestate
}

// Span returns the context without its baggage. That is empty unless the trace is recorded.
func (t TraceContext) Span() TraceContext {
	span, _, _ := strings.Cut(string(t), "\n")
	return TraceContext(span)
}

// Baggage returns the value of the W3C header baggage, which is usually empty.
func (t TraceContext) Baggage() string {
	_, baggage, _ := strings.Cut(string(t), "\n")
	return baggage
}

// WithBaggage replaces the baggage. It drops one that is longer than [BaggageMax], or is not printable ASCII.
func (t TraceContext) WithBaggage(baggage string) TraceContext {
	if baggage == "" || len(baggage) > BaggageMax || strings.ContainsFunc(baggage, func(r rune) bool { return r < ' ' || r > '~' }) {
		return t.Span()
	}
	return t.Span() + "\n" + TraceContext(baggage)
}

// AddTo puts the trace into the headers of an envelope, unless it is empty.
func (t TraceContext) AddTo(e *actor.MessageEnvelope) {
	parent, state := t.Split()
	if parent != "" {
		e.SetHeader(TraceHeader, parent)
	}
	if state != "" {
		e.SetHeader(stateHeader, state)
	}
	if baggage := t.Baggage(); baggage != "" {
		e.SetHeader(baggageHeader, baggage)
	}
}

// TraceOf returns the trace of the message that an actor handles.
func TraceOf(ctx interface {
	MessageHeader() actor.ReadonlyMessageHeader
}) TraceContext {
	header := ctx.MessageHeader()
	if header == nil || header.Length() == 0 {
		return ""
	}
	return NewTraceContext(header.Get(TraceHeader), header.Get(stateHeader)).WithBaggage(header.Get(baggageHeader))
}

// WithTrace returns the message for [Ask], with the trace in its headers. Without a trace it returns msg itself.
func WithTrace(trace TraceContext, msg any) any {
	if trace == "" {
		return msg
	}
	e := &actor.MessageEnvelope{Message: msg}
	trace.AddTo(e)
	return e
}

// Traces collects the traces of the parts of a message, such as the entries of an append, which belong to different requests.
type Traces struct {
	header []byte
	states []byte
	n      int
}

// Add adds the trace of a part, which the number identifies to the receiver. Parts without a trace add nothing, nor do those beyond [TracesMax],
// or beyond 3 KiB if traces have states. Baggage is left out.
func (t *Traces) Add(number uint64, trace TraceContext) {
	trace = trace.Span()
	if trace == "" || t.n == TracesMax {
		return
	}
	parent, state := trace.Split()
	if len(t.header)+len(t.states)+len(trace) > withStatesMax {
		if t.hasStates() {
			return
		}
		state = ""
	}
	t.n++
	if len(t.header) > 0 {
		t.header = append(t.header, ',')
	}
	t.header = append(append(strconv.AppendUint(t.header, number, 10), '='), parent...)
	t.states = append(append(t.states, state...), '\n')
}

func (t *Traces) hasStates() bool { return len(t.states) > t.n }

// Envelope returns an envelope of a message with the traces that were added in its headers.
func (t *Traces) Envelope(msg any) *actor.MessageEnvelope {
	e := &actor.MessageEnvelope{Message: msg}
	if len(t.header) > 0 {
		e.SetHeader(tracesHeader, string(t.header))
	}
	if t.hasStates() {
		e.SetHeader(statesHeader, string(t.states))
	}
	return e
}

// TracesOf returns the numbers and traces of the parts of the message that an actor handles, at most [TracesMax].
func TracesOf(header actor.ReadonlyMessageHeader) iter.Seq2[uint64, TraceContext] {
	return func(yield func(uint64, TraceContext) bool) {
		if header == nil || header.Length() == 0 {
			return
		}
		rest, states := header.Get(tracesHeader), header.Get(statesHeader)
		for range TracesMax {
			var part, state string
			part, rest, _ = strings.Cut(rest, ",")
			state, states, _ = strings.Cut(states, "\n")
			number, trace, _ := strings.Cut(part, "=")
			n, err := strconv.ParseUint(number, 10, 64)
			parsed := NewTraceContext(trace, state)
			if err != nil || parsed == "" || !yield(n, parsed) {
				return
			}
		}
	}
}
