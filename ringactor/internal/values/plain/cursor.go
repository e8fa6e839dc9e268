package plain

import (
	"bytes"
	"encoding/json"
)

// cursor walks once through a text that is known to be valid JSON.
type cursor struct {
	text []byte
	at   int
}

// peek returns the first byte of the next value, name or closing bracket.
func (c *cursor) peek() byte {
	for c.text[c.at] <= ' ' || c.text[c.at] == ',' || c.text[c.at] == ':' {
		c.at++
	}
	return c.text[c.at]
}

func (c *cursor) isAtContainer() bool { return c.peek() == '{' || c.peek() == '[' }

// enter consumes an opening bracket, and reports whether it opens an object.
func (c *cursor) enter() bool {
	isObject := c.peek() == '{'
	c.at++
	return isObject
}

// more reports whether the container has a further member or element. If not, it passes the closing bracket.
func (c *cursor) more() bool {
	if next := c.peek(); next != '}' && next != ']' {
		return true
	}
	c.at++
	return false
}

// token consumes and returns the next member name or scalar value.
func (c *cursor) token() []byte {
	isString, start := c.peek() == '"', c.at
	for c.at++; c.at < len(c.text); c.at++ {
		switch next := c.text[c.at]; {
		case isString && next == '\\':
			c.at++
		case isString && next == '"':
			c.at++
			return c.text[start:c.at]
		case !isString && (next <= ' ' || next == ',' || next == '}' || next == ']'):
			return c.text[start:c.at]
		}
	}
	return c.text[start:]
}

// skip consumes the next value, and returns its depth of nesting.
func (c *cursor) skip() (depth int) {
	if !c.isAtContainer() {
		c.token()
		return 0
	}
	for c.enter(); c.more(); {
		depth = max(depth, c.skip())
	}
	return depth + 1
}

// IsTooDeep reports whether a valid text is nested so deeply that it can't be embedded in another JSON text.
func IsTooDeep(text []byte) bool { return isDeeperThan(text, maxTextDepth+wrappingDepth) }

func isDeeperThan(text []byte, limit int) bool {
	return len(text) > 2*limit && bytes.Count(text, []byte("["))+bytes.Count(text, []byte("{")) > limit && (&cursor{text: text}).skip() > limit
}

func unquote(quoted []byte) (text string) {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return string(quoted[1 : len(quoted)-1])
	}
	var escaped string
	_ = json.Unmarshal(quoted, &escaped) // the string is known to be valid JSON
	return escaped
}
