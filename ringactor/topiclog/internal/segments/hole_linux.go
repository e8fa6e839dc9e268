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

// dropCache removes the clean pages of a part of a file from the cache. With O_DIRECT instead, the scrub would see
// damage that the mending, which reads through the cache, couldn't find.
func dropCache(f *os.File, offset, length int64) error {
	from, to := wholeBlocks(offset, length)
	return unix.Fadvise(int(f.Fd()), from, to-from, unix.FADV_DONTNEED)
}
