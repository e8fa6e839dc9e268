package journal

import (
	"fmt"
	"math"
)

// blankGeneration is part of the stored format: the generation of a sector that never had a frame.
// Versions that don't know blank sectors take them for the remains of another generation.
const blankGeneration = math.MaxUint64

// blankChunk is how many bytes are read or written at a time to make sectors blank.
const blankChunk = 256 << 10

// fillBlank fills a buffer of zeros with blank sectors.
func fillBlank(b []byte) {
	for ; len(b) > 0; b = b[sectorBytes:] {
		sector{left: 1, generation: blankGeneration}.seal(b)
	}
}

// replaceZeros makes all sectors blank that contain only zeros. It writes to no other sector, so it
// may be interrupted at any time.
func (j *Journal) replaceZeros() error {
	buf := alignedBuffer(int(min(blankChunk, j.regionSize)))
	for at, end := int64(headerBytes), headerBytes+2*j.regionSize; at < end; at += int64(len(buf)) {
		b := buf[:min(int64(len(buf)), end-at)]
		if _, err := j.file.ReadAt(b, at); err != nil {
			return fmt.Errorf("read the journal: %w", err)
		}
		for from := 0; from < len(b); from += sectorBytes {
			to := from
			for to < len(b) && isZero(b[to:to+sectorBytes]) {
				to += sectorBytes
			}
			if to == from {
				continue
			}
			fillBlank(b[from:to])
			if err := j.file.WriteSync(b[from:to], at+int64(from)); err != nil {
				return fmt.Errorf("write the blank sectors of the journal: %w", err)
			}
			from = to
		}
	}
	return nil
}
