package protocol

import (
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/anypb"
)

const keyPageURL = "type.googleapis.com/rivven.effects.v1.KeyPage"

// UnpackKeyPage decodes a page of a scan without copying its states, which the caller of the scan decodes
// once more anyway. It returns false for any other message, and for a page that is not encoded as this
// version does it. The protobuf library decodes those, or says what is wrong.
func UnpackKeyPage(packed *anypb.Any) (*KeyPage, bool) {
	const more = "\x10\x01" // field 2 with the value true
	if packed.GetTypeUrl() != keyPageURL {
		return nil, false
	}
	page, rest := &KeyPage{}, packed.GetValue()
	for len(rest) > 0 && string(rest) != more {
		var record []byte
		record, rest = cutField(rest, 1)
		key, record := cutField(record, 1)
		state, record := cutField(record, 2)
		if state == nil || len(record) > 0 || !utf8.Valid(key) {
			return nil, false
		}
		page.Keys = append(page.Keys, &KeyState{Key: string(key), State: state})
	}
	page.More = len(rest) > 0
	return page, true
}

// cutField returns the bytes of the field that a message begins with, and what follows them. Both are nil
// if it begins otherwise.
func cutField(message []byte, number protowire.Number) (value, rest []byte) {
	if len(message) == 0 || uint64(message[0]) != protowire.EncodeTag(number, protowire.BytesType) {
		return nil, nil
	}
	value, n := protowire.ConsumeBytes(message[1:])
	if n < 0 {
		return nil, nil
	}
	return value[:len(value):len(value)], message[1+n:]
}
