package capacity

import "golang.org/x/sys/windows"

func diskSize(dir string) uint64 {
	var total uint64
	path, err := windows.UTF16PtrFromString(dir)
	if err != nil || windows.GetDiskFreeSpaceEx(path, nil, &total, nil) != nil {
		return 0
	}
	return total
}
