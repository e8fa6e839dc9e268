package kafkabatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

// Codec is a way to compress records.
type Codec int16

// The codecs, with their numbers in a batch's attributes.
const (
	None Codec = iota
	Gzip
	Snappy
	LZ4
	Zstd
)

// Errors of [Unpacker.Unpack], beside those of the codecs.
var (
	ErrTooLarge     = errors.New("the records are too large")
	ErrUnknownCodec = errors.New("the compression is unknown")
)

// Java's client wraps Snappy in a header with two versions, and then gives each block a length.
const (
	xerialMagic  = "\x82SNAPPY\x00"
	xerialHeader = xerialMagic + "\x00\x00\x00\x01\x00\x00\x00\x01"
)

// An Unpacker decompresses one batch at a time. It makes what it needs on first use.
type Unpacker struct {
	gzip gzip.Reader
	lz4  *lz4.Reader
	zstd *zstd.Decoder
	// wasLenient means that the last batch was readable only with an extension of its codec.
	wasLenient bool
}

// Unpack decompresses records into a buffer. They must be smaller than the buffer, so it never decompresses more than that.
func (u *Unpacker) Unpack(codec Codec, packed, buffer []byte) (plain []byte, err error) {
	buffer = buffer[:len(buffer):len(buffer)]
	u.wasLenient = false
	switch codec {
	case Gzip:
		plain, err = u.unpackGzip(packed, buffer)
	case Snappy:
		plain, err = u.unpackSnappy(packed, buffer)
	case LZ4:
		plain, err = u.unpackLZ4(packed, buffer)
	case Zstd:
		plain, err = u.unpackZstd(packed, buffer)
	default:
		err = ErrUnknownCodec
	}
	switch {
	case len(plain) >= len(buffer), errors.Is(err, zstd.ErrDecoderSizeExceeded):
		return nil, ErrTooLarge
	case err != nil:
		return nil, err
	}
	return plain, nil
}

func fill(buffer []byte, from io.Reader) ([]byte, error) {
	size := 0
	for size < len(buffer) {
		n, err := from.Read(buffer[size:])
		size += n
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return nil, err
		}
	}
	return buffer[:size], nil
}

func (u *Unpacker) unpackGzip(packed, buffer []byte) ([]byte, error) {
	in, size := bytes.NewReader(packed), 0
	for {
		if err := u.gzip.Reset(in); err != nil {
			return nil, err
		}
		u.gzip.Multistream(false)
		member, err := fill(buffer[size:], &u.gzip)
		size += len(member)
		if err != nil || in.Len() == 0 || size == len(buffer) {
			return buffer[:size], err
		}
		u.wasLenient = true // librdkafka stops after the first member
	}
}

func (u *Unpacker) unpackLZ4(packed, buffer []byte) ([]byte, error) {
	if u.lz4 == nil {
		u.lz4 = lz4.NewReader(nil)
	}
	u.lz4.Reset(bytes.NewReader(packed))
	return fill(buffer, u.lz4)
}

func (u *Unpacker) unpackZstd(packed, buffer []byte) (_ []byte, err error) {
	if u.zstd == nil {
		// DecodeAll uses its output as the window, so a frame's own claim about that costs nothing.
		u.zstd, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecodeAllCapLimit(true))
		if err != nil {
			return nil, err
		}
	}
	return u.zstd.DecodeAll(packed, buffer[:0])
}

func (u *Unpacker) unpackSnappy(packed, buffer []byte) ([]byte, error) {
	if len(packed) < len(xerialHeader) || !bytes.HasPrefix(packed, []byte(xerialMagic)) {
		return u.appendSnappyBlock(buffer[:0], packed)
	}
	u.wasLenient = !bytes.HasPrefix(packed, []byte(xerialHeader))
	plain := buffer[:0]
	for rest := packed[len(xerialHeader):]; len(rest) > 0; {
		if len(rest) < 4 || uint64(binary.BigEndian.Uint32(rest)) > uint64(len(rest)-4) {
			return nil, io.ErrUnexpectedEOF
		}
		end := 4 + int(binary.BigEndian.Uint32(rest))
		var err error
		plain, err = u.appendSnappyBlock(plain, rest[4:end])
		if err != nil {
			return nil, err
		}
		rest = rest[end:]
	}
	return plain, nil
}

// appendSnappyBlock stays within the capacity of plain. It also reads S2, which extends Snappy.
func (u *Unpacker) appendSnappyBlock(plain, block []byte) ([]byte, error) {
	size, err := s2.DecodedLen(block)
	if err != nil {
		return nil, err
	}
	if size > cap(plain)-len(plain) {
		return nil, ErrTooLarge
	}
	room := plain[len(plain) : len(plain)+size]
	if _, err = snappy.DecodeStrict(room, block); err != nil || size == 0 {
		u.wasLenient = true
		_, err = s2.Decode(room, block)
	}
	return plain[:len(plain)+size], err
}
