package coordwire

import (
	"errors"
	"unicode/utf8"
)

// Value is the string "value" if it is UTF-8, and otherwise "value_base64".
type Value struct {
	Text   *string `json:"value,omitempty"`        // the value if it is UTF-8
	Base64 *[]byte `json:"value_base64,omitempty"` // the value in base64 if it is not UTF-8
}

// EncodeValue sets one of the fields.
func EncodeValue(value []byte) Value {
	if utf8.Valid(value) {
		text := string(value)
		return Value{Text: &text}
	}
	return Value{Base64: &value}
}

// EncodeOptional sets no field for an empty value.
func EncodeOptional(value []byte) Value {
	if len(value) == 0 {
		return Value{}
	}
	return EncodeValue(value)
}

// Given reports whether a field is set.
func (v Value) Given() bool { return v.Text != nil || v.Base64 != nil }

// Decode fails unless exactly one field is set.
func (v Value) Decode() ([]byte, error) {
	switch {
	case (v.Text == nil) == (v.Base64 == nil):
		return nil, errors.New(`want exactly one of "value" and "value_base64"`)
	case v.Text != nil:
		return []byte(*v.Text), nil
	}
	return *v.Base64, nil
}

// DecodeOptional returns nil if no field is set.
func (v Value) DecodeOptional() ([]byte, error) {
	if !v.Given() {
		return nil, nil
	}
	return v.Decode()
}

// Entry is a key with its value.
//
// Reads use it in place of client.ConfigEntry, whose methods make the
// JSON package go through the text twice more.
type Entry struct {
	Key string `json:"key"`
	Value
	// Of the last write. Later writes to any key have higher revisions.
	Revision uint64 `json:"revision" jsonschema:"minimum=1"`
	Lease    uint64 `json:"lease,omitempty" jsonschema:"minimum=1"` // the lease with which the key ends
}

// MaxReads is the number of keys in one GET /v1/read.
const MaxReads = 32

// Reads answers GET /v1/read, in the order of its keys.
//
// E is client.Error, whose package imports this one.
type Reads[E any] struct {
	Results []Read[E] `json:"results"`
}

// Read has an entry, or else why its key can't be read.
type Read[E any] struct {
	Entry Entry `json:"entry,omitzero"`
	Error *E    `json:"error,omitempty"`
}

// ConfigWrite has exactly one of value and value_base64, of at most 64 KiB.
type ConfigWrite struct {
	Value
	Revision *uint64 `json:"revision,omitempty"` // write only if the key has this revision; 0: only if it does not exist
}
