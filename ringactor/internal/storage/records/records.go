// Package records writes and reads snapshots of sorted records, with a checksum. Equal records give equal bytes.
//
//	w := records.NewWriter(file, "RVDU", 1)
//	w.Write(1, record)
//	n, err := w.Close(end)
//
// A file is, in little endian:
//
//	4 bytes magic, format version uint32
//	per record: kind byte, length uvarint, protobuf
//	kind 0, length uvarint, the last record
//	CRC-32C uint32 of all bytes before it
package records

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"slices"

	"google.golang.org/protobuf/proto"
)

// KindEnd is the kind byte that marks the last record of a snapshot.
const KindEnd = 0

// ErrInvalid is wrapped by the errors of a snapshot that is damaged or of another version.
var ErrInvalid = errors.New("invalid snapshot")

var (
	castagnoli    = crc32.MakeTable(crc32.Castagnoli)
	deterministic = proto.MarshalOptions{Deterministic: true}
)

// Writer writes a snapshot. After an error it does nothing, and Close returns the error.
type Writer struct {
	w   *bufio.Writer
	sum uint32
	n   int64
	buf []byte
	err error
}

// NewWriter begins a snapshot by writing its magic, which must have 4 bytes, and its format version.
func NewWriter(w io.Writer, magic string, version uint32) *Writer {
	out := &Writer{w: bufio.NewWriterSize(w, 64<<10)}
	out.write([]byte(magic))
	out.write(binary.LittleEndian.AppendUint32(nil, version))
	return out
}

func (o *Writer) write(b []byte) {
	if o.err != nil {
		return
	}
	o.sum = crc32.Update(o.sum, castagnoli, b)
	var n int
	n, o.err = o.w.Write(b)
	o.n += int64(n)
}

// Write adds a record.
func (o *Writer) Write(kind byte, m proto.Message) {
	if o.err != nil {
		return
	}
	o.buf = append(o.buf[:0], kind)
	o.buf = binary.AppendUvarint(o.buf, uint64(proto.Size(m)))
	o.buf, o.err = deterministic.MarshalAppend(o.buf, m)
	o.write(o.buf)
}

// WriteEncoded adds a record that is already encoded. It reports false if any write has failed so far.
func (o *Writer) WriteEncoded(kind byte, encoded []byte) bool {
	o.buf = binary.AppendUvarint(append(o.buf[:0], kind), uint64(len(encoded)))
	o.write(o.buf)
	o.write(encoded)
	return o.err == nil
}

// Err returns the first error.
func (o *Writer) Err() error { return o.err }

// Close writes the last record and the checksum. It returns the number of bytes that were written.
func (o *Writer) Close(end proto.Message) (int64, error) {
	o.Write(KindEnd, end)
	o.write(binary.LittleEndian.AppendUint32(nil, o.sum))
	if o.err == nil {
		o.err = o.w.Flush()
	}
	return o.n, o.err
}

// Reader reads a snapshot.
type Reader struct {
	r         *bufio.Reader
	maxRecord int
	sum       uint32
	buf       []byte
	failure   error // of the source, which says nothing about the content
}

// NewReader reads the head of a snapshot with a format from 1 to version.
// maxRecord is the longest record in bytes; it bounds the memory that a damaged length can make Next allocate.
func NewReader(r io.Reader, magic string, version uint32, maxRecord int) (*Reader, error) {
	in := &Reader{r: bufio.NewReaderSize(r, 64<<10), maxRecord: maxRecord}
	head, err := in.read(8)
	if err != nil {
		return nil, err
	}
	if string(head[:4]) != magic {
		return nil, fmt.Errorf("%w: it starts with %q, want %q", ErrInvalid, head[:4], magic)
	}
	if v := binary.LittleEndian.Uint32(head[4:]); v == 0 || v > version {
		return nil, fmt.Errorf("%w: it has format %d, this version reads up to %d", ErrInvalid, v, version)
	}
	return in, nil
}

// Each visits all records but the last, and decodes the last record into end. A payload is valid during its visit.
func (in *Reader) Each(end proto.Message, visit func(kind byte, payload []byte) error) error {
	for {
		kind, payload, err := in.Next()
		if err != nil {
			return err
		}
		if kind == KindEnd {
			if err := proto.Unmarshal(payload, end); err != nil {
				return fmt.Errorf("%w: the last record can't be decoded: %w", ErrInvalid, err)
			}
			return nil
		}
		if err := visit(kind, payload); err != nil {
			return err
		}
	}
}

// Next returns the next record. At the last record, [KindEnd], it also verifies the checksum and that no bytes follow.
// The payload is valid until the next call.
func (in *Reader) Next() (kind byte, payload []byte, err error) {
	if kind, err = in.ReadByte(); err != nil {
		return 0, nil, err
	}
	size, err := binary.ReadUvarint(in)
	if in.failure != nil {
		return 0, nil, in.failure
	}
	if err != nil {
		return 0, nil, fmt.Errorf("%w: the length of a record: %w", ErrInvalid, err)
	}
	if size > uint64(in.maxRecord) {
		return 0, nil, fmt.Errorf("%w: a record has %d bytes, want at most %d", ErrInvalid, size, in.maxRecord)
	}
	payload, err = in.read(int(size))
	if err != nil || kind != KindEnd {
		return kind, payload, err
	}
	payload = slices.Clone(payload)
	want := in.sum
	sum, err := in.read(4)
	if err != nil {
		return 0, nil, err
	}
	if got := binary.LittleEndian.Uint32(sum); got != want {
		return 0, nil, fmt.Errorf("%w: the checksum is %08x, want %08x", ErrInvalid, got, want)
	}
	switch _, err := in.r.ReadByte(); {
	case err == nil:
		return 0, nil, fmt.Errorf("%w: there are bytes after its end", ErrInvalid)
	case !errors.Is(err, io.EOF):
		return 0, nil, err
	}
	return kind, payload, nil
}

// ReadByte implements io.ByteReader, which binary.ReadUvarint needs.
func (in *Reader) ReadByte() (byte, error) {
	b, err := in.read(1)
	if err != nil {
		return 0, err
	}
	return b[0], nil
}

func (in *Reader) read(n int) ([]byte, error) {
	in.buf = slices.Grow(in.buf[:0], n)[:n]
	if _, err := io.ReadFull(in.r, in.buf); err != nil {
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil, fmt.Errorf("%w: it is truncated", ErrInvalid)
		}
		in.failure = err
		return nil, err
	}
	in.sum = crc32.Update(in.sum, castagnoli, in.buf)
	return in.buf, nil
}
