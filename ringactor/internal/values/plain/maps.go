package plain

import (
	"encoding"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// isKey reports whether package json reads a map with keys of a type.
func isKey(t reflect.Type) bool {
	if p := reflect.PointerTo(t); p.Implements(textUnmarshaler) {
		return p.Implements(textMarshaler)
	}
	return t.Kind() == reflect.String || isInteger(t.Kind())
}

type entry struct {
	name  string
	value reflect.Value
}

// entriesOf returns the entries of a map in the order of their names.
func entriesOf(s *shape, v reflect.Value) ([]entry, *fault) {
	entries := make([]entry, 0, v.Len())
	var faults []string
	for _, key := range v.MapKeys() {
		name, err := s.keyText(key)
		if err != nil {
			faults = append(faults, err.Error())
		}
		entries = append(entries, entry{name, v.MapIndex(key)})
	}
	if len(faults) > 0 {
		return nil, &fault{why: "has a key that can't be encoded: " + slices.Min(faults)}
	}
	slices.SortFunc(entries, func(a, b entry) int { return strings.Compare(a.name, b.name) })
	return entries, nil
}

func (s *shape) keyText(key reflect.Value) (string, error) {
	switch {
	case s.hasTextKeys:
		text, err := pointerTo(key).Interface().(encoding.TextMarshaler).MarshalText()
		return string(text), err
	case key.CanInt():
		return strconv.FormatInt(key.Int(), 10), nil
	case key.CanUint():
		return strconv.FormatUint(key.Uint(), 10), nil
	}
	return key.String(), nil
}

// readKey decodes a member name as a map key and encodes it again, which gives the key's canonical spelling.
func (s *shape) readKey(name string) (string, *fault) {
	if !s.hasTextKeys {
		if number, err := strconv.ParseInt(name, 10, 64); err == nil {
			return strconv.FormatInt(number, 10), nil
		}
		return strings.TrimLeft(name, "0"), nil
	}
	var quoted encoder
	if f := quoted.text(name); f != nil {
		return name, f
	}
	key, f := readBack(s.t.Key(), quoted.out)
	if f != nil {
		return name, f
	}
	again, _ := s.keyText(key) // an error is found when the key is written
	return again, nil
}

// nameOf returns the name under which this program writes the member that it reads as name.
func (s *shape) nameOf(name string) string {
	if f := s.field(name); f != nil {
		return f.name
	}
	if s.form == dictionary && (s.hasTextKeys || s.t.Key().Kind() != reflect.String) {
		name, _ = s.readKey(name)
	}
	return name
}

func (e *encoder) dictionary(s *shape, v reflect.Value) *fault {
	entries, f := entriesOf(s, v)
	if f != nil {
		return f
	}
	e.out = append(e.out, '{')
	for i, it := range entries {
		if s.hasTextKeys && e.verifies {
			f = s.verifyKey(it.name, i > 0 && entries[i-1].name == it.name)
		}
		if f == nil {
			f = e.member(it.name, s.elem, it.value)
		}
		if f != nil {
			return f.within(fmt.Sprintf("[%.50q]", it.name))
		}
	}
	e.out = append(e.out, '}')
	return nil
}

func (s *shape) verifyKey(name string, isRepeated bool) *fault {
	again, f := s.readKey(name)
	if f == nil && (isRepeated || again != name) {
		return &fault{why: "has a key that would come back as another one"}
	}
	return f
}

// dynamicShapes lists the types that package json puts into an interface. Any other would come back as one of them.
var dynamicShapes = func() shapes {
	value, all := &shape{t: reflect.TypeFor[any](), form: dynamic}, shapes{}
	for _, s := range []*shape{
		{t: reflect.TypeFor[bool]()}, {t: reflect.TypeFor[float64]()}, {t: reflect.TypeFor[string]()},
		{t: reflect.TypeFor[[]any](), form: list, elem: value}, {t: reflect.TypeFor[map[string]any](), form: dictionary, elem: value},
	} {
		all[s.t] = s
	}
	return all
}()

func (e *encoder) dynamic(v reflect.Value) *fault {
	if v.IsNil() {
		e.out = append(e.out, "null"...)
		return nil
	}
	s := dynamicShapes[v.Elem().Type()]
	if s == nil {
		return &fault{why: fmt.Sprintf("has the type %v, and would come back with another one: convert it to a float64, string, bool, []any or map[string]any", v.Elem().Type())}
	}
	return e.value(s, v.Elem())
}
