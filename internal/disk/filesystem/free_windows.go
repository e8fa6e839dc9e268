package filesystem

import (
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/windows"
)

// Free returns how many bytes this process may still write to the disk of a file, and false if that is unknown.
func Free(f *os.File) (int64, bool) { return FreeAt(filepath.Dir(f.Name())) }

// FreeAt does the same for the disk of a directory.
func FreeAt(dir string) (int64, bool) {
	name, err := windows.UTF16PtrFromString(strings.TrimSuffix(dir, `\`) + `\`) // the name of a share must end with one
	var free uint64
	if err != nil || windows.GetDiskFreeSpaceEx(name, &free, nil, nil) != nil {
		return 0, false
	}
	return int64(free), true
}

// VolumeOf measures the volume of a directory, and returns false if that fails.
func VolumeOf(dir string) (Volume, bool) {
	name, err := windows.UTF16PtrFromString(strings.TrimSuffix(dir, `\`) + `\`)
	var free, size uint64
	root := make([]uint16, len(dir)+windows.MAX_PATH)
	if err != nil || windows.GetDiskFreeSpaceEx(name, &free, &size, nil) != nil || windows.GetVolumePathName(name, &root[0], uint32(len(root))) != nil {
		return Volume{}, false
	}
	return Volume{ID: strings.ToLower(windows.UTF16ToString(root)), Free: int64(free), Size: int64(size)}, true
}
