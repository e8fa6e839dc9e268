package faults

import (
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
)

// ReserveDevices makes the operations on some of the names fail that Windows 10 keeps for devices, until stop is called.
func ReserveDevices() (stop func()) {
	return filesystem.Intercept(func(_, path string) error {
		for name := range strings.SplitSeq(filepath.ToSlash(path), "/") {
			base, _, _ := strings.Cut(strings.ToUpper(name), ".")
			if slices.Contains([]string{"CON", "PRN", "AUX", "NUL", "COM1", "LPT9"}, base) {
				return syscall.EINVAL
			}
		}
		return nil
	})
}
