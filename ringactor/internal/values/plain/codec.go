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

	"github.com/hupe1980/rivven-cluster/internal/text/jsonsplit"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/values/footprint"
)

// Codec converts the values of one Go type to and from the JSON that is stored. Equal values always get equal bytes, so
// that comparing encodings tells whether a state has changed. Safe for concurrent use.
type Codec[T any] struct {
	shape *shape // nil for a protobuf message, and after an error
	err   error
}

// codecs caches the *Codec of each reflect.Type.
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

// Encode returns the stable encoding of a value. It refuses a value that couldn't be decoded again.
func (c *Codec[T]) Encode(value *T) ([]byte, error) { return c.encode(value, encoder{verifies: true}) }

// spareBytes is extra capacity in the encoder's buffer, so that a value can grow a little without a reallocation.
const spareBytes = 64

func (c *Codec[T]) encode(value *T, e encoder) ([]byte, error) {
	if c.err != nil {
		return nil, c.err
	}
	v := reflect.ValueOf(value).Elem()
	if c.shape == nil {
		text, err := protojson.MarshalOptions{EmitDefaultValues: e.complete}.Marshal(v.Interface().(proto.Message))
		var compact bytes.Buffer // protojson's whitespace differs between builds
		if err == nil {
			err = json.Compact(&compact, text)
		}
		return compact.Bytes(), err
	}
	e.out = make([]byte, 0, e.expected+spareBytes)
	if f := e.value(c.shape, v); f != nil {
		return nil, fmt.Errorf("%s%w", nameOf(c.shape.t), f)
	}
	if len(e.out) < e.expected/2 { // budgets count the text's length, not its capacity
		return bytes.Clone(e.out), nil
	}
	return e.out, nil
}

// Decode decodes JSON, and ignores the fields that the type doesn't have. An empty text gives the zero value.
func (c *Codec[T]) Decode(text []byte) (value T, err error) {
	isRead := c.decodeOwn(text, &value, false)
	if isRead {
		return value, nil
	}
	return c.decode(text, false)
}

func (c *Codec[T]) decodeOwn(text []byte, value *T, exact bool) bool {
	return c.err == nil && c.shape != nil && len(text) > 0 && decodeOwn(c.shape, text, reflect.ValueOf(value).Elem(), exact)
}

func (c *Codec[T]) decode(text []byte, strict bool) (value T, err error) {
	switch {
	case c.err != nil || len(text) == 0:
		return value, c.err
	case c.shape == nil:
		m := reflect.New(reflect.TypeFor[T]().Elem()).Interface()
		return m.(T), protojson.UnmarshalOptions{DiscardUnknown: !strict}.Unmarshal(text, m.(proto.Message))
	case strict: // Parse has made sure that nothing follows the value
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

// maxDecoded bounds the memory that decoding JSON from a client or an operator may allocate.
const maxDecoded = footprint.Max

// Parse implements [Form].
func (c *Codec[T]) Parse(text []byte) ([]byte, error) {
	if err := checkText(c.shape, text); err != nil {
		return nil, err
	}
	value, err := c.decode(text, true)
	if err != nil {
		return nil, err
	}
	return c.Encode(&value)
}

// CheckStored implements [Form].
func (c *Codec[T]) CheckStored(text []byte) error {
	if err := checkText(c.shape, text); err != nil {
		return err
	}
	value, err := c.Decode(text)
	if err == nil {
		_, err = c.Encode(&value)
	}
	return err
}

// Footprint implements [Form].
func (c *Codec[T]) Footprint(text []byte) int {
	if c.IsMessage() {
		var none T
		return footprint.OfJSON(any(none).(proto.Message).ProtoReflect().Descriptor(), text, maxTextDepth)
	}
	if c.shape == nil || !jsonsplit.Valid(text) { // package json rejects invalid JSON before it decodes anything
		return 0
	}
	return surveyOf(c.shape, text).bytes
}

// Complete implements [Form].
func (c *Codec[T]) Complete(stored []byte) ([]byte, error) {
	value, err := c.Decode(stored)
	if err != nil {
		return nil, err
	}
	return c.encode(&value, encoder{complete: true})
}

// MistakenField returns the name of a member in a JSON object that the later type has as a field, but the earlier type
// doesn't. It returns "" if there is none.
func MistakenField(text []byte, earlier, later Form) string {
	for name := range jsonsplit.Members(text) {
		if from, to := earlier.layout(), later.layout(); from != nil && to != nil && from.form == object && from.fieldNamed(name) == nil && to.fieldNamed(name) != nil {
			return unquote(name)
		}
	}
	return ""
}
