package boltfile

import (
	"math/bits"
	"runtime"
)

// Growth says which sizes a file can have while bbolt has it open for writing.
type Growth uint8

const (
	// Native is Stepwise on Windows. Elsewhere a file can have any size.
	Native Growth = iota
	// Stepwise files are as large as bbolt's memory map: a power of two from 32 KiB to 1 GiB, and then a whole
	// number of GiB. Whenever bbolt maps a file of another size, it extends the file, and fails if the disk is full.
	Stepwise
)

const (
	firstStep   = 32 << 10
	largestStep = 1 << 30
)

func (g Growth) hasSteps() bool { return g == Stepwise || runtime.GOOS == "windows" }

// InitialMap returns how much of a file bbolt should map when it opens it. That is less than the wanted size
// if the file would grow with the map.
func (g Growth) InitialMap(wanted int) int {
	if g.hasSteps() {
		return 0
	}
	return wanted
}

// FileSize returns the size of the smallest file that holds so many bytes.
func (g Growth) FileSize(bytes uint64) uint64 {
	switch {
	case !g.hasSteps():
		return bytes
	case bytes > largestStep:
		return (bytes + largestStep - 1) / largestStep * largestStep
	}
	return 1 << bits.Len64(max(bytes, firstStep)-1)
}

// stepWithin returns the size of the largest stepwise file that takes at most so many bytes.
func stepWithin(bytes int64) int64 {
	if bytes > largestStep {
		return bytes / largestStep * largestStep
	}
	return 1 << bits.Len64(uint64(bytes)) >> 1
}
