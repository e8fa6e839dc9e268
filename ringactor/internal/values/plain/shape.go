package plain

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
)

// shape describes how the values of a Go type are stored as JSON. It is built once by reflection, and guides the
// encoder and the decoder.
type shape struct {
	t    reflect.Type
	form form
	// elem is set for a pointer, a list and a map, and fields for a struct.
	elem   *shape
	fields []field // sorted by name
	// hasTextKeys says that a map's keys are converted by their MarshalText and UnmarshalText methods.
	hasTextKeys bool

	// structs lists the type of a struct and the types that it embeds. For a type that encodes itself it lists all
	// structs within, and largestPart is the most that decoding one of its values may allocate.
	structs     []reflect.Type
	largestPart int
}

type form uint8

const (
	scalar form = iota
	binary      // a []byte, in base64
	opaque      // a type with its own methods to marshal JSON or text
	pointer
	list
	dictionary
	object
	quoted  // a scalar with the tag option "string"
	dynamic // an any that holds one of the types in dynamicShapes
)

type field struct {
	name  string
	label string // the name in quotes, with its colon
	index []int
	*shape
	isOptional bool // the field has the tag option omitempty or omitzero
}

var (
	jsonMarshaler   = reflect.TypeFor[json.Marshaler]()
	jsonUnmarshaler = reflect.TypeFor[json.Unmarshaler]()
	textMarshaler   = reflect.TypeFor[encoding.TextMarshaler]()
	textUnmarshaler = reflect.TypeFor[encoding.TextUnmarshaler]()
	protoMessage    = reflect.TypeFor[proto.Message]()
)

// shapes holds the shapes that are being built, by type, so that a type may contain itself.
type shapes map[reflect.Type]*shape

// of returns the shape of a type, or an error if its values wouldn't survive encoding and decoding. path names the
// field that has the type, for that error.
func (seen shapes) of(t reflect.Type, path string) (*shape, error) {
	if s := seen[t]; s != nil {
		return s, nil
	}
	s := &shape{t: t}
	seen[t] = s
	var err error
	s.form, err = formOf(t)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s can't be stored: %w", path, err)
	case s.form == pointer:
		s.elem, err = seen.of(t.Elem(), path)
	case s.form == list, s.form == dictionary:
		s.hasTextKeys = s.form == dictionary && reflect.PointerTo(t.Key()).Implements(textUnmarshaler)
		if elem := t.Elem(); elem.Kind() == reflect.Interface && elem.NumMethod() == 0 {
			s.elem = &shape{t: elem, form: dynamic}
		} else {
			s.elem, err = seen.of(elem, path+"[]")
		}
	case s.form == object:
		err = seen.addFields(s, t, nil, path)
		slices.SortFunc(s.fields, func(a, b field) int { return strings.Compare(a.name, b.name) })
	}
	if s.form == object || s.form == opaque {
		s.findParts(t, map[reflect.Type]bool{})
	}
	return s, err
}

func formOf(t reflect.Type) (form, error) {
	p := reflect.PointerTo(t)
	writes, reads := p.Implements(jsonMarshaler) || p.Implements(textMarshaler), p.Implements(jsonUnmarshaler) || p.Implements(textUnmarshaler)
	switch kind := t.Kind(); {
	case writes != reads:
		return 0, fmt.Errorf("%v has only one of the methods that write and read its JSON or text", t)
	case writes && hidesFields(t):
		return 0, fmt.Errorf("%v embeds a type that writes its own JSON, which would drop the other fields: give that field a name", t)
	case writes && borrowsFromPointer(t):
		return 0, fmt.Errorf("%v embeds a pointer to a type that writes its own JSON, which couldn't be read back: give that field a name", t)
	case writes, t == reflect.TypeFor[json.Number]():
		return opaque, nil
	case p.Implements(protoMessage):
		return 0, fmt.Errorf("%v is a protobuf message, which can only be a whole message or event: use Durable and Items to store one", t)
	case kind == reflect.Bool, kind == reflect.String, kind == reflect.Float32, kind == reflect.Float64, isInteger(kind):
		return scalar, nil
	case kind == reflect.Slice && t.Elem() == reflect.TypeFor[byte]():
		return binary, nil
	case kind == reflect.Slice, kind == reflect.Array:
		return list, nil
	case kind == reflect.Struct:
		return object, nil
	case kind == reflect.Pointer && t.Elem().Kind() != reflect.Pointer:
		return pointer, nil
	case kind == reflect.Map && isKey(t.Key()):
		return dictionary, nil
	case kind == reflect.Map:
		return 0, fmt.Errorf("the keys of %v must be strings or integers, or write and read their own text", t)
	}
	return 0, fmt.Errorf("JSON has no form from which a %v comes back", t)
}

func isInteger(kind reflect.Kind) bool { return kind >= reflect.Int && kind <= reflect.Uint64 }

// hidesFields reports whether a struct embeds a type with marshal methods, which would leave out the struct's other fields.
func hidesFields(t reflect.Type) bool {
	for i := 0; t.Kind() == reflect.Struct && t.NumField() > 1 && i < t.NumField(); i++ {
		if f, p := t.Field(i), reflect.PointerTo(t.Field(i).Type); f.Anonymous && (p.Implements(jsonMarshaler) || p.Implements(textMarshaler)) {
			return true
		}
	}
	return false
}

// addFields adds the fields of a struct and of those that it embeds, under the names that package json gives them.
func (seen shapes) addFields(s *shape, t reflect.Type, index []int, path string) error {
	for i := range t.NumField() {
		f, at := t.Field(i), append(slices.Clip(index), i)
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		embedded := f.Anonymous && name == ""
		name = cmp.Or(name, f.Name)
		var err error
		switch {
		case f.Tag.Get("json") == "-" || f.Name == "_":
		case embedded && f.Type.Kind() == reflect.Struct:
			err = seen.addFields(s, f.Type, at, path)
		case embedded && f.Type.Kind() == reflect.Pointer:
			err = fmt.Errorf("%s.%s can't be stored: embed the struct instead of a pointer, or give the field a name", path, f.Name)
		case !f.IsExported():
			err = fmt.Errorf(`%s.%s can't be stored, because it isn't exported: rename it, or tag it json:"-"`, path, f.Name)
		case !fieldName.MatchString(name):
			err = fmt.Errorf(`%s.%s can't be stored with the tag %q: want a name of letters, digits, _ and -`, path, f.Name, f.Tag.Get("json"))
		case s.field(name) != nil:
			err = fmt.Errorf("%s.%s can't be stored, because JSON can't tell it from the field %s", path, f.Name, s.field(name).name)
		default:
			var of *shape
			has := func(option string) bool { return slices.Contains(strings.Split(options, ","), option) }
			if of, err = seen.of(f.Type, path+"."+f.Name); err == nil && has("string") {
				of, err = of.inQuotes(path + "." + f.Name)
			}
			s.fields = append(s.fields, field{name, `"` + name + `":`, at, of, has("omitempty") || has("omitzero")})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// inQuotes returns the shape of a field with the tag option "string", which package json applies only to scalars.
func (s *shape) inQuotes(path string) (*shape, error) {
	switch kind := s.t.Kind(); {
	case s.form == scalar:
		return &shape{t: s.t, form: quoted}, nil
	case s.form == pointer && s.t.Name() == "" && s.elem != nil:
		elem, err := s.elem.inQuotes(path)
		return &shape{t: s.t, form: pointer, elem: elem}, err
	case s.form == opaque && (kind <= reflect.Float64 || kind == reflect.String):
		return nil, fmt.Errorf(`%s can't be stored with the option "string", because a %v writes itself: remove the option`, path, s.t)
	}
	return s, nil
}

// fieldNamed is like field, but takes the name as a JSON string with its quotes.
func (s *shape) fieldNamed(quoted []byte) *field {
	for i := range s.fields {
		if s.fields[i].name == string(quoted[1:len(quoted)-1]) {
			return &s.fields[i]
		}
	}
	return s.field(unquote(quoted))
}

var fieldName = regexp.MustCompile(`^[\pL\pN_-]+$`)

// field returns the field that package json would decode a name into, or nil.
func (s *shape) field(name string) *field {
	for i := range s.fields {
		if strings.EqualFold(s.fields[i].name, name) {
			return &s.fields[i]
		}
	}
	return nil
}

// Conflict reports whether two types are structs, or collections of structs, of which each has a field that
// the other lacks. Reading one as the other would succeed, with a wrong value. Types that have only gained or only
// lost fields may be versions of each other, and don't conflict. A form may be nil.
func Conflict(a, b Form) bool {
	if a == nil || b == nil || a == b || a.Check() != nil || b.Check() != nil {
		return false
	}
	x, y := a.layout().innermost(), b.layout().innermost()
	return x != nil && y != nil && x.exceeds(y) && y.exceeds(x)
}

// innermost follows pointers, lists and maps to the shape of their elements. For any other shape it returns s.
func (s *shape) innermost() *shape {
	for seen := map[*shape]bool{}; s != nil && s.elem != nil && !seen[s]; s = s.elem {
		seen[s] = true
	}
	return s
}

// exceeds reports whether s has a field that other lacks.
func (s *shape) exceeds(other *shape) bool {
	return slices.ContainsFunc(s.fields, func(f field) bool { return other.field(f.name) == nil })
}
