//go:build !linux

package filesystem

import "os"

// NoReadahead does nothing on this system.
func NoReadahead(*os.File) {}

// Prefetch does nothing on this system.
func Prefetch(*os.File, int64, int64) {}
