package transport

import (
	"math/bits"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
)

// LargeBufMin is the smallest size of a large buffer. The others have twice as much, four times, and so on.
const LargeBufMin = 2 * ReadBufferMax

// TakeLarge returns a buffer of at least n bytes. Large buffers are shared between streams while bytes arrive, so that a stream of large
// messages causes no garbage and an idle one keeps at most ReadBufferMax.
func TakeLarge(n int) []byte {
	size := LargeBufMin << bits.Len(uint(max(n-1, 0))/LargeBufMin) //nolint:gosec // not negative
	return buffers.Get(size)[:size]
}

// Grow returns a buffer with the content of b and space for n more bytes. If it is large, it comes from [TakeLarge], and b may be used again by others.
func Grow(b []byte, n int) []byte {
	if need := len(b) + n; need > cap(b) && need > ReadBufferMax {
		large := TakeLarge(need)[:len(b)]
		copy(large, b)
		GiveLarge(b)
		return large
	}
	return slices.Grow(b, n)
}

// GiveLarge returns a buffer after use. Smaller buffers are ignored, because their streams keep them.
func GiveLarge(b []byte) {
	if cap(b) >= LargeBufMin {
		buffers.Put(b)
	}
}
