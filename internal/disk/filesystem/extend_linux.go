package filesystem

import (
	"os"
	"syscall"
)

// allocate reserves blocks that read as zeros without writing them, and reports whether it did.
func allocate(file *os.File, at, size int64) bool {
	return syscall.Fallocate(int(file.Fd()), 0, at, size) == nil
}
