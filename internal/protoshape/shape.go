// Package protoshape says when the methods that protoc-gen-go-vtproto generates can stand in for the protobuf
// library, and checks in an encoded message what those methods don't.
package protoshape

import (
	"fmt"
	"sync"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// NestedMax is how deep messages may be nested if generated methods decode them.
const NestedMax = 100

// Shape says how messages of a type are encoded.
type Shape struct {
	Vt         bool        // generated methods may be used: proto3, no map anywhere
	textFields *TextFields // nil if there is nothing to check
	all        *TextFields // set with Vt
}

var shapes sync.Map // protoreflect.MessageDescriptor to *Shape; at most one for each message type of the program

// Of returns the shape of a message type.
func Of(d protoreflect.MessageDescriptor) *Shape {
	if s, ok := shapes.Load(d); ok {
		return s.(*Shape)
	}
	s := &Shape{Vt: Mapless(d, make(map[protoreflect.MessageDescriptor]bool))}
	if s.Vt {
		seen := make(map[protoreflect.MessageDescriptor]*TextFields)
		s.all = TextFieldsOf(d, seen)
		if NeedsCheck(s.all, make(map[*TextFields]bool)) {
			s.textFields = s.all
		}
	}
	stored, _ := shapes.LoadOrStore(d, s)
	return stored.(*Shape)
}

// Check is [TextFields.Check] for a whole message.
func (s *Shape) Check(b []byte) error {
	if s.textFields == nil {
		return nil
	}
	return s.textFields.Check(b, 0)
}

// CheckStrictly also checks a type without strings, because generated methods accept numbers that overflow.
func (s *Shape) CheckStrictly(b []byte) error { return s.all.Check(b, 0) }

// Mapless reports whether a message type, and all types in it, are proto3 without maps.
func Mapless(d protoreflect.MessageDescriptor, seen map[protoreflect.MessageDescriptor]bool) bool {
	if seen[d] {
		return true
	}
	seen[d] = true
	if d.ParentFile().Syntax() != protoreflect.Proto3 {
		return false
	}
	fields := d.Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if f.IsMap() || f.Message() != nil && !Mapless(f.Message(), seen) {
			return false
		}
	}
	return true
}

// TextFields lists the string fields of a message type, and the message fields that may contain strings.
type TextFields struct {
	fields []textField
	lists  []protoreflect.FieldDescriptor // of numbers
}

// textField is a string, or a message that may have some.
type textField struct {
	number protowire.Number
	inner  *TextFields // nil for a string
}

// TextFieldsOf returns the TextFields of a message type. seen has those of the types that were visited, because types can be recursive.
func TextFieldsOf(d protoreflect.MessageDescriptor, seen map[protoreflect.MessageDescriptor]*TextFields) *TextFields {
	if t := seen[d]; t != nil {
		return t
	}
	t := &TextFields{}
	seen[d] = t
	fields := d.Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case f.Message() != nil:
			t.fields = append(t.fields, textField{f.Number(), TextFieldsOf(f.Message(), seen)})
		case f.Kind() == protoreflect.StringKind:
			t.fields = append(t.fields, textField{number: f.Number()})
		case f.IsList() && f.Kind() != protoreflect.BytesKind:
			t.lists = append(t.lists, f)
		}
	}
	return t
}

// NeedsCheck reports whether a message type contains a string, or is recursive and may be nested too deeply.
func NeedsCheck(t *TextFields, above map[*TextFields]bool) bool {
	if above[t] {
		return true
	}
	above[t] = true
	defer delete(above, t)
	for _, f := range t.fields {
		if f.inner == nil || NeedsCheck(f.inner, above) {
			return true
		}
	}
	return false
}

// Check returns an error if an encoded message has a string with invalid UTF-8, as proto.Unmarshal does, or is nested too deeply.
func (t *TextFields) Check(b []byte, depth int) error {
	if depth > NestedMax {
		return fmt.Errorf("messages lie more than %d deep in each other", NestedMax)
	}
	for len(b) > 0 {
		number, wire, n := protowire.ConsumeTag(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		if !number.IsValid() || n > 1 && b[n-1] == 0 {
			return fmt.Errorf("the tag of field %d is out of range or padded", number)
		}
		b = b[n:]
		if wire != protowire.BytesType {
			if n = protowire.ConsumeFieldValue(number, wire, b); n < 0 {
				return protowire.ParseError(n)
			}
			b = b[n:]
			continue
		}
		v, n := protowire.ConsumeBytes(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		if err := t.checkField(number, v, depth); err != nil {
			return err
		}
	}
	return nil
}

func (t *TextFields) checkField(number protowire.Number, v []byte, depth int) error {
	for i := range t.fields {
		f := &t.fields[i]
		switch {
		case f.number != number:
		case f.inner != nil:
			return f.inner.Check(v, depth+1)
		case !utf8.Valid(v):
			return fmt.Errorf("string field %d contains invalid UTF-8", number)
		default:
			return nil
		}
	}
	for _, f := range t.lists {
		if f.Number() == number {
			return checkPacked(f, v)
		}
	}
	return nil
}

func checkPacked(f protoreflect.FieldDescriptor, v []byte) error {
	var wire protowire.Type
	switch f.Kind() {
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		wire = protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		wire = protowire.Fixed64Type
	default:
		wire = protowire.VarintType
	}
	for len(v) > 0 {
		n := protowire.ConsumeFieldValue(f.Number(), wire, v)
		if n < 0 {
			return protowire.ParseError(n)
		}
		v = v[n:]
	}
	return nil
}
