package gateway

import (
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// plainType is the message type of a plain Go value. It converts JSON itself, without protojson.
type plainType interface {
	ParseJSON(text []byte) (proto.Message, error)
	Import(text []byte) ([]byte, error)
	CompleteJSON(m proto.Message) ([]byte, error)
	JSONSchema(complete bool) object
	Footprint(text []byte) int
}

func decodeAs(t protoreflect.MessageType, body []byte) (proto.Message, *failure) {
	plain, ok := t.(plainType)
	if !ok {
		m := t.New().Interface()
		return m, decode(body, m)
	}
	if f := checkText(body); f != nil {
		return nil, f
	}
	m, err := plain.ParseJSON(body)
	if err != nil {
		return nil, failf(codeInvalid, "the body is no JSON of %s: %.300s", t.Descriptor().Name(), err)
	}
	return m, nil
}

// encodeAs returns the JSON of m, whose exposed type t may be a protobuf message or a plain Go type.
func encodeAs(t protoreflect.MessageType, m proto.Message) ([]byte, error) {
	plain, ok := t.(plainType)
	if !ok {
		return encode(m)
	}
	if value, ok := m.(interface{ JSON() []byte }); ok && plain.Footprint(value.JSON()) > largeAnswer {
		completing.Lock()
		defer completing.Unlock()
	}
	return plain.CompleteJSON(m)
}

// An answer of a plain Go type is decoded to add the zero-valued fields to its JSON. It is too late to refuse the
// request then, so answers that take more than largeAnswer bytes of memory are decoded one at a time.
const largeAnswer = 1 << 20

var completing sync.Mutex

// request is [schemas.message] for the body of a request, in which a plain value may lack any field.
func (s schemas) request(d protoreflect.MessageDescriptor) object {
	if plain, ok := d.(plainType); ok {
		s[string(d.FullName())] = plain.JSONSchema(false)
	}
	return s.message(d)
}
