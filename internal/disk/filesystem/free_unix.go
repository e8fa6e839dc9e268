//go:build linux || darwin || freebsd

package filesystem

import (
	"fmt"
	"os"
	"syscall"
)

// Free returns how many bytes this process may still write to the disk of a file, and false if that is unknown.
func Free(f *os.File) (int64, bool) {
	var s syscall.Statfs_t
	if err := syscall.Fstatfs(int(f.Fd()), &s); err != nil {
		return 0, false
	}
	return available(&s), true
}

// FreeAt does the same for the disk of a directory.
func FreeAt(path string) (int64, bool) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(path, &s); err != nil {
		return 0, false
	}
	return available(&s), true
}

// available is never negative, although FreeBSD says so once root has used its reserve.
func available(s *syscall.Statfs_t) int64 {
	return max(int64(s.Bavail), 0) * int64(s.Bsize) //nolint:unconvert // the types differ between systems
}

// VolumeOf measures the volume of a directory, and returns false if that fails.
func VolumeOf(dir string) (Volume, bool) {
	var s syscall.Statfs_t
	var file syscall.Stat_t
	if syscall.Statfs(dir, &s) != nil || syscall.Stat(dir, &file) != nil {
		return Volume{}, false
	}
	const few = 8 // a write that has failed may have given some back
	return Volume{
		ID: fmt.Sprint(file.Dev), Free: available(&s), Size: int64(s.Blocks * uint64(s.Bsize)),
		FewInodes: s.Files > 0 && s.Ffree < few,
	}, true
}
