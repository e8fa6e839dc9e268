//go:build !linux && !darwin && !freebsd && !windows

package filesystem

import "os"

// Free returns false, because the free space is unknown.
func Free(*os.File) (int64, bool) { return 0, false }

// FreeAt returns false, because the free space is unknown.
func FreeAt(string) (int64, bool) { return 0, false }

// VolumeOf returns false, because volumes are unknown.
func VolumeOf(string) (Volume, bool) { return Volume{}, false }
