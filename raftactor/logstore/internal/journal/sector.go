package journal

import (
	"encoding/binary"
	"hash/crc32"
)

const (
	headerBytes = 4096
	sectorBytes = 512
	sectorHead  = 24
	sectorData  = sectorBytes - sectorHead
)

var table = crc32.MakeTable(crc32.Castagnoli)

// sector describes one sector of a frame.
type sector struct {
	left       uint32 // bytes of the frame's data from this sector on
	generation uint64
	number     uint64 // of the frame
}

func sectorsFor(data int) int { return (data + sectorData - 1) / sectorData }

// seal writes head and checksum of a sector that contains data already.
func (s sector) seal(b []byte) {
	binary.LittleEndian.PutUint32(b[4:], s.left)
	binary.LittleEndian.PutUint64(b[8:], s.generation)
	binary.LittleEndian.PutUint64(b[16:], s.number)
	binary.LittleEndian.PutUint32(b, crc32.Checksum(b[4:sectorBytes], table))
}

// readSector returns false if the sector is damaged. Zeros are damage, unless the journal's unused
// sectors contain zeros.
func readSector(b []byte, zeros bool) (sector, bool) {
	s := sector{left: binary.LittleEndian.Uint32(b[4:]), generation: binary.LittleEndian.Uint64(b[8:]), number: binary.LittleEndian.Uint64(b[16:])}
	if crc32.Checksum(b[4:sectorBytes], table) == binary.LittleEndian.Uint32(b) && s.left > 0 {
		return s, true
	}
	return sector{}, zeros && isZero(b[:sectorBytes])
}

func isZero(b []byte) bool {
	for ; len(b) >= 8; b = b[8:] {
		if binary.NativeEndian.Uint64(b) != 0 {
			return false
		}
	}
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}

// header says to which state of the database a journal belongs.
type header struct {
	directory            [16]byte
	generation, previous uint64
	// size is that of the file. It is 0 in a header without the extension: the unused sectors of such
	// a journal may contain zeros.
	size int64
}

const (
	magic         = "rvjournl"
	formatVersion = 1
	headerFields  = 48

	extensionVersion = 1
	extensionBytes   = 16
)

func (h header) encode() []byte {
	b := alignedBuffer(sectorBytes)
	copy(b[4:], magic)
	binary.LittleEndian.PutUint32(b[12:], formatVersion)
	copy(b[16:], h.directory[:])
	binary.LittleEndian.PutUint64(b[32:], h.generation)
	binary.LittleEndian.PutUint64(b[40:], h.previous)
	binary.LittleEndian.PutUint32(b, crc32.Checksum(b[4:headerFields], table))
	x := b[headerFields : headerFields+extensionBytes]
	binary.LittleEndian.PutUint32(x[4:], extensionVersion)
	binary.LittleEndian.PutUint64(x[8:], uint64(h.size))
	binary.LittleEndian.PutUint32(x, crc32.Checksum(x[4:], table))
	return b
}

func decodeHeader(b []byte) (h header, version uint32, valid bool) {
	copy(h.directory[:], b[16:])
	h.generation, h.previous = binary.LittleEndian.Uint64(b[32:]), binary.LittleEndian.Uint64(b[40:])
	valid = string(b[4:12]) == magic && binary.LittleEndian.Uint32(b) == crc32.Checksum(b[4:headerFields], table)
	// A later version of the extension may only add to it: anything else needs a new formatVersion.
	if x := b[headerFields : headerFields+extensionBytes]; !isZero(x) {
		h.size = int64(binary.LittleEndian.Uint64(x[8:]))
		valid = valid && binary.LittleEndian.Uint32(x) == crc32.Checksum(x[4:], table)
	}
	return h, binary.LittleEndian.Uint32(b[12:]), valid
}
