package plain

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/internal/text/jsonsplit"
)

// survey looks at a valid text before it is decoded. It sums the memory that decoding takes, and if it is
// strict, finds what package json would drop or change silently.
type survey struct {
	cursor
	isStrict bool

	bytes int
	// mayHaveUnknown says that the text has a field which the type lacks, or may have one within a type with its own
	// unmarshaler.
	mayHaveUnknown bool
}

// The memory that a decoded value takes in addition to the size of its type, in bytes.
const (
	entryCost   = 48 // for each entry of a map
	mapCost     = 8  // not bytes, but the entries that even the smallest map allocates
	dynamicCost = 48 // for a value in an interface, or in a type with its own unmarshaler
)

// untyped stands for the shape of an unknown field.
var untyped = &shape{t: reflect.TypeFor[struct{}](), form: opaque}

// checkText returns an error if untrusted JSON is invalid, too deep or too large, or if decoding would silently change
// it. With a nil shape it checks only the syntax and the depth.
func checkText(s *shape, text []byte) error {
	switch {
	case !utf8.Valid(text):
		return &fault{"it", "is not UTF-8"}
	case !json.Valid(text):
		return json.Unmarshal(text, new(json.RawMessage)) // only to get an error that says what is wrong
	case IsTooDeep(text):
		return &fault{"it", fmt.Sprintf("is nested more than %d times", maxTextDepth)}
	case s == nil:
		return nil
	case (s.form == scalar || s.form == object) && string(bytes.TrimSpace(text)) == "null":
		return fmt.Errorf("null is no %v", s.t) // package json would take it for the zero value
	}
	v := survey{cursor: cursor{text: text}, isStrict: true}
	if f := v.value(s); f != nil {
		return f.within(nameOf(s.t))
	}
	if v.bytes > maxDecoded {
		return fmt.Errorf("decoding it would take more than %d MiB: send fewer values at once", maxDecoded>>20)
	}
	return nil
}

func surveyOf(s *shape, text []byte) survey {
	v := survey{cursor: cursor{text: text}}
	_ = v.value(s) // only a strict survey finds faults
	return v
}

func (v *survey) value(s *shape) *fault {
	switch {
	case s.isVerbatim():
		start := v.at
		v.skip()
		v.bytes += v.at - start
		return nil
	case s.form == pointer && v.peek() != 'n':
		v.bytes += s.elem.size()
		return v.value(s.elem)
	case !v.isAtContainer():
		return v.leaf(s, v.token())
	}
	v.mayHaveUnknown = v.mayHaveUnknown || s.form == opaque
	if isObject := v.enter(); isObject {
		return v.members(s)
	}
	return v.elements(s)
}

func (v *survey) leaf(s *shape, token []byte) *fault {
	isString := token[0] == '"'
	if isString {
		v.bytes += len(token)
	}
	switch {
	case !v.isStrict:
	case isString && s != untyped && jsonsplit.LeadingString(token) == nil:
		return &fault{why: "has half of a surrogate pair"}
	case !isString && s.form == dynamic && isRounded(string(token)):
		return &fault{why: fmt.Sprintf("is %.30s, which a float64 can't hold exactly: send it as a string", token)}
	}
	return nil
}

// isRounded reports whether a token is a whole number that a float64 would round.
func isRounded(token string) bool {
	number, err := strconv.ParseFloat(token, 64)
	return err == nil && !strings.ContainsAny(token, ".eE") && strconv.FormatFloat(number, 'f', -1, 64) != token
}

// inner returns the shape of the elements of a container other than a struct, and the bytes that each decoded element takes.
func (s *shape) inner() (_ *shape, bytes int) {
	switch {
	case s.form == dictionary:
		return s.elem, s.elem.size() + entryCost
	case s.form == list && s.t.Kind() == reflect.Slice:
		return s.elem, s.elem.size()
	case s.form == list:
		return s.elem, 0
	case s.form == dynamic || s.form == opaque && s != untyped:
		return s, max(dynamicCost, s.largestPart)
	}
	return untyped, 0
}

func (v *survey) elements(s *shape) *fault {
	elem, cost := s.inner()
	for i := 0; v.more(); i++ {
		v.bytes += cost
		if v.isStrict && s.form == list && s.t.Kind() == reflect.Array && i == s.t.Len() {
			return &fault{why: fmt.Sprintf("has more than %d elements", i)}
		}
		if f := v.value(elem); f != nil {
			return f.within(fmt.Sprintf("[%d]", i))
		}
	}
	return nil
}

func (v *survey) members(s *shape) *fault {
	seen := map[string]bool{}
	for i := 0; v.more(); i++ {
		quoted := v.token()
		name, of := v.member(s, quoted, i)
		if v.isStrict && s != untyped {
			if seen[name] {
				return &fault{why: fmt.Sprintf("has %.50q twice", name)}
			}
			if f := v.leaf(s, quoted); f != nil {
				return f
			}
			seen[name] = true
		}
		if f := v.value(of); f != nil {
			return f.within(fmt.Sprintf(".%.50s", strings.Trim(strconv.Quote(name), `"`)))
		}
	}
	return nil
}

// member adds the memory of an object's member, and returns the member's canonical name and the shape of its value.
func (v *survey) member(s *shape, quoted []byte, number int) (string, *shape) {
	if s.form == object {
		if f := s.fieldNamed(quoted); f != nil {
			return f.name, f.shape
		}
		v.mayHaveUnknown = true
		return unquote(quoted), untyped
	}
	of, cost := s.inner()
	switch {
	case s.form == opaque && s != untyped:
		v.bytes += dynamicCost // the member is probably a struct's field
	case number == 0:
		v.bytes += cost + mapCost*min(cost, 2*entryCost)
	default:
		v.bytes += cost
	}
	if !v.isStrict {
		return "", of
	}
	return s.nameOf(unquote(quoted)), of
}
