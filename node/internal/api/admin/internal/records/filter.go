package records

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

const maxSearchBytes = 1 << 10

// filter decides which records a search keeps. A nil filter keeps all.
type filter struct {
	client.RecordSearch
	text []byte
	// lowered is reused for each key or value that is compared without regard to case.
	lowered []byte
}

// newFilter never quotes the text in an error, because errors reach logs.
func newFilter(search *client.RecordSearch) (*filter, error) {
	if search == nil {
		return nil, nil
	}
	f := &filter{RecordSearch: *search, text: slices.Concat([]byte(search.Text), search.TextBase64)}
	switch {
	case search.Text != "" && len(search.TextBase64) > 0:
		return nil, invalid("the search has both text and text_base64, want one of them")
	case len(f.text) == 0 && !search.Tombstones:
		return nil, invalid("the search needs a text, or tombstones")
	case len(f.text) > maxSearchBytes:
		return nil, invalid("the text to search for has %d bytes, at most %d are allowed", len(f.text), maxSearchBytes)
	case !slices.Contains([]client.RecordPart{"", client.InKey, client.InValue, client.InHeaders}, search.In):
		return nil, invalid("the search can look only in key, value or headers")
	}
	if f.IgnoreCase {
		f.text = appendLower(nil, f.text)
	}
	return f, nil
}

func (f *filter) keeps(e *topiclog.Event, isTombstone bool) bool {
	switch {
	case f == nil:
		return true
	case f.Tombstones && !isTombstone:
		return false
	case len(f.text) == 0:
		return true
	case f.looksIn(client.InKey) && f.matches(e.Key), f.looksIn(client.InValue) && f.matches(e.Data):
		return true
	}
	return f.looksIn(client.InHeaders) && slices.ContainsFunc(e.Headers, func(h topiclog.Header) bool {
		return f.matches([]byte(h.Key)) || f.matches(h.Value)
	})
}

func (f *filter) looksIn(part client.RecordPart) bool { return f.In == "" || f.In == part }

func (f *filter) matches(b []byte) bool {
	if f.IgnoreCase {
		f.lowered = appendLower(f.lowered[:0], b)
		b = f.lowered
	}
	if f.Exact {
		return bytes.Equal(b, f.text)
	}
	return bytes.Contains(b, f.text)
}

// appendLower differs from bytes.ToLower in that it reuses memory, and leaves bytes that aren't UTF-8 as they are.
func appendLower(to, b []byte) []byte {
	to = slices.Grow(to, len(b))
	for len(b) > 0 {
		if len(b) >= 8 {
			if word := binary.LittleEndian.Uint64(b); word&highBits == 0 {
				to = binary.LittleEndian.AppendUint64(to, lowerASCII(word))
				b = b[8:]
				continue
			}
		}
		r, size := utf8.DecodeRune(b)
		if r == utf8.RuneError {
			to = append(to, b[:size]...)
		} else {
			to = utf8.AppendRune(to, unicode.ToLower(r))
		}
		b = b[size:]
	}
	return to
}

const eachByte, highBits = 0x0101010101010101, 0x8080808080808080

// lowerASCII lowers eight ASCII characters at once, because a search would spend most of its time on single ones. The
// first sum sets the high bit of each byte from "A" on, and the second of each after "Z". Two places further right,
// that bit makes a letter lower case.
func lowerASCII(word uint64) uint64 {
	fromA := word + (0x80-'A')*eachByte
	afterZ := word + (0x80-'Z'-1)*eachByte
	return word | (fromA&^afterZ&highBits)>>2
}
