package plain

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Zero fields aren't stored, so a value alone doesn't show whether a field was renamed. A reader with the
// field Amount may find {"Cents":500} after a rename, or after the rollback of a program that added Cents and
// had an Amount of 0. The two cases differ in whether the writer's type had both fields.

// Layout says which fields a type has. It consists of a short hash of each field's path, in sorted order, and is stored.
type Layout string

const (
	tokenBytes = 4
	// MaxLayoutFields is the most fields that a type with a Layout can have.
	MaxLayoutFields = 512
)

// LayoutOf returns the layout of a type. It is empty for a nil form, and for a type with no fields or too many.
func LayoutOf(form Form) Layout {
	if form == nil {
		return ""
	}
	return outlineOf(form).layout
}

func newLayout(fields []Field) Layout {
	var tokens []string
	for _, f := range fields[1:] { // the first is the type itself
		tokens = append(tokens, tokenOf(f.Path))
	}
	if len(tokens) > MaxLayoutFields {
		return ""
	}
	slices.Sort(tokens)
	return Layout(strings.Join(tokens, ""))
}

func tokenOf(path string) string {
	sum := crc32.ChecksumIEEE([]byte(strings.ToLower(path)))
	return base64.URLEncoding.EncodeToString([]byte{byte(sum >> 24), byte(sum >> 16 & 0xff), byte(sum >> 8 & 0xff)})
}

func (l Layout) has(path string) bool {
	for token := tokenOf(path); len(l) >= tokenBytes; l = l[tokenBytes:] {
		if string(l[:tokenBytes]) == token {
			return true
		}
	}
	return false
}

// Misreading describes a stored field that the reading program seems to have renamed, and would therefore read as zero.
type Misreading struct {
	Stored, Instead string
	// IsCertain says that no type which had Stored also had Instead. Otherwise the writer's type is unknown.
	IsCertain bool
}

// String describes the problem as a sentence without a subject. Callers put the value's name before it.
func (m *Misreading) String() string {
	if m.IsCertain {
		return fmt.Sprintf("has the field %.100s, and this program has %s instead: keep the stored name with a json tag, or keep both fields", m.Stored, m.Instead)
	}
	return fmt.Sprintf("has the field %.100s, which this program doesn't know: if it was renamed to %s, it reads as zero", m.Stored, m.Instead)
}

// Misread returns nil unless a text has a field that seems to be renamed in form. writers are the layouts of
// the types that may have written it. Types that have only gained or only lost fields read each other.
func Misread(form Form, text []byte, writers ...Layout) *Misreading {
	r := reading{outline: outlineOf(form), writers: writers}
	return r.read(text)
}

func (r *reading) read(text []byte) *Misreading {
	if len(r.fields) < 2 {
		return nil
	}
	var value any
	_ = json.Unmarshal(text, &value) // invalid JSON is reported when the value is decoded
	r.paths, r.harmless = map[*shape]string{}, map[string]bool{}
	r.visit(r.shape, "", value)
	return r.found
}

// reading looks for the members of a value that a type has no field for.
type reading struct {
	*outline
	writers  []Layout
	paths    map[*shape]string // the path of each shape that is being visited
	harmless map[string]bool   // the paths of unknown fields that proved not to be renamed
	found    *Misreading
	// tellsScalarsApart rules out a rename between different JSON scalars, such as a stored string and a numeric field.
	tellsScalarsApart bool
}

func (r *reading) visit(s *shape, path string, value any) {
	if value == nil || r.found != nil && r.found.IsCertain {
		return
	}
	if first, isRecursive := r.paths[s]; isRecursive {
		path = first
	} else {
		r.paths[s] = path
		defer delete(r.paths, s)
	}
	elements, _ := value.([]any)
	present, _ := value.(map[string]any)
	switch s.form {
	case pointer:
		r.visit(s.elem, path, value)
	case list:
		for _, element := range elements {
			r.visit(s.elem, path, element)
		}
	case dictionary, object:
		for _, name := range slices.Sorted(maps.Keys(present)) {
			switch f := s.field(name); {
			case s.form == dictionary:
				r.visit(s.elem, path, present[name])
			case f != nil:
				r.visit(f.shape, below(path, f.name), present[name])
			default:
				r.judge(s, path, name, present)
			}
		}
	}
}

// judge decides whether an unknown member of an object looks like a field that this program has renamed.
func (r *reading) judge(s *shape, path, name string, present map[string]any) {
	stored, instead := below(path, name), ""
	if r.harmless[stored] {
		return
	}
	for _, writer := range r.writers {
		if !writer.has(stored) {
			continue
		}
		i := slices.IndexFunc(r.fields, func(f Field) bool {
			return f.Path != "" && !writer.has(f.Path) && (!r.tellsScalarsApart || !isOtherScalar(f, present[name]))
		})
		if i < 0 {
			r.harmless[stored] = true
			return
		}
		instead = r.fields[i].Path
	}
	if instead != "" {
		r.found = &Misreading{stored, instead, true}
	}
	for _, f := range s.fields {
		if r.found == nil && present[f.name] == nil && f.couldHold(present[name]) {
			r.found = &Misreading{Stored: stored, Instead: below(path, f.name)}
		}
	}
}

// isOtherScalar reports whether a field and a decoded value are different sorts of scalar: text, number or boolean.
func isOtherScalar(f Field, value any) bool {
	isText, isBoolean := f.Form == "string", f.Form == "boolean"
	isNumber := slices.Contains([]string{"int", "uint", "float"}, strings.TrimRight(f.Form, "0123456789"))
	switch v := value.(type) {
	case string:
		_, err := strconv.ParseFloat(v, 64) // protobuf JSON writes 64-bit integers as strings
		return isBoolean || isNumber && err != nil
	case float64:
		return isText || isBoolean
	case bool:
		return isText || isNumber
	}
	return false
}

// couldHold reports whether the shape is stored as the same sort of JSON as a value.
func (s *shape) couldHold(value any) bool {
	kind := reflect.ValueOf(value).Kind()
	switch s.form {
	case pointer:
		return s.elem.couldHold(value)
	case list:
		return kind == reflect.Slice
	case dictionary, object:
		return kind == reflect.Map
	case scalar:
		return kind == s.t.Kind() || kind == reflect.Float64 && s.t.Kind() != reflect.String && s.t.Kind() != reflect.Bool
	default:
		return true
	}
}
