//go:build unix

package datadir

import (
	"io/fs"
	"syscall"
)

func identify(info fs.FileInfo) (user, group int, hasOtherNames bool) {
	stat := info.Sys().(*syscall.Stat_t)
	return int(stat.Uid), int(stat.Gid), !info.IsDir() && stat.Nlink > 1
}
