package indexes

import (
	"errors"
	"fmt"
	"strings"
)

// Span is a range of positions in an index. It includes From and excludes To.
type Span struct{ From, To string }

// Whole is the span that covers an entire index.
var Whole = Span{To: aboveTags}

// Contains reports whether a position is in the span.
func (s Span) Contains(position string) bool { return s.From <= position && position < s.To }

// After returns the part of the span that a query has yet to read once it has read position.
func (s Span) After(position string, descending bool) Span {
	if descending {
		return Span{s.From, position}
	}
	return Span{position + "\x00", s.To}
}

// Operator says how a [Condition] compares.
type Operator uint8

// The comparisons that a query can use.
const (
	Equal Operator = iota
	AtLeast
	Above
	AtMost
	Below
	StartsWith // has one value, a string
)

// Condition is a part of a query. Equal conditions apply to the first values of a tuple, in their order. All other
// conditions apply to the values that follow these.
type Condition struct {
	Operator Operator
	Values   []any
}

// SpanOf returns the range of an index whose entries meet all conditions of a query.
func SpanOf(conditions []Condition) (Span, error) {
	prefix, within := "", Whole
	var tag byte
	for _, c := range conditions {
		encoded, err := Encode(c.Values)
		switch {
		case err != nil:
			return Span{}, err
		case len(encoded) == 0:
			return Span{}, errors.New("a condition of the query has no value")
		case len(prefix)+len(encoded) > MaxTuple:
			return Span{}, fmt.Errorf("the values of the query have %d bytes, allowed are %d", len(prefix)+len(encoded), MaxTuple)
		case c.Operator == Equal:
			prefix += string(encoded)
		case tag != 0 && tag != encoded[0]:
			return Span{}, errors.New("the bounds of the query have different types")
		default:
			s := c.Operator.span(string(encoded))
			tag, within = encoded[0], Span{max(within.From, s.From), min(within.To, s.To)}
		}
	}
	return Span{prefix + within.From, prefix + within.To}, nil
}

// span returns the positions that satisfy the comparison with bound. It stays within the type of the bound, so that
// "below 5" doesn't find nil.
func (o Operator) span(bound string) Span {
	first, end := bound[:1], successor(bound[:1])
	switch o {
	case AtLeast:
		return Span{bound, end}
	case Above:
		return Span{bound + aboveTags, end}
	case AtMost:
		return Span{first, bound + aboveTags}
	case Below:
		return Span{first, bound}
	}
	open := strings.TrimSuffix(bound, "\x00\x01")
	return Span{open, successor(open)}
}

// successor returns the lowest string that sorts after all strings with the prefix. The prefix must begin with a type
// tag, so that it isn't all 0xff.
func successor(prefix string) string {
	next := []byte(prefix)
	for next[len(next)-1] == 0xff {
		next = next[:len(next)-1]
	}
	next[len(next)-1]++
	return string(next)
}
