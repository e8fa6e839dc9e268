package footprint

import (
	"sync"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

const (
	// Max is the most bytes that decoding one request may allocate. Counting stops above Max, so larger estimates are inexact.
	Max = 64 << 20
	// MaxTotal is the footprint that the concurrent requests of one sort may have at a node.
	MaxTotal = 2 * Max
	// Small is the footprint up to which a request doesn't count towards MaxTotal, so that large
	// requests can't keep ordinary ones out.
	Small = 16 << 10

	// maxAnys is how many levels of Any a message may have.
	maxAnys = 100
)

// The memory that the parts of a decoded message take in addition to their content, in bytes.
const (
	valueCost   = 32 // a place in a slice that grows, or the box of an optional field
	entryCost   = 48 // added for each entry of a map
	messageCost = 48 // a generated struct without fields
)

// form is how JSON writes a message.
type form int

const (
	asObject  form = iota
	asAny          // an object with "@type"
	asDynamic      // Struct, ListValue and Value: any JSON
	asPaths        // FieldMask: one string with commas
)

var forms = map[protoreflect.FullName]form{
	"google.protobuf.Any":       asAny,
	"google.protobuf.Struct":    asDynamic,
	"google.protobuf.ListValue": asDynamic,
	"google.protobuf.Value":     asDynamic,
	"google.protobuf.FieldMask": asPaths,
}

// shape is what the estimates need to know of a type of messages. It is immutable.
type shape struct {
	descriptor protoreflect.MessageDescriptor
	form       form
	size       int                                     // bytes of the generated struct
	fields     map[string]protoreflect.FieldDescriptor // by both names that JSON may use
}

var shapes sync.Map // *shape by protoreflect.MessageDescriptor

// shapeOf returns the cached shape of a message type, or nil if d is nil.
func shapeOf(d protoreflect.MessageDescriptor) *shape {
	if d == nil {
		return nil
	}
	if known, ok := shapes.Load(d); ok {
		return known.(*shape)
	}
	s := &shape{descriptor: d, form: forms[d.FullName()], size: messageCost, fields: map[string]protoreflect.FieldDescriptor{}}
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		s.size += widthOf(f)
		s.fields[f.JSONName()] = f
		if _, taken := s.fields[f.TextName()]; !taken { // the JSON name of another field counts first
			s.fields[f.TextName()] = f
		}
	}
	shapes.Store(d, s)
	return s
}

// widthOf returns the bytes that a field takes in its struct, even if it isn't set.
func widthOf(f protoreflect.FieldDescriptor) int {
	switch oneof := f.ContainingOneof(); {
	case oneof != nil && oneof.Fields().Get(0) != f:
		return 0 // the fields of a oneof share one interface value
	case f.IsList(), f.Kind() == protoreflect.BytesKind:
		return 24
	case oneof != nil, f.Kind() == protoreflect.StringKind:
		return 16
	}
	return 8
}

// packedShape returns the shape of what an Any contains, or nil if the program doesn't know it.
func packedShape(url string) *shape {
	t, err := protoregistry.GlobalTypes.FindMessageByURL(url)
	if err != nil {
		return nil
	}
	return shapeOf(t.Descriptor())
}

// meter sums the footprint of one message.
type meter struct {
	total int
	depth int // how many more levels of nesting are allowed
	anys  int // levels of Any that are open
}

func (m *meter) exceeded() bool { return m.total > Max }

// enter descends one level of nesting, and leave undoes that. More than maxAnys nested Anys raise the total above Max.
func (m *meter) enter(s *shape) {
	if m.depth--; s != nil && s.form == asAny {
		m.anys++
	}
	if m.anys > maxAnys {
		m.total += Max + 1
	}
}

func (m *meter) leave(s *shape) {
	if m.depth++; s != nil && s.form == asAny {
		m.anys--
	}
}
