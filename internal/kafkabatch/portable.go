package kafkabatch

import (
	"bytes"
	"encoding/binary"

	"github.com/klauspost/compress/zstd"
	"github.com/twmb/franz-go/pkg/kbin"
)

// IsPortable reports whether every client can decompress what Unpack has just decompressed into so many bytes. Our decoders
// accept more than Java's or librdkafka's, so only the plainest form of each codec passes: one frame without extensions.
func (u *Unpacker) IsPortable(codec Codec, packed []byte, plainBytes int) bool {
	switch {
	case u.wasLenient:
		return false
	case codec == Gzip:
		const flagsAt, flagName = 3, 0x08
		return packed[flagsAt]&^flagName == 0
	case codec == LZ4:
		return isPortableLZ4(packed, plainBytes)
	case codec == Zstd:
		return isPortableZstd(packed)
	}
	return true
}

func littleEndian(r *kbin.Reader, size int) uint64 {
	var number [8]byte
	copy(number[:], r.Span(size))
	return binary.LittleEndian.Uint64(number[:])
}

// isPortableLZ4 follows the LZ4 Frame Format Description. Java's client reads only independent blocks.
func isPortableLZ4(packed []byte, plainBytes int) bool {
	const (
		version1, independent                       = 0x40, 0x20
		blockChecksum, contentSize, contentChecksum = 0x10, 0x08, 0x04
		optional                                    = blockChecksum | contentSize | contentChecksum
		uncompressed                                = 1 << 31
	)
	frame, isFrame := bytes.CutPrefix(packed, []byte("\x04\x22\x4d\x18"))
	r := kbin.Reader{Src: frame}
	flags, blockSize := littleEndian(&r, 1), littleEndian(&r, 1)
	if !isFrame || flags&^optional != version1|independent || blockSize&^0x30 != 0x40 {
		return false
	}
	if flags&contentSize != 0 && littleEndian(&r, 8) != uint64(plainBytes) {
		return false
	}
	r.Span(1) // the header's checksum
	limit := 1 << (8 + 2*(blockSize>>4))
	for size := littleEndian(&r, 4); size != 0; size = littleEndian(&r, 4) {
		block := r.Span(int(size &^ uncompressed))
		if len(block) == 0 || len(block) > limit || size&uncompressed == 0 && !isPortableLZ4Block(block, limit) {
			return false
		}
		if flags&blockChecksum != 0 {
			r.Span(4)
		}
	}
	if flags&contentChecksum != 0 {
		r.Span(4)
	}
	return r.Ok() && len(r.Src) == 0
}

// isPortableLZ4Block checks the size of a block's content, and the conditions for its end, on which the reference decoder relies.
func isPortableLZ4Block(block []byte, limit int) bool {
	const minMatch, lastLiterals, lastMatchDistance = 4, 5, 12
	at, size, match := 0, 0, 0
	extend := func(length int) int {
		for more := length == 15; more && at < len(block); at++ {
			length += int(block[at])
			more = block[at] == 255
		}
		return length
	}
	for at < len(block) {
		token := int(block[at])
		at++
		literals := extend(token >> 4)
		at += literals
		size += literals
		if at >= len(block) {
			return at == len(block) && size <= limit && (match == 0 || literals >= lastLiterals && match+literals >= lastMatchDistance)
		}
		at += 2 // the match's offset
		match = extend(token&15) + minMatch
		size += match
	}
	return false
}

// isPortableZstd follows RFC 8878, which asks decoders to support a window of 8 MB.
func isPortableZstd(packed []byte) bool {
	const maxWindow, runOfOneByte = 8 << 20, 1
	var h zstd.Header
	if h.Decode(packed) != nil || h.Skippable || h.DictionaryID != 0 || h.WindowSize > maxWindow {
		return false
	}
	r := kbin.Reader{Src: packed[h.HeaderSize:]}
	for isLast := false; !isLast && r.Ok(); {
		header := littleEndian(&r, 3)
		isLast = header&1 != 0
		if header>>1&3 == runOfOneByte {
			r.Span(1)
		} else {
			r.Span(int(header >> 3))
		}
	}
	if h.HasCheckSum {
		r.Span(4)
	}
	return r.Ok() && len(r.Src) == 0
}
