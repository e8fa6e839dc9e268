//go:build unix

package segments

import (
	"os"
	"syscall"
)

func isUnlinked(f *os.File) bool {
	var s syscall.Stat_t
	return syscall.Fstat(int(f.Fd()), &s) == nil && s.Nlink == 0
}
