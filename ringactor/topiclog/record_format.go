package topiclog

import (
	"encoding/binary"
	"math/bits"
	"slices"
	"time"
)

// This is the stored format of an event in a topic with log.records=true. Only clients know it: to a replica and its
// storage, a record is an event like any other. Lengths and numbers are unsigned varints.
//
//	1 byte    the version in the upper four bits, and the flags in the lower four
//	time      with flagTime: milliseconds since 1970, as a signed varint
//	key       with flagKey: its length and its bytes
//	headers   with flagHeaders: their number, and then for each its key's length and bytes, followed by
//	          0 for a null value, or by the value's length plus 1 and its bytes
//	value     all that is left, which is nothing with flagNull
const (
	// recordVersion1 makes a first byte with which no text in UTF-8 begins.
	recordVersion1, recordVersionMask = 0xb0, 0xf0

	flagTime, flagKey, flagHeaders, flagNull = 1, 2, 4, 8
)

// headersPerSlab is how many headers the events of a page take from one allocation.
const headersPerSlab = 256

func uvarintSize(n uint64) int { return (bits.Len64(n|1) + 6) / 7 }

func sizeWithLength(length int) int { return uvarintSize(uint64(length)) + length }

// zigzag maps a signed number to the unsigned one that binary.AppendVarint writes.
func zigzag(n int64) uint64 { return uint64(n<<1) ^ uint64(n>>63) }

// wrappedSize returns how many bytes appendWrapped adds.
func (r *Record) wrappedSize() int {
	size := 1 + len(r.Data)
	if !r.ProducedAt.IsZero() {
		size += uvarintSize(zigzag(r.ProducedAt.UnixMilli()))
	}
	if r.Key != nil {
		size += sizeWithLength(len(r.Key))
	}
	if len(r.Headers) > 0 {
		size += uvarintSize(uint64(len(r.Headers)))
	}
	for _, h := range r.Headers {
		size += sizeWithLength(len(h.Key)) + uvarintSize(uint64(len(h.Value))+1) + len(h.Value)
	}
	return size
}

// appendWrapped appends the record as an event.
func (r *Record) appendWrapped(to []byte) []byte {
	first := len(to)
	to = append(to, recordVersion1)
	if !r.ProducedAt.IsZero() {
		to[first] |= flagTime
		to = binary.AppendVarint(to, r.ProducedAt.UnixMilli())
	}
	if r.Key != nil {
		to[first] |= flagKey
		to = append(binary.AppendUvarint(to, uint64(len(r.Key))), r.Key...)
	}
	if len(r.Headers) > 0 {
		to[first] |= flagHeaders
		to = binary.AppendUvarint(to, uint64(len(r.Headers)))
	}
	for _, h := range r.Headers {
		to = append(binary.AppendUvarint(to, uint64(len(h.Key))), h.Key...)
		if h.Value == nil {
			to = append(to, 0)
		} else {
			to = append(binary.AppendUvarint(to, uint64(len(h.Value))+1), h.Value...)
		}
	}
	if r.Data == nil {
		to[first] |= flagNull
	}
	return append(to, r.Data...)
}

// unwrapper parses the records of one page. Keys and values share the page's memory.
type unwrapper struct {
	// headers counts all that it has parsed.
	headers int
	// slab is memory for the next headers.
	slab []Header
	// previous are the last event's headers. Most events repeat their keys, which then need no new strings.
	previous []Header
}

// unwrap takes an event whose Data is a record, and fills in its fields. It reports whether the record is well-formed.
func (u *unwrapper) unwrap(e *Event) (ok bool) {
	if len(e.Data) == 0 || e.Data[0]&recordVersionMask != recordVersion1 {
		return false
	}
	flags, rest := e.Data[0], e.Data[1:]
	if flags&flagTime != 0 {
		ms, n := binary.Varint(rest)
		if n <= 0 {
			return false
		}
		e.ProducedAt, rest = time.UnixMilli(ms), rest[n:]
	}
	if flags&flagKey != 0 {
		if e.Key, rest, ok = cutField(rest, 0); !ok {
			return false
		}
	}
	if flags&flagHeaders != 0 {
		if e.Headers, rest, ok = u.cutHeaders(rest); !ok {
			return false
		}
	}
	if flags&flagNull != 0 {
		e.Data = nil
		return len(rest) == 0
	}
	e.Data = rest
	return true
}

func (u *unwrapper) cutHeaders(data []byte) (headers []Header, rest []byte, ok bool) {
	count, n := binary.Uvarint(data)
	if n <= 0 || count == 0 || count > uint64(len(data)-n)/2 { // a header takes at least two bytes
		return nil, nil, false
	}
	if uint64(len(u.slab)) < count { // slabs begin small, because many pages have only one event
		u.slab = make([]Header, max(int(count), min(u.headers, headersPerSlab)))
	}
	headers, u.slab = slices.Clip(u.slab[:count]), u.slab[count:]
	rest = data[n:]
	for i := range headers {
		var key []byte
		if key, rest, ok = cutField(rest, 0); !ok {
			return nil, nil, false
		}
		if headers[i].Value, rest, ok = cutField(rest, 1); !ok {
			return nil, nil, false
		}
		if i < len(u.previous) && u.previous[i].Key == string(key) {
			headers[i].Key = u.previous[i].Key
		} else {
			headers[i].Key = string(key)
		}
	}
	u.headers += len(headers)
	u.previous = headers
	return headers, rest, true
}

// cutField takes a length and so many bytes off data. The stored length is too high by bias, and one below bias means null.
func cutField(data []byte, bias uint64) (field, rest []byte, ok bool) {
	length, n := binary.Uvarint(data)
	switch {
	case n <= 0:
		return nil, nil, false
	case length < bias:
		return nil, data[n:], true
	case length-bias > uint64(len(data)-n):
		return nil, nil, false
	}
	end := n + int(length-bias)
	return data[n:end:end], data[end:], true
}
