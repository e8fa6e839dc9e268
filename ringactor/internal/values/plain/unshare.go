package plain

import (
	"reflect"
	"strings"
)

// unshare gives each string in a value memory of its own.
//
// A turn tells equal structs apart by the addresses of their strings (see node.identity), but package json lets equal
// strings share their bytes. Two shirts that differ only in a colour which this program doesn't know would then be
// indistinguishable, and a handler that swaps them would leave the colours where they were.
func unshare(s *shape, v reflect.Value) {
	switch {
	case s.form == dynamic || s.form == opaque: // their parts have no identity
	case s.form == pointer && !v.IsNil():
		unshare(s.elem, v.Elem())
	case s.form == list:
		for i := range v.Len() {
			unshare(s.elem, v.Index(i))
		}
	case s.form == dictionary:
		for _, key := range v.MapKeys() {
			own := reflect.New(s.elem.t).Elem()
			own.Set(v.MapIndex(key))
			unshare(s.elem, own)
			v.SetMapIndex(key, own)
		}
	case s.form == object:
		for _, f := range s.fields {
			unshare(f.shape, v.FieldByIndex(f.index))
		}
	case v.Kind() == reflect.String:
		v.SetString(strings.Clone(v.String()))
	}
}
