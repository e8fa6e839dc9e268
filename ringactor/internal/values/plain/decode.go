package plain

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"reflect"
	"strconv"
	"time"
)

// decoder reads what the encoder writes for the same type: known members in the order of their names, and
// no spaces. It gives up on anything else, and package json then reads the text or explains what is wrong
// with it. Where the decoder succeeds, it makes the same value as that package, which shares no memory
// with the text.
//
// Its methods fill a value that is zero, and do nothing useful once it has given up.
type decoder struct {
	tokens
	// exact makes the decoder give up unless the encoder would write the very same text for the result. A turn can then
	// detect changes by comparing with the stored text, and needn't encode its state before the handler runs.
	exact   bool
	depth   int
	scratch []byte
}

// decodeOwn tries to read text into v with the fast decoder, and reports whether that worked. If not, v is reset to zero.
func decodeOwn(s *shape, text []byte, v reflect.Value, exact bool) bool {
	d := decoder{tokens: tokens{text: text}, exact: exact}
	d.value(s, v)
	d.require(d.at == len(text))
	if d.gaveUp {
		v.SetZero()
	}
	return !d.gaveUp
}

func (d *decoder) value(s *shape, v reflect.Value) {
	d.require(d.depth < maxDepth)
	d.depth++
	switch {
	case d.gaveUp:
	case s.form == scalar:
		d.scalar(v)
	case s.form == object:
		d.object(s, v)
	case s.form == opaque:
		d.opaque(s, v)
	case s.form == quoted:
		d.quoted(v)
	case d.peek() == 'n' && v.Kind() != reflect.Array:
		d.expectWord("null")
	case s.form == binary:
		d.binary(v)
	case s.form == dynamic:
		d.dynamic(v)
	case s.form == pointer:
		d.require(s.elem.form != opaque || s.t.Name() == "") // a named pointer hides the methods from package json
		v.Set(reflect.New(s.elem.t))
		d.value(s.elem, v.Elem())
	case s.form == list:
		d.list(s, v)
	default:
		d.dictionary(s, v)
	}
	d.depth--
}

func (d *decoder) scalar(v reflect.Value) {
	switch {
	case v.Kind() == reflect.String:
		v.SetString(string(d.unquoted()))
	case v.Kind() == reflect.Bool:
		v.SetBool(d.peek() == 't')
		d.expectWord(strconv.FormatBool(v.Bool()))
	case v.CanInt():
		n := d.signed()
		d.require(!v.OverflowInt(n))
		v.SetInt(n)
	case v.CanUint():
		n := d.unsigned()
		d.require(!v.OverflowUint(n))
		v.SetUint(n)
	default:
		text := d.anyValue()
		n, err := strconv.ParseFloat(string(text), v.Type().Bits())
		d.require(err == nil && json.Valid(text))
		v.SetFloat(n)
		if d.exact {
			d.scratch = appendFloat(d.scratch[:0], v)
			d.require(bytes.Equal(d.scratch, text))
		}
	}
}

// quoted reads a scalar within a string.
func (d *decoder) quoted(v reflect.Value) {
	inner := decoder{tokens: tokens{text: d.unquoted()}, exact: d.exact}
	inner.scalar(v)
	d.require(!inner.gaveUp && inner.at == len(inner.text))
}

var strictBase64 = base64.StdEncoding.Strict()

func (d *decoder) binary(v reflect.Value) {
	d.expect('"')
	text, _, _ := bytes.Cut(d.text[d.at:], []byte{'"'})
	d.at += len(text)
	d.expect('"')
	data, err := strictBase64.AppendDecode([]byte{}, text)
	d.require(err == nil && strictBase64.EncodedLen(len(data)) == len(text)) // the base64 decoder would skip line breaks
	v.SetBytes(data)
}

func (d *decoder) opaque(s *shape, v reflect.Value) {
	text := d.anyValue()
	d.require(s.t.Name() != "") // package json doesn't always call the methods of an unnamed type
	switch {
	case d.gaveUp:
	case s.t == timeType:
		err := v.Addr().Interface().(*time.Time).UnmarshalJSON(text)
		d.require(err == nil)
	case s.isVerbatim():
		d.require(json.Valid(text))
		v.SetBytes(bytes.Clone(text))
	default:
		err := json.Unmarshal(text, v.Addr().Interface())
		d.require(err == nil)
	}
	if d.exact && !d.gaveUp && s.t != encodedType {
		e := encoder{out: d.scratch[:0]}
		f := e.zero(s, v) // the type's methods may panic on a zero value
		d.require(f == nil && bytes.Equal(e.out, text))
		d.scratch = e.out
	}
}

func (d *decoder) dynamic(v reflect.Value) {
	t := reflect.TypeFor[float64]()
	switch d.peek() {
	case 't', 'f':
		t = reflect.TypeFor[bool]()
	case '"':
		t = reflect.TypeFor[string]()
	case '[':
		t = reflect.TypeFor[[]any]()
	case '{':
		t = reflect.TypeFor[map[string]any]()
	}
	value := reflect.New(t).Elem()
	d.value(dynamicShapes[t], value)
	v.Set(value)
}

func (d *decoder) list(s *shape, v reflect.Value) {
	d.expect('[')
	n, isSlice := 0, v.Kind() == reflect.Slice
	for ; d.isBefore(']') && (isSlice || n < v.Len()); n++ {
		d.separator(n)
		if isSlice {
			v.Grow(1)
			v.SetLen(n + 1)
		}
		d.value(s.elem, v.Index(n))
	}
	if isSlice && n == 0 {
		v.Set(reflect.MakeSlice(s.t, 0, 0))
	}
	d.require(n == v.Len())
	d.expect(']')
}

func (d *decoder) dictionary(s *shape, v reflect.Value) {
	d.expect('{')
	v.Set(reflect.MakeMap(s.t))
	key, elem := reflect.New(s.t.Key()).Elem(), reflect.New(s.elem.t).Elem()
	var last []byte
	for n := 0; d.isBefore('}'); n++ {
		d.separator(n)
		key.SetZero()
		elem.SetZero()
		name := d.key(s, key)
		d.require(n == 0 || bytes.Compare(last, name) < 0)
		d.expect(':')
		d.value(s.elem, elem)
		v.SetMapIndex(key, elem)
		last = name
	}
	d.expect('}')
}

// key decodes a map's key into key, and returns the JSON member name that it was read from.
func (d *decoder) key(s *shape, key reflect.Value) []byte {
	start := d.at
	name := d.unquoted()
	switch {
	case d.gaveUp:
	case s.hasTextKeys:
		err := json.Unmarshal(d.text[start:d.at], key.Addr().Interface())
		d.require(err == nil)
		if d.exact && err == nil {
			again, err := s.keyText(key)
			d.require(err == nil && again == string(name))
		}
	case key.Kind() == reflect.String:
		key.SetString(string(name))
	default:
		d.at = start
		d.quoted(key)
	}
	return name
}

func (d *decoder) object(s *shape, v reflect.Value) {
	d.expect('{')
	for i := 0; d.isBefore('}'); i++ {
		d.separator(i)
		for i < len(s.fields) && !d.isAt(s.fields[i].label) {
			i++
		}
		d.require(i < len(s.fields))
		if d.gaveUp {
			return
		}
		f := &s.fields[i]
		d.at += len(f.label)
		value := v.FieldByIndex(f.index)
		d.value(f.shape, value)
		d.require(!d.exact || !value.IsZero())
	}
	d.expect('}')
}
