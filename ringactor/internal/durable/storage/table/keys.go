package table

import (
	"encoding/binary"
	"iter"
)

// A Key is a composite table key, built by appending parts. Keys are ordered as their parts are. The encoding is a
// stored format.
type Key []byte

// Text appends a string that further parts may follow. It is escaped and terminated, so no encoded string
// is a prefix of another.
func (k Key) Text(s string) Key {
	for i := range len(s) {
		if k = append(k, s[i]); s[i] == 0 {
			k = append(k, 0xff)
		}
	}
	return append(k, 0, 1)
}

// Byte appends a part that is a single byte.
func (k Key) Byte(b byte) Key { return append(k, b) }

// Uint appends an unsigned number as 8 bytes that sort in numeric order.
func (k Key) Uint(n uint64) Key { return binary.BigEndian.AppendUint64(k, n) }

// Int appends a signed number as 8 bytes that sort in numeric order.
func (k Key) Int(n int64) Key { return k.Uint(uint64(n) ^ 1<<63) }

// With appends a last part without escaping it, and returns the finished key.
func (k Key) With(last string) string { return string(k) + last }

// String returns the finished key, in the form that a Table takes.
func (k Key) String() string { return string(k) }

// Uint decodes the number at the start of s.
func Uint(s string) uint64 { return binary.BigEndian.Uint64([]byte(s[:8])) }

// Int decodes the number at the start of s.
func Int(s string) int64 { return int64(Uint(s) ^ 1<<63) }

// Text decodes the string at the start of s.
func Text(s string) string {
	var text []byte
	for i := 0; s[i] != 0 || s[i+1] != 1; i++ {
		if text = append(text, s[i]); s[i] == 0 {
			i++
		}
	}
	return string(text)
}

// Prefix returns a new Key whose first part is a string, such as the key of an actor.
func Prefix(text string) Key { return make(Key, 0, 64).Text(text) }

// timeBytes is the length of the time with which a key of AtTime begins.
const timeBytes = 8

// AtTime returns the key of a record in an index by time. position is where the record is in its table.
func AtTime(timeMs int64, position string) string {
	return make(Key, 0, timeBytes).Int(timeMs).With(position)
}

// Times iterates over the times and the positions in an index whose keys were made by [AtTime], from a key on.
func (t *Table) Times(from string) iter.Seq2[int64, string] {
	return func(yield func(timeMs int64, position string) bool) {
		if t.Len() > 0 {
			t.Range("", from)(func(k string, _ []byte) bool { return yield(Int(k), k[timeBytes:]) })
		}
	}
}

// NextText is for tables whose keys begin with a string part (see [Prefix]). It returns the lowest such string at or
// after from, or "" if there is none.
func (t *Table) NextText(from string) string {
	if k, _, ok := t.From(Prefix(from).String()); ok {
		return Text(k)
	}
	return ""
}
