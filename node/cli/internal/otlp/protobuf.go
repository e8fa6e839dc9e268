package otlp

import (
	"encoding/hex"
	"math"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// message is an encoded message. Its methods append a field. The numbers of the fields are those of
// opentelemetry/proto/trace/v1/trace.proto and common/v1/common.proto.
type message []byte

func (m message) bytes(field protowire.Number, b []byte) message {
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), b)
}

// text replaces what is not UTF-8, for which a collector would refuse the whole batch.
func (m message) text(field protowire.Number, s string) message {
	return m.bytes(field, []byte(strings.ToValidUTF8(s, "\ufffd")))
}

func (m message) number(field protowire.Number, n int64) message {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), uint64(n)) //nolint:gosec // the encoding of int64
}

func (m message) id(field protowire.Number, digits string) message {
	b, _ := hex.DecodeString(digits) // identityOf wrote them
	return m.bytes(field, b)
}

func (m message) fixed64(field protowire.Number, n uint64) message {
	return protowire.AppendFixed64(protowire.AppendTag(m, field, protowire.Fixed64Type), n)
}

func (m message) fixed32(field protowire.Number, n uint32) message {
	return protowire.AppendFixed32(protowire.AppendTag(m, field, protowire.Fixed32Type), n)
}

// identity appends the fields 1 to 3 of a span or a link.
func (m message) identity(i identity) message {
	return m.id(1, i.TraceID).id(2, i.SpanID).text(3, i.TraceState)
}

func (m message) keyValues(field protowire.Number, all []keyValue) message {
	for _, a := range all {
		m = m.bytes(field, message{}.text(1, a.Key).bytes(2, a.Value.protobuf()))
	}
	return m
}

// attributes also appends how many were dropped, which is the next field in every message.
func (m message) attributes(field protowire.Number, a attributed) message {
	return m.keyValues(field, a.Attributes).number(field+1, int64(a.DroppedAttributes))
}

func (v anyValue) protobuf() (out message) {
	switch {
	case v.String != nil:
		return out.text(1, *v.String)
	case v.Bool != nil && *v.Bool:
		return out.number(2, 1)
	case v.Bool != nil:
		return out.number(2, 0)
	case v.Int != nil:
		return out.number(3, *v.Int)
	case v.Double != nil:
		return out.fixed64(4, math.Float64bits(float64(*v.Double)))
	case v.Array != nil:
		var elements message
		for _, e := range v.Array.Values {
			elements = elements.bytes(1, e.protobuf())
		}
		return out.bytes(5, elements)
	case v.Map != nil:
		return out.bytes(6, message{}.keyValues(1, v.Map.Values))
	case v.Bytes != nil:
		return out.bytes(7, *v.Bytes)
	}
	return nil
}

func (r request) protobuf() (out message) {
	for _, process := range r.ResourceSpans {
		scopes := message{}.bytes(1, message{}.attributes(1, process.Resource))
		for _, group := range process.ScopeSpans {
			spans := message{}.bytes(1, message{}.text(1, group.Scope.Name).text(2, group.Scope.Version).attributes(3, group.Scope.attributed))
			for i := range group.Spans {
				spans = spans.bytes(2, group.Spans[i].protobuf())
			}
			scopes = scopes.bytes(2, spans.text(3, group.SchemaURL))
		}
		out = out.bytes(1, scopes.text(3, process.SchemaURL))
	}
	return out
}

func (s *span) protobuf() message {
	m := message{}.
		identity(s.identity).
		id(4, s.ParentSpanID).
		text(5, s.Name).
		number(6, int64(s.Kind)).
		fixed64(7, s.Start).
		fixed64(8, s.End).
		attributes(9, s.attributed)
	for _, e := range s.Events {
		m = m.bytes(11, message{}.fixed64(1, e.Time).text(2, e.Name).attributes(3, e.attributed))
	}
	m = m.number(12, int64(s.DroppedEvents))
	for _, l := range s.Links {
		m = m.bytes(13, message{}.identity(l.identity).attributes(4, l.attributed).fixed32(6, l.Flags))
	}
	return m.
		number(14, int64(s.DroppedLinks)).
		bytes(15, message{}.text(2, s.Status.Message).number(3, int64(s.Status.Code))).
		fixed32(16, s.Flags)
}
