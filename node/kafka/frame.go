package kafka

import (
	"encoding/binary"
	"io"
	"time"
)

// maxNameBytes is how much of a name is kept if it is read straight from the connection. No topic has a longer one.
const maxNameBytes = 255

// A frame reads the fields of one request from the connection. After an error, all of them are zero.
type frame struct {
	conn *conn
	left int
	err  error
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
func newFrame(c *conn) *frame {
	f := &frame{conn: c, left: 4, chunk: chunkOf(0)}
	f.left = int(f.int32())
	f.chunk = chunkOf(f.left)
	return f
}

func (f *frame) fail(err error) {
	if f.err == nil {
		f.err = err
	}
}

// has takes so many bytes from what is left of the request.
func (f *frame) has(size int) bool {
	if size < 0 || size > f.left {
		f.fail(violate(malformed, "a request ends too early: the client may speak another protocol, or TLS"))
	}
	f.left -= size
	return f.err == nil
}

// receive fills a buffer with so many bytes, or drops them if it is nil. Meanwhile the sweep can see how slow the client is.
func (f *frame) receive(size int, buffer []byte) {
	c := f.conn
	for done := 0; done < size && f.err == nil; {
		step := min(size-done, f.chunk-f.arrived)
		mayWait := step > c.in.Buffered()
		if mayWait {
			c.readingSince.Store(int64(c.server.now() - f.waited))
		}
		if buffer == nil {
			_, f.err = c.in.Discard(step)
		} else {
			_, f.err = io.ReadFull(c.in, buffer[done:done+step])
		}
		if mayWait {
			f.waited = c.server.now() - time.Duration(c.readingSince.Swap(0))
		}
		done += step
		f.arrived += step
		if f.arrived == f.chunk {
			f.arrived, f.waited = 0, 0
		}
	}
}

func (f *frame) fixed(size int) []byte {
	if f.has(size) {
		f.receive(size, f.number[:])
	}
	if f.err != nil {
		clear(f.number[:])
	}
	return f.number[:size]
}

func (f *frame) int16() int16 { return int16(binary.BigEndian.Uint16(f.fixed(2))) }
func (f *frame) int32() int32 { return int32(binary.BigEndian.Uint32(f.fixed(4))) }

func (f *frame) uvarint() int {
	value := 0
	for shift := 0; shift < 32; shift += 7 {
		b := f.fixed(1)[0]
		value |= int(b&0x7f) << shift
		if b < 0x80 {
			return value
		}
	}
	f.fail(violate(malformed, "a varint has more than five bytes"))
	return 0
}

// length reads the length of an array or of bytes, and returns 0 for null.
func (f *frame) length() int {
	if f.isFlexible {
		return max(f.uvarint()-1, 0)
	}
	return max(int(f.int32()), 0)
}

// skipTags skips the tagged fields with which a struct ends in a flexible version.
func (f *frame) skipTags() {
	if !f.isFlexible {
		return
	}
	count := f.uvarint()
	f.tags += count
	if f.tags > maxElements {
		f.fail(violate(tooLarge, "a request has more than %d tagged fields", maxElements))
	}
	for ; count > 0 && f.err == nil; count-- {
		f.uvarint()
		f.skip(f.uvarint())
	}
}

// batch returns a buffer that the caller should recycle, or nil after an error.
func (f *frame) batch(size int) []byte {
	if !f.has(size) {
		return nil
	}
	buffer := newBuffer(size)[:size]
	f.receive(size, buffer)
	if f.err != nil {
		return nil
	}
	return buffer
}

func (f *frame) bytes(size int) []byte {
	if !f.has(size) {
		return nil
	}
	buffer := make([]byte, size)
	f.receive(size, buffer)
	return buffer
}

// string returns "" for null, and cuts what is longer than maxNameBytes.
func (f *frame) string() string {
	var size int
	if f.isFlexible {
		size = f.length()
	} else {
		size = max(int(f.int16()), 0)
	}
	text := f.bytes(min(size, maxNameBytes))
	f.skip(size - len(text))
	return string(text)
}

func (f *frame) skip(size int) {
	if f.has(size) {
		f.receive(size, nil)
	}
}
