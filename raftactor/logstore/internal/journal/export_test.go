package journal

import (
	"encoding/binary"
	"hash/crc32"
)

// SealSectors makes the checksums of all sectors of frames right.
func SealSectors(content []byte) {
	for b := content[headerBytes:]; len(b) > 0; b = b[sectorBytes:] {
		binary.LittleEndian.PutUint32(b, crc32.Checksum(b[4:sectorBytes], table))
	}
}
