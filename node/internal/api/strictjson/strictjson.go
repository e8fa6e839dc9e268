// Package strictjson decodes JSON that users write, and refuses what encoding/json would drop or
// change silently.
package strictjson

import (
	"bytes"
	"encoding/json"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/internal/text/jsonsplit"
	"github.com/hupe1980/rivven-cluster/internal/text/textfile"
)

// maxValues is several times what the largest valid text has: a transaction, or a keep-alive of
// 1,000 leases. Without a limit, each three bytes of an array could become a whole struct.
const maxValues = 4096

// ErrTooManyValues is the error for a text that is refused before it is decoded.
var ErrTooManyValues = errors.New("send fewer at once")

// NumberList marks a type whose only list is one of numbers. The size of the text bounds its memory, so it
// may have any number of values.
type NumberList interface{ ListsOnlyNumbers() }

// LongList is a type whose valid texts may have more values than others.
type LongList interface{ MaxValues() int }

// Decode refuses too many values, invalid UTF-8, unknown and repeated fields, and halves of
// surrogate pairs. Its errors begin with what, such as "body". out must have no maps.
func Decode(what string, b []byte, out any) error {
	b = textfile.TrimMark(b)
	if bytes.HasPrefix(b, []byte("\xff\xfe")) || bytes.HasPrefix(b, []byte("\xfe\xff")) || bytes.IndexByte(b[:min(len(b), 2)], 0) >= 0 {
		return fmt.Errorf("%s is UTF-16 or UTF-32: convert it to UTF-8", what)
	}
	if !utf8.Valid(b) {
		return fmt.Errorf("%s is not UTF-8: give bytes as base64, in value_base64", what)
	}
	most := maxValues
	if long, ok := out.(LongList); ok {
		most = long.MaxValues()
	}
	if _, exempt := out.(NumberList); !exempt && hasMoreValues(b, most) {
		return fmt.Errorf("%s has more than %d values: %w", what, most, ErrTooManyValues)
	}
	if err := decode(b, out); err != nil {
		if !json.Valid(b) {
			return syntaxError(what, b)
		}
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
			return fmt.Errorf("%s: the field %s can't be %.60s", what, wrong.Field, withArticle(wrong.Value))
		}
		return fmt.Errorf("%s: %w", what, err)
	}
	return checkLossless(what, b)
}

// hasMoreValues counts the commas outside strings.
func hasMoreValues(b []byte, most int) bool {
	if bytes.Count(b, []byte(",")) < most {
		return false
	}
	commas, inString := 0, false
	for i := 0; i < len(b) && commas < most; i++ {
		switch {
		case b[i] == '"':
			inString = !inString
		case b[i] == '\\':
			i++
		case b[i] == ',' && !inString:
			commas++
		}
	}
	return commas == most
}

// withArticle completes the JSON package's description of a value, such as "number -1".
func withArticle(value string) string {
	switch {
	case strings.Contains(value, " "):
		return "the " + value
	case value == "array" || value == "object":
		return "an " + value
	}
	return "a " + value
}

func syntaxError(what string, b []byte) error {
	err := json.Unmarshal(b, new(json.RawMessage))
	if wrong, ok := errors.AsType[*json.SyntaxError](err); ok {
		line := 1 + bytes.Count(b[:max(wrong.Offset-1, 0)], []byte("\n"))
		return fmt.Errorf("%s is not valid JSON: line %d: %w", what, line, err)
	}
	return fmt.Errorf("%s is not valid JSON: %w", what, err)
}

func decode(b []byte, out any) error {
	if own, ok := out.(json.Unmarshaler); ok && json.Valid(b) {
		return own.UnmarshalJSON(b) // it is strict itself, and the decoder would parse the text twice
	}
	return jsonv2.Unmarshal(b, out, json.DefaultOptionsV1(), jsonv2.RejectUnknownMembers(true))
}

// checkLossless refuses valid JSON with a field that occurs twice in an object, or with half of a
// surrogate pair. The JSON package's own tokenizer would copy every value.
func checkLossless(what string, b []byte) error {
	var text []byte    // the last string, with its quotes
	var names []string // of the fields of the open objects
	var starts []int   // in names, for each open object
	for i := 0; i < len(b); i++ {
		switch b[i] {
		case '{':
			starts = append(starts, len(names))
		case '}':
			names = names[:starts[len(starts)-1]]
			starts = starts[:len(starts)-1]
		case '"':
			if text = jsonsplit.LeadingString(b[i:]); text == nil {
				return fmt.Errorf("%s has half of a surrogate pair: give bytes as base64, in value_base64", what)
			}
			i += len(text) - 1
		case ':':
			name, _ := strconv.Unquote(string(text)) // Go can read the names of all known fields
			if slices.ContainsFunc(names[starts[len(starts)-1]:], func(seen string) bool { return strings.EqualFold(seen, name) }) {
				return fmt.Errorf("%s has the field %.50q twice", what, strings.ToLower(name))
			}
			names = append(names, name)
		}
	}
	return nil
}
