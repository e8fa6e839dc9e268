package otlp

import (
	"encoding/json"
	"math"
	"slices"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/instrumentation"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

// The messages of opentelemetry/proto/trace/v1/trace.proto, in the form of their JSON.
type (
	request struct {
		ResourceSpans []resourceSpans `json:"resourceSpans"`
	}
	resourceSpans struct {
		Resource   attributed   `json:"resource"`
		ScopeSpans []scopeSpans `json:"scopeSpans"`
		SchemaURL  string       `json:"schemaUrl,omitempty"`
	}
	attributed struct {
		Attributes        []keyValue `json:"attributes,omitempty"`
		DroppedAttributes int        `json:"droppedAttributesCount,omitempty"`
	}
	scopeSpans struct {
		Scope     scope  `json:"scope"`
		Spans     []span `json:"spans"`
		SchemaURL string `json:"schemaUrl,omitempty"`
	}
	scope struct {
		Name    string `json:"name"`
		Version string `json:"version,omitempty"`
		attributed
	}
	// identity names a span, in the span itself and in a link to it.
	identity struct {
		TraceID    string `json:"traceId"`
		SpanID     string `json:"spanId"`
		TraceState string `json:"traceState,omitempty"`
	}
	span struct {
		identity
		ParentSpanID string `json:"parentSpanId,omitempty"`
		Name         string `json:"name"`
		Kind         int    `json:"kind"`
		Start        uint64 `json:"startTimeUnixNano,string"`
		End          uint64 `json:"endTimeUnixNano,string"`
		attributed
		Events        []event `json:"events,omitempty"`
		DroppedEvents int     `json:"droppedEventsCount,omitempty"`
		Links         []link  `json:"links,omitempty"`
		DroppedLinks  int     `json:"droppedLinksCount,omitempty"`
		Status        status  `json:"status"`
		Flags         uint32  `json:"flags"`
	}
	// event is also how a span records an error.
	event struct {
		Time uint64 `json:"timeUnixNano,string"`
		Name string `json:"name"`
		attributed
	}
	link struct {
		identity
		attributed
		Flags uint32 `json:"flags"`
	}
	status struct {
		Code    int    `json:"code,omitempty"`
		Message string `json:"message,omitempty"`
	}
	keyValue struct {
		Key   string   `json:"key"`
		Value anyValue `json:"value"`
	}
	// anyValue has at most one field.
	anyValue struct {
		String *string         `json:"stringValue,omitempty"`
		Bool   *bool           `json:"boolValue,omitempty"`
		Int    *int64          `json:"intValue,omitempty,string"`
		Double *double         `json:"doubleValue,omitempty"`
		Array  *list[anyValue] `json:"arrayValue,omitempty"`
		Map    *list[keyValue] `json:"kvlistValue,omitempty"`
		Bytes  *[]byte         `json:"bytesValue,omitempty"`
	}
	list[T any] struct {
		Values []T `json:"values,omitempty"`
	}
)

type double float64

// MarshalJSON writes strings for the values that JSON has no number for, as protobuf does.
// Otherwise one of them would cost the whole batch.
func (d double) MarshalJSON() ([]byte, error) {
	switch f := float64(d); {
	case math.IsNaN(f):
		return []byte(`"NaN"`), nil
	case math.IsInf(f, 1):
		return []byte(`"Infinity"`), nil
	case math.IsInf(f, -1):
		return []byte(`"-Infinity"`), nil
	default:
		return json.Marshal(f)
	}
}

// encode groups the spans of one process by their scope.
func encode(spans []sdk.ReadOnlySpan) request {
	process := spans[0].Resource()
	out := resourceSpans{Resource: attributes(process.Attributes(), 0), SchemaURL: process.SchemaURL()}
	var scopes []instrumentation.Scope
	for _, s := range spans {
		of := s.InstrumentationScope()
		i := slices.Index(scopes, of)
		if i < 0 {
			i, scopes = len(scopes), append(scopes, of)
			out.ScopeSpans = append(out.ScopeSpans, scopeSpans{Scope: scope{of.Name, of.Version, attributes(of.Attributes.ToSlice(), 0)}, SchemaURL: of.SchemaURL})
		}
		out.ScopeSpans[i].Spans = append(out.ScopeSpans[i].Spans, encodeSpan(s))
	}
	return request{[]resourceSpans{out}}
}

func encodeSpan(s sdk.ReadOnlySpan) span {
	out := span{
		identity: identityOf(s.SpanContext()), Flags: flags(s.SpanContext().TraceFlags(), s.Parent().IsRemote()),
		Name: s.Name(), Kind: int(s.SpanKind()), attributed: attributes(s.Attributes(), s.DroppedAttributes()),
		Start: nanoseconds(s.StartTime()), End: nanoseconds(s.EndTime()),
		DroppedEvents: s.DroppedEvents(), DroppedLinks: s.DroppedLinks(),
	}
	if s.Parent().HasSpanID() {
		out.ParentSpanID = s.Parent().SpanID().String()
	}
	for _, e := range s.Events() {
		out.Events = append(out.Events, event{nanoseconds(e.Time), e.Name, attributes(e.Attributes, e.DroppedAttributeCount)})
	}
	for _, l := range s.Links() {
		to := l.SpanContext
		out.Links = append(out.Links, link{identityOf(to), attributes(l.Attributes, l.DroppedAttributeCount), flags(to.TraceFlags(), to.IsRemote())})
	}
	switch s.Status().Code { // OpenTelemetry's constants have other numbers than OTLP's
	case codes.Ok:
		out.Status.Code = 1
	case codes.Error:
		out.Status = status{2, s.Status().Description}
	}
	return out
}

func nanoseconds(t time.Time) uint64 { return uint64(max(t.UnixNano(), 0)) }

func identityOf(c trace.SpanContext) identity {
	return identity{c.TraceID().String(), c.SpanID().String(), c.TraceState().String()}
}

// flags adds to the W3C flags whether the parent or the linked span is in another process.
func flags(w3c trace.TraceFlags, remote bool) uint32 {
	const hasIsRemote, isRemote = 0x100, 0x200
	if remote {
		return uint32(w3c) | hasIsRemote | isRemote
	}
	return uint32(w3c) | hasIsRemote
}

func attributes(all []attribute.KeyValue, dropped int) attributed {
	out := attributed{DroppedAttributes: dropped}
	for _, a := range all {
		out.Attributes = append(out.Attributes, keyValue{string(a.Key), valueOf(a.Value)})
	}
	return out
}

func valueOf(v attribute.Value) anyValue {
	switch v.Type() {
	case attribute.EMPTY:
		return anyValue{}
	case attribute.BOOL:
		return anyValue{Bool: new(v.AsBool())}
	case attribute.INT64:
		return anyValue{Int: new(v.AsInt64())}
	case attribute.FLOAT64:
		return anyValue{Double: new(double(v.AsFloat64()))}
	case attribute.BYTESLICE:
		return anyValue{Bytes: new(append([]byte{}, v.AsByteSlice()...))} // nil would be null
	case attribute.BOOLSLICE:
		return arrayOf(v.AsBoolSlice(), attribute.BoolValue)
	case attribute.INT64SLICE:
		return arrayOf(v.AsInt64Slice(), attribute.Int64Value)
	case attribute.FLOAT64SLICE:
		return arrayOf(v.AsFloat64Slice(), attribute.Float64Value)
	case attribute.STRINGSLICE:
		return arrayOf(v.AsStringSlice(), attribute.StringValue)
	case attribute.SLICE:
		return arrayOf(v.AsSlice(), func(element attribute.Value) attribute.Value { return element })
	case attribute.MAP:
		return anyValue{Map: &list[keyValue]{attributes(v.AsMap(), 0).Attributes}}
	}
	return anyValue{String: new(v.String())}
}

func arrayOf[T any](elements []T, value func(T) attribute.Value) anyValue {
	out := &list[anyValue]{}
	for _, e := range elements {
		out.Values = append(out.Values, valueOf(value(e)))
	}
	return anyValue{Array: out}
}
