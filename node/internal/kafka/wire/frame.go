package wire

import (
	"encoding/binary"
	"io"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/meters"
)

// maxNameBytes is how much of a name is kept if it is read straight from the connection. No topic has a longer one.
const maxNameBytes = 255

// A Frame reads the fields of one request from the connection. After an error, all of them are zero.
type Frame struct {
	conn *Conn
	Left int
	Err  error
	// isFlexible means that lengths are varints, and that each struct ends with tagged fields.
	isFlexible bool
	// tags counts the tagged fields so far.
	tags int
	// number saves an allocation for each field.
	number [4]byte

	// Of the present chunk, so many bytes have arrived, and the client has taken so long over them. Time in which
	// the server didn't read isn't held against it.
	chunk, arrived int
	waited         time.Duration
}

// newFrame reads the size of the next request.
func newFrame(c *Conn) *Frame {
	f := &Frame{conn: c, Left: 4, chunk: chunkOf(0)}
	f.Left = int(f.Int32())
	f.chunk = chunkOf(f.Left)
	return f
}

// Fail keeps the first error, and ignores nil.
func (f *Frame) Fail(err error) {
	if f.Err == nil {
		f.Err = err
	}
}

// has takes so many bytes from what is left of the request.
func (f *Frame) has(size int) bool {
	if size < 0 || size > f.Left {
		f.Fail(Violate(meters.Malformed, "a request ends too early: the client may speak another protocol, or TLS"))
	}
	f.Left -= size
	return f.Err == nil
}

// receive fills a buffer with so many bytes, or drops them if it is nil. Meanwhile the sweep can see how slow the client is.
func (f *Frame) receive(size int, buffer []byte) {
	c := f.conn
	for done := 0; done < size && f.Err == nil; {
		step := min(size-done, f.chunk-f.arrived)
		mayWait := step > c.in.Buffered()
		if mayWait {
			c.readingSince.Store(int64(c.server.Now() - f.waited))
		}
		if buffer == nil {
			_, f.Err = c.in.Discard(step)
		} else {
			_, f.Err = io.ReadFull(c.in, buffer[done:done+step])
		}
		if mayWait {
			f.waited = c.server.Now() - time.Duration(c.readingSince.Swap(0))
		}
		done += step
		f.arrived += step
		if f.arrived == f.chunk {
			f.arrived, f.waited = 0, 0
		}
	}
}

func (f *Frame) fixed(size int) []byte {
	if f.has(size) {
		f.receive(size, f.number[:])
	}
	if f.Err != nil {
		clear(f.number[:])
	}
	return f.number[:size]
}

// Int16 reads a number of two bytes.
func (f *Frame) Int16() int16 { return int16(binary.BigEndian.Uint16(f.fixed(2))) }

// Int32 reads a number of four bytes.
func (f *Frame) Int32() int32 { return int32(binary.BigEndian.Uint32(f.fixed(4))) }

func (f *Frame) uvarint() int {
	value := 0
	for shift := 0; shift < 32; shift += 7 {
		b := f.fixed(1)[0]
		value |= int(b&0x7f) << shift
		if b < 0x80 {
			return value
		}
	}
	f.Fail(Violate(meters.Malformed, "a varint has more than five bytes"))
	return 0
}

// Length reads the length of an array or of bytes, and returns 0 for null.
func (f *Frame) Length() int {
	if f.isFlexible {
		return max(f.uvarint()-1, 0)
	}
	return max(int(f.Int32()), 0)
}

// SkipTags skips the tagged fields with which a struct ends in a flexible version.
func (f *Frame) SkipTags() {
	if !f.isFlexible {
		return
	}
	count := f.uvarint()
	f.tags += count
	if f.tags > MaxElements {
		f.Fail(Violate(meters.TooLarge, "a request has more than %d tagged fields", MaxElements))
	}
	for ; count > 0 && f.Err == nil; count-- {
		f.uvarint()
		f.Skip(f.uvarint())
	}
}

// Batch returns a buffer that the caller should recycle, or nil after an error.
func (f *Frame) Batch(size int) []byte {
	if !f.has(size) {
		return nil
	}
	buffer := buffers.Get(size)[:size]
	f.receive(size, buffer)
	if f.Err != nil {
		return nil
	}
	return buffer
}

// Bytes allocates what it reads, so the caller must have bounded the size.
func (f *Frame) Bytes(size int) []byte {
	if !f.has(size) {
		return nil
	}
	buffer := make([]byte, size)
	f.receive(size, buffer)
	return buffer
}

// String returns "" for null, and cuts what is longer than maxNameBytes.
func (f *Frame) String() string { return f.StringUpTo(maxNameBytes) }

// StringUpTo returns "" for null, and cuts what is longer than limit.
func (f *Frame) StringUpTo(limit int) string {
	var size int
	if f.isFlexible {
		size = f.Length()
	} else {
		size = max(int(f.Int16()), 0)
	}
	text := f.Bytes(min(size, limit))
	f.Skip(size - len(text))
	return string(text)
}

// Peek returns as much of the rest of the request as is in the connection's buffer. It is valid until the next read.
func (f *Frame) Peek() []byte {
	buffered, _ := f.conn.in.Peek(max(min(f.Left, f.conn.in.Buffered()), 0)) // it never has to read
	return buffered
}

// Skip drops bytes without using memory for them.
func (f *Frame) Skip(size int) {
	if f.has(size) {
		f.receive(size, nil)
	}
}
