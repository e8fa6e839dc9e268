package kafka

import (
	"bytes"
	"math"
	"reflect"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A layout lists the fields of a request on the wire. It lets the server count the elements of a request before kmsg decodes
// it, because kmsg allocates a large struct for each element that an array claims to have.
type layout []field

type field struct {
	shape shape
	// size is the number of bytes in a number, or in the length with which the other shapes begin.
	size int
	// element is set for an array.
	element layout
}

type shape uint8

const (
	numberShape shape = iota
	stringShape
	bytesShape
	arrayShape
)

// layouts caches a layout for each key and version.
var layouts sync.Map

// layoutOf derives a layout from kmsg's own encoder, so the two can't disagree. The version must not be flexible.
func layoutOf(key, version int16) layout {
	if known, ok := layouts.Load([2]int16{key, version}); ok {
		return known.(layout)
	}
	request := kmsg.RequestForKey(key)
	request.SetVersion(version)
	l := probe(request, reflect.ValueOf(request).Elem())
	layouts.Store([2]int16{key, version}, l)
	return l
}

// probe returns the layout of a value within a request. A field belongs to the version if changing it changes the encoding.
func probe(request kmsg.Request, value reflect.Value) (l layout) {
	if value.Kind() == reflect.Struct {
		for i := range value.NumField() {
			if f := value.Type().Field(i); f.IsExported() && (f.Name != "Version" || value.Addr().Interface() != any(request)) {
				l = append(l, probe(request, value.Field(i))...)
			}
		}
		return l
	}
	before := request.AppendTo(nil)
	f := change(value)
	if bytes.Equal(before, request.AppendTo(nil)) {
		return nil
	}
	if f.shape == arrayShape {
		f.element = probe(request, value.Index(0))
	}
	return layout{f}
}

// change gives a field another value than its default, and returns how such a field is encoded.
func change(value reflect.Value) field {
	switch t := value.Type(); {
	case value.CanInt():
		value.SetInt(value.Int() + 1)
	case t.Kind() == reflect.Bool:
		value.SetBool(!value.Bool())
	case t.Kind() == reflect.String:
		value.SetString(value.String() + "x")
		return field{shape: stringShape, size: 2}
	case t == reflect.TypeFor[*string]():
		value.Set(reflect.ValueOf(new("x")))
		return field{shape: stringShape, size: 2}
	case t == reflect.TypeFor[[]byte]():
		value.SetBytes([]byte{1})
		return field{shape: bytesShape, size: 4}
	case t.Kind() == reflect.Slice:
		value.Set(reflect.MakeSlice(t, 1, 1))
		return field{shape: arrayShape, size: 4}
	}
	return field{shape: numberShape, size: int(value.Type().Size())} // other types occur only in flexible versions
}

// count returns the number of elements in all arrays, and whether the body contains all fields.
func (l layout) count(body []byte) (elements int, ok bool) {
	r := kbin.Reader{Src: body}
	elements = l.skip(&r)
	return elements, r.Ok()
}

func (l layout) skip(r *kbin.Reader) (elements int) {
	for _, f := range l {
		switch f.shape {
		case numberShape:
			r.Span(f.size)
		case stringShape:
			r.Span(max(int(r.Int16()), 0))
		case bytesShape:
			r.Span(max(int(r.Int32()), 0))
		case arrayShape:
			for left := r.Int32(); left > 0 && r.Ok(); left-- {
				elements += 1 + f.element.skip(r)
			}
		}
	}
	return elements
}

// smallestElement returns the fewest bytes that an element of any array takes.
func (l layout) smallestElement() int {
	smallest := math.MaxInt
	for _, f := range l {
		if f.shape != arrayShape {
			continue
		}
		size := 0
		for _, inner := range f.element {
			size += inner.size
		}
		smallest = min(smallest, size, f.element.smallestElement())
	}
	return smallest
}
