package footprint

import (
	"bytes"
	"encoding/json"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// dynamicCost is the memory of a google.protobuf.Value in bytes. Its Struct or ListValue takes as much again.
const dynamicCost = 80

// OfJSON estimates the bytes that protojson allocates to decode text with the given recursion limit.
func OfJSON(d protoreflect.MessageDescriptor, text []byte, recursionLimit int) int {
	// Each level of nested messages takes up to two levels of JSON. The margin leaves the exact limit to the decoder.
	s := scanner{text: text, meter: meter{depth: 2*recursionLimit + 8}}
	s.value(shapeOf(d))
	return s.total
}

// scanner walks through JSON. It must accept all that protojson accepts, and may accept more.
type scanner struct {
	meter
	text []byte // the input that is left
}

// peek returns the first byte of the next token, or 0 at the end. Commas and colons are no tokens.
func (s *scanner) peek() byte {
	for i, c := range s.text {
		if c > ' ' && c != ',' && c != ':' {
			s.text = s.text[i:]
			return c
		}
	}
	s.text = nil
	return 0
}

// token removes the token that peek has found, and returns it. A string has its quotes.
func (s *scanner) token() []byte {
	text, end := s.text, 1
	switch {
	case len(text) == 0:
		return nil
	case text[0] == '"':
		end = stringLength(text)
	case !isDelimiter(text[0]):
		for end < len(text) && !isDelimiter(text[end]) {
			end++
		}
	}
	s.text = text[end:]
	return text[:end]
}

// stringLength returns the length of the string that text begins with, or of text if it doesn't end.
func stringLength(text []byte) int {
	for end := 1; ; {
		i := bytes.IndexByte(text[end:], '"')
		if i < 0 {
			return len(text)
		}
		before := text[end : end+i]
		end += i + 1
		if backslashes := len(before) - len(bytes.TrimRight(before, `\`)); backslashes%2 == 0 {
			return end
		}
	}
}

func isDelimiter(c byte) bool {
	return c <= ' ' || c == ',' || c == ':' || c == '"' || c == '{' || c == '}' || c == '[' || c == ']'
}

// more reports whether the open object or array has another element. If not, it consumes the closing bracket.
func (s *scanner) more() bool {
	c := s.peek()
	if c == '}' || c == ']' {
		s.token()
		return false
	}
	return c != 0 && !s.exceeded()
}

// unquote returns the content of a JSON string, without quotes and escapes.
func unquote(token []byte) []byte {
	if bytes.IndexByte(token, '\\') < 0 {
		return bytes.Trim(token, `"`)
	}
	var text string
	_ = json.Unmarshal(token, &text) // protojson reports an invalid string later
	return []byte(text)
}

// value adds the memory of the next JSON value, which is a message of the given shape or an array of such messages. If
// the shape is nil, the value is a scalar, an array of scalars, or something that the decoder refuses.
func (s *scanner) value(of *shape) {
	if s.depth < 0 {
		s.text = nil // the decoder ends at its recursion limit
	}
	c := s.peek()
	token := s.token()
	s.total += valueCost + len(token)
	switch {
	case of == nil:
	case of.form == asDynamic && (c == '{' || c == '['):
		s.total += 2 * dynamicCost
	case of.form == asDynamic:
		s.total += dynamicCost
	case of.form == asPaths:
		s.total += of.size + 2*valueCost*bytes.Count(unquote(token), []byte(","))
	case c != '[':
		s.total += of.size
	}
	switch c {
	case '[':
		s.enter(nil)
		for s.more() {
			s.value(of)
		}
		s.leave(nil)
	case '{':
		s.enter(of)
		s.object(of)
		s.leave(of)
	}
}

// object adds the memory of an object's members, after its opening brace was read.
func (s *scanner) object(of *shape) {
	switch {
	case of == nil || of.form == asDynamic:
		s.entries(of)
	case of.form == asAny:
		s.packed()
	default:
		s.fields(of)
	}
}

func (s *scanner) entries(values *shape) {
	for s.more() {
		s.total += entryCost + len(s.token())
		s.value(values)
	}
}

func (s *scanner) fields(of *shape) {
	for s.more() {
		switch f := of.field(unquote(s.token())); {
		case f == nil:
			s.value(nil)
		case f.IsMap() && s.peek() == '{':
			s.token()
			s.total += entryCost
			s.entries(shapeOf(f.MapValue().Message()))
		default:
			s.value(shapeOf(f.Message()))
		}
	}
}

// field returns the field or extension with a JSON name, or nil if it is unknown.
func (s *shape) field(name []byte) protoreflect.FieldDescriptor {
	if f, ok := s.fields[string(name)]; ok || !bytes.HasPrefix(name, []byte("[")) {
		return f
	}
	extension, err := protoregistry.GlobalTypes.FindExtensionByName(protoreflect.FullName(strings.Trim(string(name), "[]")))
	if err != nil {
		return nil
	}
	return extension.TypeDescriptor()
}

// packed adds the memory of a google.protobuf.Any, after its opening brace was read.
func (s *scanner) packed() {
	inner := s.findType()
	if inner == nil {
		s.entries(nil)
		return
	}
	s.total += inner.size
	if inner.form == asObject {
		s.fields(inner)
		return
	}
	for s.more() { // a well-known type with special JSON is in the member "value"
		if string(unquote(s.token())) == "value" {
			s.value(inner)
		} else {
			s.value(nil)
		}
	}
}

// findType looks ahead for the "@type" of the current Any. The decoder also scans to the end of the object, and later
// encodes the content again. Both costs are added to the total, which also bounds this search.
func (s *scanner) findType() (inner *shape) {
	ahead := scanner{text: s.text}
	for depth, isName := 1, true; depth > 0 && !s.exceeded(); {
		c := ahead.peek()
		token := ahead.token()
		s.total += valueCost + 2*len(token)
		switch {
		case c == 0:
			return inner
		case c == '{' || c == '[':
			depth++
		case c == '}' || c == ']':
			depth--
		case depth == 1 && isName && string(unquote(token)) == "@type" && ahead.peek() == '"':
			url := ahead // a copy, so that the next iteration still reads this token
			inner = packedShape(string(unquote(url.token())))
		}
		if depth == 1 {
			isName = !isName
		}
	}
	return inner
}
