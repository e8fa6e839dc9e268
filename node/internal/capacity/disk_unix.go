//go:build linux || darwin || freebsd

package capacity

import "syscall"

func diskSize(dir string) uint64 {
	var s syscall.Statfs_t
	if syscall.Statfs(dir, &s) != nil {
		return 0
	}
	return s.Blocks * uint64(s.Bsize)
}
