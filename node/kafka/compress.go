package kafka

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	codecNone = iota
	codecGzip
	codecSnappy
	codecLZ4
	codecZstd
)

// unpackers is the number of batches that a node decompresses at once. That bounds the memory of the codecs themselves,
// which is outside the budget, and leaves processors for other clients.
const unpackers = 4

// Java's client wraps Snappy in a header, and then gives each block a length.
const xerialMagic, xerialHeaderBytes = "\x82SNAPPY\x00", 16

// An unpacker decompresses one batch at a time. It makes what it needs on first use.
type unpacker struct {
	// scratch is a byte larger than a batch may be, so filling it shows that the batch is too large.
	scratch []byte
	gzip    gzip.Reader
	lz4     *lz4.Reader
	zstd    *zstd.Decoder
}

// unpack never decompresses more than a batch may contain. The result is valid until the next call.
func (u *unpacker) unpack(codec int16, packed []byte) (plain []byte, err error) {
	if u.scratch == nil {
		u.scratch = make([]byte, maxPlainBytes+1)
	}
	switch codec {
	case codecGzip:
		plain, err = u.unpackGzip(packed)
	case codecSnappy:
		plain, err = u.unpackSnappy(packed)
	case codecLZ4:
		plain, err = u.unpackLZ4(packed)
	case codecZstd:
		plain, err = u.unpackZstd(packed)
	default:
		return nil, refuse(kerr.UnsupportedCompressionType, "the compression %d is unknown", codec)
	}
	switch {
	case len(plain) > maxPlainBytes, errors.Is(err, errBatchTooLarge), errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return nil, errBatchTooLarge
	case err != nil:
		return nil, refuse(kerr.InvalidRecord, "the batch can't be decompressed: %v", err)
	}
	return plain, nil
}

func (u *unpacker) fill(from io.Reader) ([]byte, error) {
	size := 0
	for size < len(u.scratch) {
		n, err := from.Read(u.scratch[size:])
		size += n
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
	}
	return u.scratch[:size], nil
}

func (u *unpacker) unpackGzip(packed []byte) ([]byte, error) {
	if err := u.gzip.Reset(bytes.NewReader(packed)); err != nil {
		return nil, err
	}
	return u.fill(&u.gzip)
}

func (u *unpacker) unpackLZ4(packed []byte) ([]byte, error) {
	if u.lz4 == nil {
		u.lz4 = lz4.NewReader(nil)
	}
	u.lz4.Reset(bytes.NewReader(packed))
	return u.fill(u.lz4)
}

func (u *unpacker) unpackZstd(packed []byte) (_ []byte, err error) {
	if u.zstd == nil {
		// DecodeAll uses its output as the window, so a frame's own claim about that costs nothing.
		u.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			return nil, err
		}
	}
	return u.zstd.DecodeAll(packed, u.scratch[:0])
}

func (u *unpacker) unpackSnappy(packed []byte) ([]byte, error) {
	if len(packed) < xerialHeaderBytes || !bytes.HasPrefix(packed, []byte(xerialMagic)) {
		return appendSnappyBlock(u.scratch[:0], packed)
	}
	plain := u.scratch[:0]
	for rest := packed[xerialHeaderBytes:]; len(rest) > 0; {
		if len(rest) < 4 || uint64(binary.BigEndian.Uint32(rest)) > uint64(len(rest)-4) {
			return nil, io.ErrUnexpectedEOF
		}
		end := 4 + int(binary.BigEndian.Uint32(rest))
		var err error
		plain, err = appendSnappyBlock(plain, rest[4:end])
		if err != nil {
			return nil, err
		}
		rest = rest[end:]
	}
	return plain, nil
}

// appendSnappyBlock stays within the capacity of plain.
func appendSnappyBlock(plain, block []byte) ([]byte, error) {
	size, err := s2.DecodedLen(block)
	if err != nil {
		return nil, err
	}
	if size > cap(plain)-len(plain) {
		return nil, errBatchTooLarge
	}
	_, err = s2.Decode(plain[len(plain):len(plain)+size], block)
	return plain[:len(plain)+size], err
}
