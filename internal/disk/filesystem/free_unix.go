//go:build linux || darwin

package filesystem

import (
	"os"
	"syscall"
)

// Free returns how many bytes this process may still write to the disk of a file, and false if that is unknown.
func Free(f *os.File) (int64, bool) {
	var s syscall.Statfs_t
	if err := syscall.Fstatfs(int(f.Fd()), &s); err != nil {
		return 0, false
	}
	return int64(s.Bavail) * int64(s.Bsize), true //nolint:unconvert // Bsize is a uint32 on macOS
}

// FreeAt does the same for the disk of a path.
func FreeAt(path string) (int64, bool) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(path, &s); err != nil {
		return 0, false
	}
	return int64(s.Bavail) * int64(s.Bsize), true //nolint:unconvert // Bsize is a uint32 on macOS
}
