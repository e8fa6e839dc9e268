package otlp

import (
	"encoding/hex"
	"strconv"
	"strings"

	"go.opentelemetry.io/otel/attribute"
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
	b, _ := hex.DecodeString(digits) // encodeSpan wrote them
	return m.bytes(field, b)
}

func (m message) time(field protowire.Number, digits string) message {
	n, _ := strconv.ParseUint(digits, 10, 64) // encodeSpan wrote them
	return protowire.AppendFixed64(protowire.AppendTag(m, field, protowire.Fixed64Type), n)
}

func (m message) attributes(field protowire.Number, list []keyValue) message {
	for _, a := range list {
		var value message
		switch {
		case a.typed.Type() == attribute.INT64:
			value = value.number(3, a.typed.AsInt64())
		case a.typed.Type() != attribute.BOOL:
			value = value.text(1, a.typed.String())
		case a.typed.AsBool():
			value = value.number(2, 1)
		default:
			value = value.number(2, 0)
		}
		m = m.bytes(field, message{}.text(1, a.Key).bytes(2, value))
	}
	return m
}

func (r request) protobuf() (out message) {
	for _, process := range r.ResourceSpans {
		scopes := message{}.bytes(1, message{}.attributes(1, process.Resource.Attributes))
		for _, group := range process.ScopeSpans {
			spans := message{}.bytes(1, message{}.text(1, group.Scope.Name))
			for _, s := range group.Spans {
				spans = spans.bytes(2, s.protobuf())
			}
			scopes = scopes.bytes(2, spans)
		}
		out = out.bytes(1, scopes)
	}
	return out
}

func (s span) protobuf() message {
	return message{}.
		id(1, s.TraceID).
		id(2, s.SpanID).
		id(4, s.ParentSpanID).
		text(5, s.Name).
		number(6, int64(s.Kind)).
		time(7, s.Start).
		time(8, s.End).
		attributes(9, s.Attributes).
		bytes(15, message{}.text(2, s.Status.Message).number(3, int64(s.Status.Code)))
}
