package plain

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"time"
	"unicode/utf8"
)

// Package json decodes at most 10,000 levels of nesting. These limits leave room to embed a value in a workflow's
// journal, and the journal in an export.
const (
	maxTextDepth  = 9900
	wrappingDepth = 50
)

// Encoded is the text of a value that is stored as a part of another value. It has passed all checks already.
type Encoded []byte

// MarshalJSON returns the text unchanged, as json.RawMessage does.
func (e Encoded) MarshalJSON() ([]byte, error) { return json.RawMessage(e).MarshalJSON() }

// UnmarshalJSON stores a copy of the text, as json.RawMessage does.
func (e *Encoded) UnmarshalJSON(text []byte) error { return (*json.RawMessage)(e).UnmarshalJSON(text) }

var (
	timeType    = reflect.TypeFor[time.Time]()
	rawType     = reflect.TypeFor[json.RawMessage]()
	encodedType = reflect.TypeFor[Encoded]()
)

// isVerbatim reports whether the values of a shape are JSON themselves.
func (s *shape) isVerbatim() bool { return s.t == rawType || s.t == encodedType }

func (e *encoder) opaque(s *shape, v reflect.Value) *fault {
	if s.t == encodedType && json.Valid(v.Bytes()) && !IsTooDeep(v.Bytes()) {
		e.out = append(e.out, bytes.TrimSpace(v.Bytes())...)
		return nil
	}
	if s.t == timeType {
		t, _ := reflect.TypeAssert[time.Time](v)
		if _, offset := t.Zone(); offset%60 != 0 { // RFC 3339 would drop the offset's seconds, and so change the instant
			t = t.UTC()
			v = reflect.ValueOf(t)
		}
		if out, err := t.AppendText(append(e.out, '"')); err == nil { // much faster than package json
			e.out = append(out, '"')
			return nil
		}
	}
	var encoded bytes.Buffer
	to := json.NewEncoder(&encoded)
	to.SetEscapeHTML(false) // escaping would make a text up to six times as long
	if err := to.Encode(pointerTo(v).Interface()); err != nil {
		return &fault{why: fmt.Sprintf("can't be encoded: %v", err)}
	}
	text := bytes.TrimSpace(encoded.Bytes())
	e.out = append(e.out, text...)
	switch {
	case !e.verifies:
	case isDeeperThan(text, maxTextDepth-e.depth):
		return &fault{why: fmt.Sprintf("is nested more than %d times", maxTextDepth)}
	case !utf8.Valid(text):
		return &fault{why: "is not valid UTF-8"}
	case !s.isVerbatim():
		_, f := readBack(s.t, text)
		return f
	}
	return nil
}

// pointerTo returns a pointer to a copy of a value, whose methods may need a pointer receiver.
func pointerTo(v reflect.Value) reflect.Value {
	p := reflect.New(v.Type())
	p.Elem().Set(v)
	return p
}

// readBack decodes the JSON that a type's own marshal method has written. It returns an error or a panic as a fault.
func readBack(t reflect.Type, text []byte) (_ reflect.Value, f *fault) {
	unreadable := func(why string) *fault {
		return &fault{why: fmt.Sprintf("is written as %.50s, which a %v can't read back: %s", text, t, why)}
	}
	defer func() {
		if why := recover(); why != nil {
			f = unreadable(fmt.Sprint(why))
		}
	}()
	p := reflect.New(t)
	if err := json.Unmarshal(text, p.Interface()); err != nil {
		return p.Elem(), unreadable(err.Error())
	}
	return p.Elem(), nil
}

// zero encodes the zero value of a field. Zero values are never stored, so the type's methods may fail or panic on
// them. It writes nothing then.
func (e *encoder) zero(s *shape, v reflect.Value) (f *fault) {
	before := len(e.out)
	defer func() {
		if recover() != nil {
			f = &fault{why: "can't be encoded"}
		}
		if f != nil {
			e.out = e.out[:before]
		}
	}()
	return e.value(s, v)
}

// borrowsFromPointer reports whether a struct inherits its marshal methods from an embedded pointer. That pointer is
// nil in a new value, so decoding would panic.
func borrowsFromPointer(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return false
	}
	for f := range t.Fields() {
		if !f.Anonymous || !f.IsExported() || f.Type.Kind() != reflect.Pointer || !f.Type.Implements(jsonMarshaler) && !f.Type.Implements(textMarshaler) {
			continue
		}
		sample, e := reflect.New(t).Elem(), encoder{}
		sample.FieldByIndex(f.Index).Set(reflect.New(f.Type.Elem()))
		if e.zero(&shape{t: t, form: opaque}, sample) == nil && panics(func() { _ = json.Unmarshal(e.out, reflect.New(t).Interface()) }) {
			return true
		}
	}
	return false
}

func panics(call func()) (did bool) {
	defer func() { did = recover() != nil }()
	call()
	return false
}
