package gateway

import (
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// plainType is the type of a plain Go value, which has JSON of its own.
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

// encodeAs is encode for a message that is exposed as a type.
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

// An answer is decoded in order to add its zero values. It is too late to refuse the request then, so answers with a
// larger footprint than largeAnswer are decoded one at a time.
const largeAnswer = 1 << 20

var completing sync.Mutex

// request is [schemas.message] for the body of a request, in which a plain value may lack any field.
func (s schemas) request(d protoreflect.MessageDescriptor) object {
	if plain, ok := d.(plainType); ok {
		s[string(d.FullName())] = plain.JSONSchema(false)
	}
	return s.message(d)
}
