package indexes

import (
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
	"unicode"

	"github.com/hupe1980/rivven-cluster/internal/text/spelling"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/table"
)

// Held is one encoded value from an index entry. It serves as a sample of the type that the index holds at that place
// in its tuples, so that an operator's text can be converted to this type. It is empty if the entry has fewer values.
type Held string

// HeldAt returns one value of the tuple at an index position. number counts from 0.
func HeldAt(position string, number int) Held {
	value, rest := cut(position)
	for range number {
		value, rest = cut(rest)
	}
	return Held(value)
}

// SpansToSample returns the ranges of an index in which to look for a sample entry that shows the type of
// a query's value, the best range first. equal lists the leading values that the query fixes, and isNext
// says that value directly follows them.
func SpansToSample(equal []any, value any, isNext bool) (spans []Span) {
	within := func(prefix string) Span { return Span{prefix, prefix + aboveTags} }
	prefix, _ := Encode(equal) // can't fail for the types that Parse returns
	encoded, _ := Encode([]any{value})
	if value == nil || len(prefix)+len(encoded) > MaxTuple {
		return nil
	}
	if ofType := string(prefix) + string(encoded[:1]); isNext {
		spans = append(spans, within(string(prefix)+string(encoded)), Span{ofType, successor(ofType)})
	}
	return append(spans, within(string(prefix)))
}

var uuidText = regexp.MustCompile(`^(?i:urn:uuid:)?\{?([[:xdigit:]]{8})-?([[:xdigit:]]{4})-?([[:xdigit:]]{4})-?([[:xdigit:]]{4})-?([[:xdigit:]]{12})\}?$`)

const uuidBytes = 16

// isUUID reports whether the value has 16 bytes that are no text. A UUID is stored as its bytes, like a string.
func (h Held) isUUID() bool {
	return h != "" && h[0] == tagText && len(table.Text(string(h[1:]))) == uuidBytes && isBinary(table.Text(string(h[1:])))
}

func isBinary(text string) bool {
	return strings.ContainsFunc(text, func(r rune) bool { return r == unicode.ReplacementChar || unicode.IsControl(r) && !unicode.IsSpace(r) })
}

// Convert converts an operator's text to the type of the sample h. value is what [Parse] has made of the text. An error
// names the expected type.
func (h Held) Convert(text string, value any, now time.Time) (any, error) {
	isQuoted := strings.HasPrefix(text, `"`) // a quoted text may be meant as raw bytes
	if unquoted, isString := value.(string); isString {
		text = unquoted
	}
	encoded, _ := Encode([]any{value})
	switch parts := uuidText.FindStringSubmatch(text); {
	case h.isUUID() && parts != nil:
		return hex.DecodeString(strings.Join(parts[1:], ""))
	case h.isUUID() && (!isQuoted || len(text) > uuidBytes && strings.Count(text, "-") == 4):
		return nil, errors.New("is a UUID: want one such as 123e4567-e89b-12d3-a456-426614174000")
	case h == "" || h[0] == tagNil || h[0] == encoded[0]:
		return value, nil
	case h[0] == tagText:
		return text, nil
	case h[0] == tagTime:
		at, err := spelling.Time(text, now)
		if err != nil || encoded[0] == tagNumber {
			return nil, fmt.Errorf("is a time: %w", spelling.ErrTime)
		}
		return at, nil
	case h[0] == tagNumber && number.MatchString(text):
		return parseNumber(text)
	case h[0] == tagNumber:
		return nil, errors.New("is a number: want one such as -1.5, with a duration in nanoseconds and an enum as its number")
	}
	return nil, errors.New("is a bool: want true or false")
}

// CheckPrefix returns an error if a search for the prefix text makes no sense for the type of the sample h.
func (h Held) CheckPrefix(text string) error {
	if h == "" || h[0] == tagNil || h[0] == tagText && (!h.isUUID() || strings.Trim(text, "0123456789abcdefABCDEF-") != "") {
		return nil
	}
	return errors.New("is no string: give a lower and an upper bound instead")
}

// ShownAt is like [TextsAt], but formats UUIDs in their usual form with dashes, which [Held.Convert] accepts.
func ShownAt(position string) []string {
	texts := TextsAt(position)
	for i := range texts {
		if held := HeldAt(position, i); held.isUUID() {
			b := table.Text(string(held[1:]))
			texts[i] = fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
		}
	}
	return texts
}
