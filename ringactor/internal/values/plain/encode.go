package plain

import (
	"encoding/base64"
	"fmt"
	"math"
	"reflect"
	"strconv"
	"unicode/utf8"
)

// maxDepth limits a value's nesting to less than package json can decode. It also stops the encoding of a cyclic value.
const maxDepth = 1000

// encoder writes JSON that package json reads. That package's own encoder keeps zero values, and
// replaces invalid UTF-8 silently.
type encoder struct {
	out []byte
	// complete keeps zero values, for readers who don't have the type.
	complete bool
	// verifies makes the encoder check that types with their own marshal methods can unmarshal what they have written.
	verifies bool
	// expected is the likely length of the text, if it is known.
	expected int
	depth    int
}

// fault says why a value can't be encoded. Each enclosing value prepends its field or index to path as the recursion unwinds.
type fault struct{ path, why string }

func (f *fault) Error() string { return f.path + " " + f.why }

func (f *fault) within(step string) *fault {
	if f != nil && len(f.path) < maxPath {
		f.path = step + f.path
	}
	return f
}

const maxPath = 200

func (e *encoder) value(s *shape, v reflect.Value) *fault {
	if e.depth == maxDepth {
		return &fault{why: fmt.Sprintf("is nested more than %d times, or contains itself", maxDepth)}
	}
	e.depth++
	defer func() { e.depth-- }()
	isNil := s.form != opaque && (v.Kind() == reflect.Pointer || v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.IsNil()
	switch {
	case isNil && (s.form == pointer || !e.complete):
		e.out = append(e.out, "null"...)
	case s.form == scalar:
		return e.scalar(v)
	case s.form == binary:
		e.out = append(base64.StdEncoding.AppendEncode(append(e.out, '"'), v.Bytes()), '"')
	case s.form == opaque:
		return e.opaque(s, v)
	case s.form == quoted:
		return e.quoted(v)
	case s.form == dynamic:
		return e.dynamic(v)
	case s.form == pointer:
		return e.value(s.elem, v.Elem())
	case s.form == list:
		return e.list(s, v)
	case s.form == dictionary:
		return e.dictionary(s, v)
	default:
		return e.object(s, v)
	}
	return nil
}

func (e *encoder) scalar(v reflect.Value) *fault {
	switch {
	case v.Kind() == reflect.Bool:
		e.out = strconv.AppendBool(e.out, v.Bool())
	case v.Kind() == reflect.String:
		return e.text(v.String())
	case v.CanInt():
		e.out = strconv.AppendInt(e.out, v.Int(), 10)
	case v.CanUint():
		e.out = strconv.AppendUint(e.out, v.Uint(), 10)
	case math.IsNaN(v.Float()) || math.IsInf(v.Float(), 0):
		return &fault{why: fmt.Sprintf("is %v, which JSON can't hold", v.Float())}
	default:
		e.out = appendFloat(e.out, v)
	}
	return nil
}

func appendFloat(out []byte, v reflect.Value) []byte {
	return strconv.AppendFloat(out, v.Float(), 'g', -1, v.Type().Bits())
}

func (e *encoder) text(s string) *fault {
	if !utf8.ValidString(s) {
		return &fault{why: "is not valid UTF-8: use a []byte"}
	}
	e.out = append(e.out, '"')
	written := 0
	for i := range len(s) {
		if !needsEscape[s[i]] {
			continue
		}
		e.out, written = append(e.out, s[written:i]...), i+1
		switch c := s[i]; c {
		case '"', '\\':
			e.out = append(e.out, '\\', c)
		case '\n':
			e.out = append(e.out, `\n`...)
		default:
			e.out = fmt.Appendf(e.out, `\u%04x`, c)
		}
	}
	e.out = append(append(e.out, s[written:]...), '"')
	return nil
}

// quoted writes a scalar within a JSON string, for a field with the tag option "string".
func (e *encoder) quoted(v reflect.Value) *fault {
	var inner encoder
	if f := inner.scalar(v); f != nil {
		return f
	}
	return e.text(string(inner.out))
}

// separate adds a comma unless a list or an object has just begun.
func (e *encoder) separate() {
	if last := e.out[len(e.out)-1]; last != '[' && last != '{' {
		e.out = append(e.out, ',')
	}
}

func (e *encoder) list(s *shape, v reflect.Value) *fault {
	e.out = append(e.out, '[')
	for i := range v.Len() {
		e.separate()
		if f := e.value(s.elem, v.Index(i)); f != nil {
			return f.within(fmt.Sprintf("[%d]", i))
		}
	}
	e.out = append(e.out, ']')
	return nil
}

func (e *encoder) member(name string, s *shape, v reflect.Value) *fault {
	e.separate()
	if f := e.text(name); f != nil {
		return f
	}
	e.out = append(e.out, ':')
	return e.value(s, v)
}

func (e *encoder) object(s *shape, v reflect.Value) *fault {
	e.out = append(e.out, '{')
	for i := range s.fields {
		f := &s.fields[i]
		value := v.FieldByIndex(f.index)
		if value.IsZero() {
			if e.complete {
				e.zeroField(f, value)
			}
			continue
		}
		e.separate()
		e.out = append(e.out, f.label...)
		if fault := e.value(f.shape, value); fault != nil {
			return fault.within("." + f.name)
		}
	}
	e.out = append(e.out, '}')
	return nil
}

// zeroField writes a field that has its zero value, unless omitsZero leaves it out. A zero that can't be encoded, such
// as an unset enum, is written as null.
func (e *encoder) zeroField(f *field, v reflect.Value) {
	if f.omitsZero() {
		return
	}
	e.separate()
	e.out = append(e.out, f.label...)
	if e.zero(f.shape, v) != nil {
		e.out = append(e.out, "null"...)
	}
}

// omitsZero reports whether the field is optional, and its zero is no value of its type. Such a type can't write its
// zero, can't read it back, or has only the placeholder of a generated String method for it.
func (f *field) omitsZero() bool {
	if !f.isOptional || f.form != opaque && f.t.Kind() != reflect.Array {
		return false
	}
	e := encoder{verifies: true}
	return e.zero(f.shape, reflect.Zero(f.t)) != nil || string(e.out) == `"`+f.t.Name()+`(0)"`
}
