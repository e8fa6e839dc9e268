package filesystem

import (
	"errors"
	"os"
	"syscall"
)

// allocate reserves blocks that read as zeros without writing them.
func allocate(file *os.File, at, size int64) error {
	for {
		err := syscall.Fallocate(int(file.Fd()), 0, at, size)
		if !errors.Is(err, syscall.EINTR) {
			return os.NewSyscallError("fallocate", err)
		}
	}
}
