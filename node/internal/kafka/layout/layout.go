// Package layout counts the elements of a request before it is decoded, so that its memory can be claimed first.
package layout

import (
	"bytes"
	"math"
	"reflect"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Layout lists the fields of a request on the wire. It lets the server count the elements of a request before kmsg decodes
// it, because kmsg allocates a large struct for each element that an array claims to have.
type Layout []field

type field struct {
	shape shape
	// size is the number of bytes in a number, or in the length with which the other shapes begin.
	size int
	// element is set for an array.
	element Layout
}

type shape uint8

const (
	numberShape shape = iota
	bytesShape        // or a string
	arrayShape
	tagsShape
)

// compactSize stands for a length of a flexible version, which is a varint of at least one byte.
const compactSize = 1

// layouts caches a layout for each key and version.
var layouts sync.Map

// Of derives a layout from kmsg's own encoder, so the two can't disagree.
func Of(key, version int16) Layout {
	if known, ok := layouts.Load([2]int16{key, version}); ok {
		return known.(Layout)
	}
	request := kmsg.RequestForKey(key)
	request.SetVersion(version)
	l := probe(request, reflect.ValueOf(request).Elem())
	layouts.Store([2]int16{key, version}, l)
	return l
}

// probe returns the layout of a value within a request. A field belongs to the version if changing it changes the encoding.
// If the encoding grows by more than the change, the field has appeared among the tagged ones, and has no place of its own.
func probe(request kmsg.Request, value reflect.Value) (l Layout) {
	if value.Kind() == reflect.Struct && value.Type() != reflect.TypeFor[kmsg.Tags]() {
		for i := range value.NumField() {
			if f := value.Type().Field(i); f.IsExported() && (f.Name != "Version" || value.Addr().Interface() != any(request)) {
				l = append(l, probe(request, value.Field(i))...)
			}
		}
		return l
	}
	before := request.AppendTo(nil)
	defer value.Set(reflect.ValueOf(value.Interface()))
	f, growth := change(value)
	if after := request.AppendTo(nil); bytes.Equal(before, after) || len(after)-len(before) > growth {
		return nil
	}
	if f.shape == arrayShape {
		f.element = probe(request, value.Index(0))
	}
	if f.shape != numberShape && request.IsFlexible() {
		f.size = compactSize
	}
	return Layout{f}
}

// change gives a field another value than its default. It returns how such a field is encoded, and by how much that grows.
func change(value reflect.Value) (_ field, growth int) {
	switch t := value.Type(); {
	case value.CanInt():
		value.SetInt(value.Int() ^ 1)
	case value.CanFloat():
		value.SetFloat(value.Float() + 1)
	case t.Kind() == reflect.Bool:
		value.SetBool(!value.Bool())
	case t == reflect.TypeFor[[16]byte]():
		value.Index(0).SetUint(1)
	case t.Kind() == reflect.String:
		value.SetString(value.String() + "x")
		return field{shape: bytesShape, size: 2}, 1
	case t == reflect.TypeFor[*string]():
		value.Set(reflect.ValueOf(new("x")))
		return field{shape: bytesShape, size: 2}, 1
	case t == reflect.TypeFor[[]byte]():
		value.SetBytes([]byte{1})
		return field{shape: bytesShape, size: 4}, 1
	case t == reflect.TypeFor[kmsg.Tags]():
		value.Addr().Interface().(*kmsg.Tags).Set(math.MaxInt8, nil)
		return field{shape: tagsShape}, 2
	case t.Kind() == reflect.Slice:
		value.Set(reflect.MakeSlice(t, 1, 1))
		if element, ok := value.Index(0).Addr().Interface().(interface{ Default() }); ok {
			element.Default()
		}
		return field{shape: arrayShape, size: 4}, math.MaxInt
	}
	return field{shape: numberShape, size: int(value.Type().Size())}, 0
}

// Strip removes the tagged fields from a body, in place. The server needs none of them, and kmsg would decode what they
// contain without limits. strip also returns the number of elements in all arrays, and whether the body is complete.
func (l Layout) Strip(body []byte) (stripped []byte, elements int, ok bool) {
	s := stripper{in: kbin.Reader{Src: body}, out: body[:0]}
	s.copy(l)
	return s.out, s.elements, s.in.Ok()
}

// A stripper's output never overtakes its input, so they can share their memory.
type stripper struct {
	in       kbin.Reader
	out      []byte
	elements int
}

func (s *stripper) copy(l Layout) {
	for _, f := range l {
		switch f.shape {
		case numberShape:
			s.out = append(s.out, s.in.Span(f.size)...)
		case bytesShape:
			size := s.copyLength(f.size)
			s.out = append(s.out, s.in.Span(size)...)
		case arrayShape:
			for left := s.copyLength(f.size); left > 0 && s.in.Ok(); left-- {
				s.elements++
				s.copy(f.element)
			}
		case tagsShape:
			for left := s.in.Uvarint(); left > 0 && s.in.Ok(); left-- {
				s.in.Uvarint()
				s.in.Span(int(s.in.Uvarint()))
			}
			s.out = append(s.out, 0)
		}
	}
}

// copyLength returns 0 for null.
func (s *stripper) copyLength(size int) (length int) {
	before := s.in.Src
	switch size {
	case compactSize:
		length = int(s.in.Uvarint()) - 1
	case 2:
		length = int(s.in.Int16())
	default:
		length = int(s.in.Int32())
	}
	s.out = append(s.out, before[:len(before)-len(s.in.Src)]...)
	return max(length, 0)
}

// SmallestElement returns the fewest bytes that an element of any array takes.
func (l Layout) SmallestElement() int {
	smallest := math.MaxInt
	for _, f := range l {
		if f.shape != arrayShape {
			continue
		}
		size := 0
		for _, inner := range f.element {
			size += inner.size
		}
		smallest = min(smallest, size, f.element.SmallestElement())
	}
	return smallest
}
