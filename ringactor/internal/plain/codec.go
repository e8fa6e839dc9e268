package plain

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

// Codec encodes and decodes the values of one type. Safe for concurrent use.
type Codec[T any] struct {
	shape *shape // nil for a protobuf message, and after an error
	err   error
}

// codecs has a *Codec by reflect.Type.
var codecs sync.Map

// For returns the codec of a type. If its values can't be stored, all methods return the error of [Codec.Check].
func For[T any]() *Codec[T] {
	t := reflect.TypeFor[T]()
	if known, ok := codecs.Load(t); ok {
		return known.(*Codec[T])
	}
	c := &Codec[T]{}
	if t.Kind() != reflect.Pointer || !t.Implements(protoMessage) {
		c.shape, c.err = shapes{}.of(t, nameOf(t))
	}
	codecs.Store(t, c)
	return c
}

func nameOf(t reflect.Type) string { return cmp.Or(t.Name(), t.String()) }

// Check returns why the type can't be stored. The error names the field.
func (c *Codec[T]) Check() error { return c.err }

// GoType returns T.
func (*Codec[T]) GoType() reflect.Type { return reflect.TypeFor[T]() }

func (c *Codec[T]) layout() *shape { return c.shape }

// IsMessage reports whether the type is a protobuf message. Its unknown fields aren't kept.
func (c *Codec[T]) IsMessage() bool { return c.err == nil && c.shape == nil }

// Encode returns the stable encoding of a value.
func (c *Codec[T]) Encode(value *T) ([]byte, error) { return c.encode(value, false) }

func (c *Codec[T]) encode(value *T, complete bool) ([]byte, error) {
	if c.err != nil {
		return nil, c.err
	}
	v := reflect.ValueOf(value).Elem()
	if c.shape == nil {
		text, err := protojson.MarshalOptions{EmitDefaultValues: complete}.Marshal(v.Interface().(proto.Message))
		var compact bytes.Buffer // the library varies its spaces by binary
		if err == nil {
			err = json.Compact(&compact, text)
		}
		return compact.Bytes(), err
	}
	e := encoder{out: make([]byte, 0, 64), complete: complete}
	if f := e.value(c.shape, v); f != nil {
		return nil, fmt.Errorf("%s%w", nameOf(c.shape.t), f)
	}
	return e.out, nil
}

// Decode returns the value in a text, without the fields that the type doesn't have. No text gives the zero value.
func (c *Codec[T]) Decode(text []byte) (T, error) { return c.decode(text, false) }

func (c *Codec[T]) decode(text []byte, strict bool) (value T, err error) {
	switch {
	case c.err != nil || len(text) == 0:
		return value, c.err
	case c.shape == nil:
		m := reflect.New(reflect.TypeFor[T]().Elem()).Interface()
		return m.(T), protojson.UnmarshalOptions{DiscardUnknown: !strict}.Unmarshal(text, m.(proto.Message))
	case strict && json.Valid(text): // a decoder would ignore what follows the value
		d := json.NewDecoder(bytes.NewReader(text))
		d.DisallowUnknownFields()
		err = d.Decode(&value)
	default:
		err = json.Unmarshal(text, &value)
	}
	if err != nil {
		err = errors.New(strings.TrimPrefix(err.Error(), "json: "))
	}
	return value, err
}

// Edit is a stored value that is about to be replaced.
type Edit[T any] struct {
	Value T

	codec          *Codec[T]
	stored, before []byte // see keeper
}

// Open decodes a stored value.
func (c *Codec[T]) Open(stored []byte) (*Edit[T], error) {
	e := &Edit[T]{codec: c, stored: stored}
	var err error
	if e.Value, err = c.Decode(stored); err == nil {
		e.before, err = c.Encode(&e.Value)
	}
	return e, err
}

// Encode returns the new text, with the fields of the stored one that the type doesn't have, except for
// those with the removed paths. It returns the stored text itself if Value has not changed.
func (e *Edit[T]) Encode(removed []string) (text []byte, changed bool, err error) {
	after, err := e.codec.Encode(&e.Value)
	if err != nil || bytes.Equal(after, e.before) {
		return e.stored, false, err
	}
	if e.codec.shape != nil {
		after, err = keeper{removed}.keep(e.codec.shape, "", e.stored, e.before, after)
	}
	return after, true, err
}

// maxDecoded bounds the memory that a text from outside may decode to.
const maxDecoded = 64 << 20

// Parse implements [Form].
func (c *Codec[T]) Parse(text []byte) ([]byte, error) {
	if c.shape != nil && (c.shape.form == scalar || c.shape.form == object) && string(bytes.TrimSpace(text)) == "null" {
		return nil, fmt.Errorf("null is no %v", c.shape.t) // package json would take it for the zero value
	}
	if c.shape != nil {
		values := bytes.Count(text, []byte(",")) + bytes.Count(text, []byte("[")) + bytes.Count(text, []byte(":"))
		if values*largest(c.shape, map[*shape]bool{}) > maxDecoded {
			return nil, fmt.Errorf("decoding it could take more than %d MiB: send fewer values at once", maxDecoded>>20)
		}
	}
	value, err := c.decode(text, true)
	if err != nil {
		return nil, err
	}
	return c.Encode(&value)
}

// largest returns the most bytes that a decoder allocates for one value within a shape.
func largest(s *shape, seen map[*shape]bool) (size int) {
	if seen[s] {
		return 0
	}
	seen[s] = true
	if s.elem != nil {
		size = max(int(s.elem.t.Size()), largest(s.elem, seen)) //nolint:gosec // the size of a type
	}
	for _, f := range s.fields {
		size = max(size, largest(f.shape, seen))
	}
	return size
}

// Complete implements [Form].
func (c *Codec[T]) Complete(stored []byte) ([]byte, error) {
	value, err := c.Decode(stored)
	if err != nil {
		return nil, err
	}
	return c.encode(&value, true)
}
