package spool

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// valueBytes is the memory of a field without its text.
const valueBytes = 64

// copier copies and measures the values of a line. The caller may change them before the line is written.
type copier struct{ bytes int }

func (c *copier) value(v any) any {
	switch v := v.(type) {
	case nil, time.Time:
		return v
	case string:
		c.bytes += len(v)
		return v
	case error:
		c.bytes += len(fmt.Sprint(v)) // which survives a nil pointer
		return v
	case []byte:
		c.bytes += len(v)
		return bytes.Clone(v)
	}
	e := encode(v)
	c.bytes += len(e.json) + len(e.text)
	return e
}

// encoded is a value in both forms that a log may want. A type may hide its secrets in only one of them.
type encoded struct {
	json, text       []byte
	jsonErr, textErr error
}

func (e encoded) MarshalJSON() ([]byte, error) { return e.json, e.jsonErr }
func (e encoded) MarshalText() ([]byte, error) { return e.text, e.textErr }
func (e encoded) String() string               { return string(e.text) }

func encode(v any) (e encoded) {
	e.json, e.jsonErr = json.Marshal(v)
	_, mayBeCyclic := errors.AsType[*json.UnsupportedValueError](e.jsonErr)
	switch marshaler, hasText := v.(encoding.TextMarshaler); {
	case mayBeCyclic:
		e.textErr = e.jsonErr
	case hasText && string(e.json) != "null":
		e.text, e.textErr = marshaler.MarshalText()
	default:
		e.text = fmt.Appendf(nil, "%+v", v)
	}
	return e
}
