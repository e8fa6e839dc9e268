package filesystem

import (
	"os"

	"golang.org/x/sys/unix"
)

// NoReadahead asks the operating system to read no more of an open file than is asked for.
func NoReadahead(file *os.File) { advise(file, 0, 0, unix.FADV_RANDOM) }

// Prefetch asks the operating system to read a part of a file into its cache in the background.
func Prefetch(file *os.File, at, bytes int64) { advise(file, at, bytes, unix.FADV_WILLNEED) }

// advise ignores errors, because reads work without the advice.
func advise(file *os.File, at, bytes int64, advice int) {
	if conn, err := file.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { _ = unix.Fadvise(int(fd), at, bytes, advice) })
	}
}
