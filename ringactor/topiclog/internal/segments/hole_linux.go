package segments

import (
	"os"

	"golang.org/x/sys/unix"
)

// punchHole frees the whole blocks in a part of a file.
func punchHole(f *os.File, offset, length int64) error {
	from, to := (offset+blockSize-1)&^(blockSize-1), (offset+length)&^(blockSize-1)
	if from >= to {
		return nil
	}
	return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, from, to-from)
}
