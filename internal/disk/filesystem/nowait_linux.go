package filesystem

import (
	"os"

	"golang.org/x/sys/unix"
)

// ReadCached reads from the operating system's cache alone, and reports whether that had it all.
func ReadCached(file *os.File, p []byte, at int64) (ok bool) {
	conn, err := file.SyscallConn()
	if err != nil {
		return false
	}
	err = conn.Control(func(fd uintptr) {
		n, err := unix.Preadv2(int(fd), [][]byte{p}, at, unix.RWF_NOWAIT)
		ok = err == nil && n == len(p)
	})
	return ok && err == nil
}
