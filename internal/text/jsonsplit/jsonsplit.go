// Package jsonsplit cuts JSON into its parts without decoding or copying them. An import passes on
// most of each line as it is, and package json would spend most of the import's time looking at it
// byte by byte.
package jsonsplit

import (
	"bytes"
	"encoding/binary"
	"iter"
	"strconv"
)

// maxDepth is that of package json.
const maxDepth = 10000

// Valid is json.Valid.
func Valid(text []byte) bool {
	s := scanner{text: text}
	return s.value(0) && s.peek() == end
}

// Members iterates over the members of the object that text begins with. Names have their quotes.
// It ends at the first syntax error, so call [Valid] if that matters.
func Members(text []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		if s := (scanner{text: text}); s.peek() == '{' {
			s.container(0, yield)
		}
	}
}

// Elements is [Members] for an array.
func Elements(text []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		if s := (scanner{text: text}); s.peek() == '[' {
			s.container(0, func(_, value []byte) bool { return yield(value) })
		}
	}
}

// Plain returns the content of a valid value if that is a string without escapes.
func Plain(value []byte) (content []byte, ok bool) {
	if len(value) < 2 || value[0] != '"' || bytes.IndexByte(value, '\\') >= 0 {
		return nil, false
	}
	return value[1 : len(value)-1], true
}

// LeadingString returns the valid JSON string at the start of b, or nil if it has half of a surrogate pair.
// Package json would replace that with another character.
func LeadingString(b []byte) []byte {
	wantLow := false
	for i := 1; ; i++ {
		c := b[i]
		var unit uint64
		if c == '\\' {
			if i++; b[i] == 'u' {
				unit, _ = strconv.ParseUint(string(b[i+1:i+5]), 16, 16)
				i += 4
			}
		}
		if isLow := unit&0xfc00 == 0xdc00; isLow != wantLow {
			return nil
		}
		wantLow = unit&0xfc00 == 0xd800
		if c == '"' {
			return b[:i+1]
		}
	}
}

// scanner follows the grammar of RFC 8259. Its methods report whether they found what they name.
type scanner struct {
	text []byte
	at   int
}

const end = -1

// peek skips white space, and returns the next byte or end.
func (s *scanner) peek() int {
	for ; s.at < len(s.text); s.at++ {
		if c := s.text[s.at]; c != ' ' && c != '\t' && c != '\r' && c != '\n' {
			return int(c)
		}
	}
	return end
}

// token skips white space and c.
func (s *scanner) token(c byte) bool { return s.peek() == int(c) && s.oneOf(string(c)) }

// oneOf skips the next byte if it is in set.
func (s *scanner) oneOf(set string) bool {
	for i := 0; i < len(set) && s.at < len(s.text); i++ {
		if s.text[s.at] == set[i] {
			s.at++
			return true
		}
	}
	return false
}

func (s *scanner) value(depth int) bool {
	switch s.peek() {
	case '{', '[':
		return depth < maxDepth && s.container(depth, nil)
	case '"':
		return s.string()
	case 't':
		return s.word("true")
	case 'f':
		return s.word("false")
	case 'n':
		return s.word("null")
	}
	return s.number()
}

// container skips an object or an array. visit may be nil.
func (s *scanner) container(depth int, visit func(name, value []byte) bool) bool {
	isObject, closing := s.text[s.at] == '{', byte(']')
	if isObject {
		closing = '}'
	}
	s.at++
	if s.token(closing) {
		return true
	}
	for {
		var name []byte
		if isObject {
			if s.peek() != '"' {
				return false
			}
			start := s.at
			if !s.string() {
				return false
			}
			name = s.text[start:s.at]
			if !s.token(':') {
				return false
			}
		}
		s.peek()
		start := s.at
		if !s.value(depth+1) || visit != nil && !visit(name, s.text[start:s.at:s.at]) {
			return false
		}
		if !s.token(',') {
			return s.token(closing)
		}
	}
}

func (s *scanner) word(w string) bool {
	if len(s.text)-s.at < len(w) || string(s.text[s.at:s.at+len(w)]) != w {
		return false
	}
	s.at += len(w)
	return true
}

func (s *scanner) number() bool {
	s.oneOf("-")
	if !s.oneOf("0") && !s.digits() {
		return false
	}
	if s.oneOf(".") && !s.digits() {
		return false
	}
	if s.oneOf("eE") {
		s.oneOf("+-")
		return s.digits()
	}
	return true
}

func (s *scanner) digits() bool {
	start := s.at
	for s.at < len(s.text) && '0' <= s.text[s.at] && s.text[s.at] <= '9' {
		s.at++
	}
	return s.at > start
}

func (s *scanner) string() bool {
	for s.at++; ; {
		s.at += ordinary(s.text[s.at:])
		if s.oneOf(`"`) {
			return true
		}
		if !s.oneOf(`\`) || !s.escape() {
			return false
		}
	}
}

// escape skips what follows a backslash.
func (s *scanner) escape() bool {
	const hex = "0123456789abcdefABCDEF"
	if s.oneOf("u") {
		for range 4 {
			if !s.oneOf(hex) {
				return false
			}
		}
		return true
	}
	return s.oneOf(`"\/bfnrt`)
}

// ordinary returns how many bytes come before the first quote, backslash or control character.
func ordinary(text []byte) (n int) {
	// Eight bytes at a time: (x - c*ones) &^ x has one of the high bits set exactly if x has a byte below c.
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	for ; n+8 <= len(text); n += 8 {
		word := binary.LittleEndian.Uint64(text[n:])
		quotes, backslashes := word^('"'*ones), word^('\\'*ones)
		if ((word-' '*ones)&^word|(quotes-ones)&^quotes|(backslashes-ones)&^backslashes)&highBits != 0 {
			break
		}
	}
	for n < len(text) && text[n] >= ' ' && text[n] != '"' && text[n] != '\\' {
		n++
	}
	return n
}
