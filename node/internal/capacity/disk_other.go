//go:build !linux && !darwin && !freebsd && !windows

package capacity

func diskSize(string) uint64 { return 0 }
