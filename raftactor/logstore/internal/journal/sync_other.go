//go:build !linux

package journal

import "os"

func syncData(f *os.File) error { return f.Sync() }

func openDirect(string) directFile { return nil }

func isUnaligned(error) bool { return false }
