// Package buffers reuses the memory through which events pass on their way between sockets and files. A node's heap is
// small, so new memory for each step would keep the garbage collector running.
//
// A buffer has one owner at a time, and only the owner may give it back. That is optional: the collector frees a buffer
// that is just dropped, as it does those that stay unused here. So code that isn't sure whether anything still refers to
// a buffer, such as after a timeout, drops it.
package buffers

import (
	"math/bits"
	"sync"
)

// minSize is the size below which a buffer is cheaper to allocate.
const minSize = 512

// spare holds the unused buffers by size class.
var spare [4 * bits.UintSize]sync.Pool

// sizeClass rounds a size up by less than a quarter.
func sizeClass(size int) (class, capacity int) {
	shift := bits.Len(uint(size-1)) - 3 //nolint:gosec // at least minSize
	steps := (size-1)>>shift + 1        // 5 to 8
	return 4*shift + steps, steps << shift
}

// Cost is the most memory that buffers with so many bytes can take.
func Cost(size int) int { return size + size/4 }

// Get returns an empty buffer with room for size bytes. That room may still contain another client's data.
func Get(size int) []byte {
	if size < minSize {
		return make([]byte, 0, size)
	}
	class, capacity := sizeClass(size)
	if b, ok := spare[class].Get().(*[]byte); ok {
		unmark(*b)
		return *b
	}
	return make([]byte, 0, capacity)
}

// Put takes buffers back. Nothing may refer to any of their bytes afterwards, up to their capacities.
func Put(buffers ...[]byte) {
	for _, b := range buffers {
		if cap(b) < minSize {
			continue
		}
		if class, capacity := sizeClass(cap(b)); capacity == cap(b) {
			poison(b)
			spare[class].Put(new(b[:0]))
		}
	}
}

// Grow returns a buffer with the content of b, and with room for n more bytes. If that isn't b, it has given b back.
func Grow(b []byte, n int) []byte {
	if len(b)+n <= cap(b) {
		return b
	}
	grown := append(Get(max(len(b)+n, 2*len(b))), b...)
	Put(b)
	return grown
}

// A Set owns buffers that are given back together, such as those in which a page of events lies. A nil *Set stands for
// a caller that keeps what it gets.
type Set [][]byte

// Get returns an empty buffer with room for size bytes, which belongs to the set.
func (s *Set) Get(size int) []byte {
	if s == nil {
		return make([]byte, 0, size)
	}
	b := Get(size)
	s.Add(b)
	return b
}

// Add makes the set the owner of some buffers.
func (s *Set) Add(buffers ...[]byte) {
	if s != nil {
		*s = append(*s, buffers...)
	}
}

// Release gives all buffers back, and empties the set.
func (s *Set) Release() {
	if s != nil {
		Put(*s...)
		*s = nil
	}
}
