package plain

import (
	"math"
	"strings"
	"unicode/utf8"
)

// tokens reads the tokens of an unchecked text. It gives up unless they are spelled as the encoder spells them.
type tokens struct {
	text   []byte
	at     int
	gaveUp bool
}

func (t *tokens) require(ok bool) {
	if !ok {
		t.gaveUp = true
	}
}

// peek returns the next byte, or 0 at the end.
func (t *tokens) peek() byte {
	if t.at < len(t.text) {
		return t.text[t.at]
	}
	return 0
}

func (t *tokens) isAt(word string) bool {
	rest := t.text[t.at:]
	return len(rest) >= len(word) && string(rest[:len(word)]) == word
}

// isBefore reports whether there is more to read before a closing bracket.
func (t *tokens) isBefore(closing byte) bool { return !t.gaveUp && t.peek() != closing }

func (t *tokens) expect(c byte) {
	if t.peek() == c {
		t.at++
	} else {
		t.gaveUp = true
	}
}

func (t *tokens) expectWord(word string) {
	for i := range len(word) {
		t.expect(word[i])
	}
}

// separator consumes the comma before each element but the first.
func (t *tokens) separator(index int) {
	if index > 0 {
		t.expect(',')
	}
}

func (t *tokens) unsigned() (n uint64) {
	start := t.at
	for ; t.peek()-'0' <= 9; t.at++ {
		next := n*10 + uint64(t.peek()-'0')
		t.require(n <= math.MaxUint64/10 && next >= n)
		n = next
	}
	t.require(t.at == start+1 || t.at > start && t.text[start] != '0')
	return n
}

func (t *tokens) signed() int64 {
	if t.peek() != '-' {
		n := t.unsigned()
		t.require(n <= math.MaxInt64)
		return int64(n)
	}
	t.at++
	n := t.unsigned()
	t.require(n > 0 && n <= -math.MinInt64)
	return -int64(n)
}

// needsEscape says for each byte whether the encoder escapes it in a string.
var needsEscape = func() (table [256]bool) {
	for c := range table {
		table[c] = c < ' ' || c == '"' || c == '\\'
	}
	return table
}()

// unquoted consumes a JSON string and returns its content, which may share memory with the input.
func (t *tokens) unquoted() (content []byte) {
	t.expect('"')
	content = t.unescaped()
	for !t.gaveUp && t.peek() == '\\' {
		content = append(content, t.escape())
		content = append(content, t.unescaped()...)
	}
	t.expect('"')
	return content
}

// unescaped returns the bytes up to the next escape or quote. Appending to them makes a copy.
func (t *tokens) unescaped() []byte {
	rest, n, bits := t.text[t.at:], 0, byte(0)
	for ; n < len(rest) && !needsEscape[rest[n]]; n++ {
		bits |= rest[n]
	}
	t.at += n
	t.require(bits < utf8.RuneSelf || utf8.Valid(rest[:n]))
	return rest[:n:n]
}

func (t *tokens) escape() byte {
	t.expect('\\')
	switch c := t.peek(); c {
	case '"', '\\':
		t.at++
		return c
	case 'n':
		t.at++
		return '\n'
	}
	t.expectWord("u00")
	c := t.hexDigit()<<4 | t.hexDigit()
	t.require(c < ' ' && c != '\n')
	return c
}

func (t *tokens) hexDigit() byte {
	const digits = "0123456789abcdef"
	n := max(strings.IndexByte(digits, t.peek()), 0)
	t.expect(digits[n])
	return byte(n)
}

// anyValue consumes the next JSON value and returns its text. The caller has to check that the text is valid.
func (t *tokens) anyValue() []byte {
	rest, n, depth, inString := t.text[t.at:], 0, 0, false
	for ; n < len(rest); n++ {
		c := rest[n]
		if !inString && depth == 0 && (c == ',' || c == '}' || c == ']' || c <= ' ') {
			break
		}
		switch {
		case c == '"':
			inString = !inString
		case c == '\\' && n+1 < len(rest):
			n++
		case inString:
		case c == '{' || c == '[':
			depth++
			t.require(depth < maxDepth)
		case c == '}' || c == ']':
			depth--
		}
	}
	t.at += n
	return rest[:n]
}
