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
//
// Every value that its methods take or return is a pointer to that type. Codec has no type parameter, because Go would
// compile all of its methods again for each type, and in each package that uses the type.
type Codec struct {
	t     reflect.Type
	shape *shape // nil for a protobuf message, and after an error
	err   error
}

// codecs caches the *Codec of each reflect.Type.
var codecs sync.Map

// For returns the codec of a type. If its values can't be stored, all methods return the error of [Codec.Check].
func For[T any]() *Codec { return forType(reflect.TypeFor[T]()) }

// ForValue returns the codec of the type that value points to.
func ForValue(value any) *Codec { return forType(reflect.TypeOf(value).Elem()) }

func forType(t reflect.Type) *Codec {
	if known, ok := codecs.Load(t); ok {
		return known.(*Codec)
	}
	c := &Codec{t: t}
	if t.Kind() != reflect.Pointer || !t.Implements(protoMessage) {
		c.shape, c.err = shapes{}.of(t, nameOf(t))
	}
	codecs.Store(t, c)
	return c
}

func nameOf(t reflect.Type) string { return cmp.Or(t.Name(), t.String()) }

// Check returns why the type can't be stored. The error names the field.
func (c *Codec) Check() error { return c.err }

// GoType returns the type that the codec converts.
func (c *Codec) GoType() reflect.Type { return c.t }

// New returns a pointer to a zero value.
func (c *Codec) New() any { return reflect.New(c.t).Interface() }

func (c *Codec) layout() *shape { return c.shape }

// IsMessage reports whether the type is a protobuf message. Its unknown fields aren't kept.
func (c *Codec) IsMessage() bool { return c.err == nil && c.shape == nil }

// Encode returns the stable encoding of a value. It refuses a value that couldn't be decoded again.
func (c *Codec) Encode(value any) ([]byte, error) { return c.encode(value, encoder{verifies: true}) }

// spareBytes is extra capacity in the encoder's buffer, so that a value can grow a little without a reallocation.
const spareBytes = 64

func (c *Codec) encode(value any, e encoder) ([]byte, error) {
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
func Decode[T any](text []byte) (value T, err error) {
	err = For[T]().DecodeInto(text, &value)
	return value, err
}

// DecodeInto is like [Decode], and writes the result to value, which must point to a zero value.
func (c *Codec) DecodeInto(text []byte, value any) error {
	if c.decodeOwn(text, value, false) {
		return nil
	}
	return c.decode(text, value, false)
}

func (c *Codec) decodeOwn(text []byte, value any, exact bool) bool {
	return c.err == nil && c.shape != nil && len(text) > 0 && decodeOwn(c.shape, text, reflect.ValueOf(value).Elem(), exact)
}

func (c *Codec) decode(text []byte, value any, strict bool) (err error) {
	v := reflect.ValueOf(value).Elem()
	v.SetZero() // decodeOwn may have given up halfway
	switch {
	case c.err != nil || len(text) == 0:
		return c.err
	case c.shape == nil:
		m := reflect.New(c.t.Elem())
		v.Set(m)
		return protojson.UnmarshalOptions{DiscardUnknown: !strict}.Unmarshal(text, m.Interface().(proto.Message))
	case strict: // Parse has made sure that nothing follows the value
		d := json.NewDecoder(bytes.NewReader(text))
		d.DisallowUnknownFields()
		err = d.Decode(value)
	default:
		err = json.Unmarshal(text, value)
	}
	if err != nil {
		return errors.New(strings.TrimPrefix(err.Error(), "json: "))
	}
	unshare(c.shape, v)
	return nil
}

// maxDecoded bounds the memory that decoding JSON from a client or an operator may allocate.
const maxDecoded = footprint.Max

// Parse implements [Form].
func (c *Codec) Parse(text []byte) ([]byte, error) {
	if err := checkText(c.shape, text); err != nil {
		return nil, err
	}
	value := c.New()
	if err := c.decode(text, value, true); err != nil {
		return nil, err
	}
	return c.Encode(value)
}

// CheckStored implements [Form].
func (c *Codec) CheckStored(text []byte) error {
	if err := checkText(c.shape, text); err != nil {
		return err
	}
	value := c.New()
	err := c.DecodeInto(text, value)
	if err == nil {
		_, err = c.Encode(value)
	}
	return err
}

// Footprint implements [Form].
func (c *Codec) Footprint(text []byte) int {
	if c.IsMessage() {
		return footprint.OfJSON(reflect.Zero(c.t).Interface().(proto.Message).ProtoReflect().Descriptor(), text, maxTextDepth)
	}
	if c.shape == nil || !json.Valid(text) { // package json rejects invalid JSON before it decodes anything
		return 0
	}
	return surveyOf(c.shape, text).bytes
}

// Complete implements [Form].
func (c *Codec) Complete(stored []byte) ([]byte, error) {
	value := c.New()
	if err := c.DecodeInto(stored, value); err != nil {
		return nil, err
	}
	return c.encode(value, encoder{complete: true})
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
