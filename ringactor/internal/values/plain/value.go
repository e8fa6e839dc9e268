package plain

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/runtime/protoiface"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// Form is a [Codec] without its type parameter.
type Form interface {
	Check() error
	// Parse validates a client's JSON, and returns the stable encoding of its value. It refuses unknown fields.
	Parse(text []byte) ([]byte, error)
	// CheckStored validates JSON that will be stored unchanged. Unlike Parse, it allows unknown fields.
	CheckStored(text []byte) error
	// Footprint returns about how many bytes a text takes once it is decoded.
	Footprint(text []byte) int
	// Complete returns a stored text with all zero values written out.
	Complete(stored []byte) ([]byte, error)
	Schema(complete bool) Schema
	Fields() []Field
	GoType() reflect.Type
	layout() *shape
}

// Type is the named type of a [Value]. It is its own protobuf descriptor and message type, and looks like a BytesValue
// with another name.
type Type struct {
	protoreflect.MessageDescriptor
	name protoreflect.FullName
	// Form is nil in the Type that protobuf's global registry holds, because several Go types may share a name.
	Form Form
	// Versions reads the texts that earlier versions of the type have stored. It is set only for the state of a kind.
	Versions Versions
	// writer is computed on first use, because protobuf types can't be inspected while the program initializes.
	writer func() Writer
}

// Versions reads the stored texts of a type whose form has changed.
type Versions interface {
	// Import checks an operator's JSON and returns the text to store, for [Type.Import].
	Import(text []byte) ([]byte, error)
	// Footprint estimates the decoded size of a text, using the type of the version in which it was written.
	Footprint(text []byte) int
	// Unwrap returns the codec of the version that wrote a stored text, and the value's JSON within that text. The
	// codec is nil if the program lacks that version.
	Unwrap(text []byte) (Form, []byte)
}

var registering sync.Mutex

// Name builds a type's protobuf name, which is stored: "go" and the parts, joined with dots. A dash becomes an
// underscore, and a part that is empty or begins with a digit gets a leading underscore.
func Name(parts ...string) protoreflect.FullName {
	name := "go"
	for _, part := range parts {
		if part == "" || part[0] >= '0' && part[0] <= '9' {
			part = "_" + part
		}
		name += "." + strings.ReplaceAll(part, "-", "_")
	}
	return protoreflect.FullName(name)
}

// NewType returns a type, and registers its name with protobuf so that its values can be unpacked from an Any.
func NewType(name protoreflect.FullName, form Form) *Type {
	registered := &Type{MessageDescriptor: (*wrapperspb.BytesValue)(nil).ProtoReflect().Descriptor(), name: name, writer: func() Writer { return "" }}
	registering.Lock()
	defer registering.Unlock()
	if _, err := protoregistry.GlobalTypes.FindMessageByName(name); err != nil {
		_ = protoregistry.GlobalTypes.RegisterMessage(registered) // can't fail, because the name isn't registered yet
	}
	return &Type{MessageDescriptor: registered.MessageDescriptor, name: name, Form: form, writer: sync.OnceValue(func() Writer { return writerFor(form) })}
}

// Item is the type of all values in collections, and of a nil *Value.
var Item = NewType(Name("Value"), nil)

// FullName returns the type's name, which is stored with each message.
func (t *Type) FullName() protoreflect.FullName { return t.name }

// Name returns the part of the type's full name after the last dot.
func (t *Type) Name() protoreflect.Name { return t.name.Name() }

// Descriptor implements protoreflect.MessageType.
func (t *Type) Descriptor() protoreflect.MessageDescriptor { return t }

// New implements protoreflect.MessageType.
func (t *Type) New() protoreflect.Message { return (&Value{t: t}).ProtoReflect() }

// Zero implements protoreflect.MessageType.
func (t *Type) Zero() protoreflect.Message { return t.New() }

// Of wraps JSON in a message of this type. If err isn't nil, marshaling the message fails with err.
func (t *Type) Of(text []byte, err error) *Value {
	return &Value{t: t, json: wrapperspb.BytesValue{Value: text}, err: err, writer: t.writer()}
}

// TextOf returns the JSON in a message of this type, and false for any other message.
func (t *Type) TextOf(m proto.Message) ([]byte, bool) {
	v, ok := m.(*Value)
	return v.JSON(), ok && v.typ().name == t.name
}

// The gateway finds the next four methods through an interface of its own.

// ParseJSON validates a client's JSON, and returns it as a message of this type.
func (t *Type) ParseJSON(text []byte) (proto.Message, error) {
	stored, err := t.Form.Parse(text)
	return t.Of(stored, nil), err
}

// CompleteJSON returns a message's JSON with all zero values written out, for clients that don't have the Go type.
func (t *Type) CompleteJSON(m proto.Message) ([]byte, error) {
	if err := t.CheckWriter(m); err != nil {
		return nil, err
	}
	text, _ := t.TextOf(m)
	return t.Form.Complete(text)
}

// JSONSchema describes what ParseJSON takes, or with complete what CompleteJSON returns.
func (t *Type) JSONSchema(complete bool) Schema { return t.Form.Schema(complete) }

// Footprint returns about how many bytes a text takes once it is decoded.
func (t *Type) Footprint(text []byte) int {
	switch {
	case t.Versions != nil:
		return t.Versions.Footprint(text)
	case t.Form != nil:
		return t.Form.Footprint(text)
	}
	return 0
}

// Import checks JSON that an operator imports, and returns the text to store. The JSON may have unknown fields.
func (t *Type) Import(text []byte) ([]byte, error) {
	if err := checkText(nil, text); err != nil {
		return nil, err
	}
	var compact bytes.Buffer
	switch err := json.Compact(&compact, text); {
	case err != nil || t.Form == nil:
		return compact.Bytes(), err
	case t.Versions != nil:
		return t.Versions.Import(compact.Bytes())
	}
	return compact.Bytes(), t.Form.CheckStored(compact.Bytes())
}

// Declared lists the types that a kind has declared for its messages and items.
type Declared struct {
	Messages    map[protoreflect.FullName]*Type
	Collections map[string]Collection
}

// Collection describes the items of one of a kind's collections.
type Collection struct {
	Values     *Type
	IsNumbered bool
}

// Value is a protobuf message whose whole encoding is a JSON text.
type Value struct {
	t      *Type
	json   wrapperspb.BytesValue
	err    error
	writer Writer
}

// JSON returns the text, nil for a nil Value.
func (v *Value) JSON() []byte {
	if v == nil {
		return nil
	}
	return v.json.GetValue()
}

// FormOf returns the codec with which this program has made a message, or nil if the codec is unknown.
func FormOf(m proto.Message) Form {
	v, _ := m.(*Value)
	return v.typ().Form
}

// NameOf is proto.MessageName for a [Value], and allocates nothing.
func NameOf(m proto.Message) protoreflect.FullName {
	v, _ := m.(*Value)
	return v.typ().name
}

func (v *Value) typ() *Type {
	if v == nil || v.t == nil {
		return Item
	}
	return v.t
}

func (v *Value) String() string { return fmt.Sprintf("%s %s", v.typ().name, v.JSON()) }

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Value) IgnoreDeadLetterLogging() {}

// ProtoReflect implements proto.Message.
func (v *Value) ProtoReflect() protoreflect.Message {
	if v == nil {
		return reflected{(*wrapperspb.BytesValue)(nil).ProtoReflect(), nil}
	}
	return reflected{v.json.ProtoReflect(), v}
}

type reflected struct {
	protoreflect.Message
	v *Value
}

func (r reflected) Descriptor() protoreflect.MessageDescriptor { return r.v.typ() }
func (r reflected) Type() protoreflect.MessageType             { return r.v.typ() }
func (r reflected) New() protoreflect.Message                  { return r.v.typ().New() }
func (r reflected) Interface() protoreflect.ProtoMessage       { return r.v }
func (reflected) ProtoMethods() *protoiface.Methods            { return methods }

func valueIn(m protoreflect.Message) *Value { return m.Interface().(*Value) }

var methods = &protoiface.Methods{
	Flags: protoiface.SupportMarshalDeterministic | protoiface.SupportUnmarshalDiscardUnknown,
	Size: func(in protoiface.SizeInput) protoiface.SizeOutput {
		return protoiface.SizeOutput{Size: len(valueIn(in.Message).JSON())}
	},
	Marshal: func(in protoiface.MarshalInput) (protoiface.MarshalOutput, error) {
		v := valueIn(in.Message)
		return protoiface.MarshalOutput{Buf: append(in.Buf, v.JSON()...)}, v.failure()
	},
	Unmarshal: func(in protoiface.UnmarshalInput) (protoiface.UnmarshalOutput, error) {
		valueIn(in.Message).json.Value = bytes.Clone(in.Buf)
		return protoiface.UnmarshalOutput{Flags: protoiface.UnmarshalInitialized}, nil
	},
	Merge: func(in protoiface.MergeInput) protoiface.MergeOutput {
		from, to := valueIn(in.Source), valueIn(in.Destination)
		to.json.Value, to.err, to.writer = from.JSON(), from.failure(), WriterOf(from) // nothing changes a text in place
		return protoiface.MergeOutput{Flags: protoiface.MergeComplete}
	},
	CheckInitialized: func(protoiface.CheckInitializedInput) (protoiface.CheckInitializedOutput, error) {
		return protoiface.CheckInitializedOutput{}, nil
	},
}

func (v *Value) failure() error {
	if v == nil {
		return nil
	}
	return v.err
}
