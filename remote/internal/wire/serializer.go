package wire

import (
	"errors"
	"fmt"
	"reflect"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hupe1980/rivven-cluster/internal/protoshape"
	"github.com/hupe1980/rivven-cluster/remote/transport"
)

// Serializer encodes messages that are not protobuf messages. Its methods are called concurrently.
type Serializer interface {
	Serialize(msg any) ([]byte, error)
	Deserialize(typeName string, bytes []byte) (any, error)
	// GetTypeName names the message's type; an error means that this serializer doesn't know it.
	GetTypeName(msg any) (string, error)
}

// NamedSerializer is a serializer with the name that both nodes use for it.
type NamedSerializer struct {
	Name string
	Serializer
}

// ErrNotSerializable is returned for a message that no serializer accepts.
var ErrNotSerializable = errors.New("it is no proto.Message and no serializer knows it")

// Codec turns messages into bytes and back.
type Codec struct{ Serializers []NamedSerializer }

// Prepare returns the size of a message. If it is not a protobuf message, it is encoded as well.
func (c *Codec) Prepare(msg any) (any, int, error) {
	if m := generated(msg); m != nil {
		return msg, m.SizeVT(), nil
	}
	if m, ok := msg.(proto.Message); ok {
		return msg, proto.Size(m), nil
	}
	for _, s := range c.Serializers {
		name, err := s.GetTypeName(msg)
		if err != nil {
			continue
		}
		bytes, err := s.Serialize(msg)
		if err != nil {
			return msg, 0, fmt.Errorf("serializer %s: %w", s.Name, err)
		}
		return &encoded{original: msg, bytes: bytes, typeName: name, serializer: s.Name}, len(bytes), nil
	}
	return msg, 0, ErrNotSerializable
}

// AppendMessage appends a protobuf message of a known size.
func AppendMessage(dst []byte, msg any, size int, form *protoshape.Shape) ([]byte, error) {
	m := generated(msg)
	if m != nil && (form.Vt || complete(m)) {
		return appendVT(dst, m, size, form)
	}
	// proto.Size cached the size when the message was queued, and a sent message doesn't change. SizeVT caches nothing.
	// Maps are sorted, so that a simulation with the same seed sends the same bytes.
	return proto.MarshalOptions{UseCachedSize: m == nil, Deterministic: true}.MarshalAppend(dst, msg.(proto.Message))
}

func appendVT(dst []byte, m vtMethods, size int, form *protoshape.Shape) ([]byte, error) {
	start := len(dst)
	dst = transport.Grow(dst, size)[:start+size]
	n, err := m.MarshalToSizedBufferVT(dst[start:])
	if err == nil && n != size {
		err = fmt.Errorf("marshalled %d of %d bytes", n, size)
	}
	if err == nil {
		err = form.Check(dst[start:])
	}
	if err != nil {
		return dst[:start], err
	}
	return dst, nil
}

// MessageType is an entry in the table of message types.
type MessageType struct {
	Name       string
	Serializer Serializer // nil for protobuf
	message    protoreflect.MessageType
	goType     reflect.Type // the struct of a type with generated code, otherwise nil
	Form       *protoshape.Shape
	Known      bool
}

// TypeOf returns the type of a received message.
func (c *Codec) TypeOf(name, serializer string) MessageType {
	if serializer == "" {
		t, err := protoregistry.GlobalTypes.FindMessageByName(protoreflect.FullName(name))
		if err != nil {
			return MessageType{Name: name}
		}
		kind := MessageType{Name: name, message: t, Form: protoshape.Of(t.Descriptor()), Known: true}
		if goType := reflect.TypeOf(t.Zero().Interface()); ofGeneratedCode(t, goType) {
			kind.goType = goType.Elem()
		}
		return kind
	}
	for _, s := range c.Serializers {
		if s.Name == serializer {
			return MessageType{Name: name, Serializer: s, Known: true}
		}
	}
	return MessageType{Name: name}
}

// newMessage returns an empty message. For types with generated code it avoids protoreflect, which is slower.
func (t *MessageType) newMessage() proto.Message {
	if t.goType != nil {
		return reflect.New(t.goType).Interface().(proto.Message)
	}
	return t.message.New().Interface()
}

// Decode decodes a message of this type.
func (t *MessageType) Decode(b []byte) (any, error) {
	if t.Serializer != nil {
		return t.Serializer.Deserialize(t.Name, b)
	}
	m := t.newMessage()
	vt := generated(m)
	if vt == nil || !t.Form.Vt && !complete(vt) {
		return m, proto.UnmarshalOptions{Merge: true}.Unmarshal(b, m) // a new message need not be reset
	}
	if err := t.Form.Check(b); err != nil {
		return m, err
	}
	if p, ok := m.(pooled); ok {
		return m, p.UnmarshalPooled(b)
	}
	return m, vt.UnmarshalVT(b)
}
