//go:build !linux

package filesystem

import "os"

// ReadCached returns false, because this system can't say whether a read would wait for the disk.
func ReadCached(*os.File, []byte, int64) bool { return false }
