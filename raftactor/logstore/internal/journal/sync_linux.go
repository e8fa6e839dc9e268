package journal

import (
	"errors"
	"os"
	"syscall"
)

func syncData(f *os.File) error {
	for {
		err := syscall.Fdatasync(int(f.Fd()))
		if err != syscall.EINTR {
			return os.NewSyscallError("fdatasync", err)
		}
	}
}

// openDirect returns nil if the file system doesn't support writes past the page cache.
func openDirect(path string) directFile {
	f, err := os.OpenFile(path, os.O_WRONLY|syscall.O_DIRECT|syscall.O_DSYNC, 0) //nolint:gosec // the path is the owner's
	if err != nil {
		return nil
	}
	return newAsyncFile(f)
}

func isUnaligned(err error) bool { return errors.Is(err, syscall.EINVAL) }
