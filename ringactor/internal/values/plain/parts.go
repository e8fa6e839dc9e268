package plain

import (
	"reflect"
	"slices"
)

// findParts walks a struct, or a type with its own marshal methods, to set s.structs and s.largestPart.
func (s *shape) findParts(t reflect.Type, seen map[reflect.Type]bool) {
	if seen[t] {
		return
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Struct:
		s.structs = append(s.structs, t)
		for f := range t.Fields() {
			if f.Anonymous || s.form == opaque && f.Type != timeType {
				s.findParts(f.Type, seen)
			}
		}
	case reflect.Slice, reflect.Map, reflect.Pointer, reflect.Array:
		s.largestPart = max(s.largestPart, sizeOf(t.Elem()))
		s.findParts(t.Elem(), seen)
	}
}

// isRelatedTo reports whether a struct of one shape can become one of the other by an assignment or a conversion.
func (s *shape) isRelatedTo(other *shape) bool {
	return s.t == other.t || slices.ContainsFunc(s.structs, func(t reflect.Type) bool { return slices.ContainsFunc(other.structs, t.ConvertibleTo) })
}

func (s *shape) size() int { return sizeOf(s.t) }

func sizeOf(t reflect.Type) int { return int(t.Size()) } //nolint:gosec // the size of a type
