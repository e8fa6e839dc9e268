package budget

import (
	"math/bits"
	"sync"
)

// minRecycled is the size below which a buffer is cheaper to allocate.
const minRecycled = 512

// spareBuffers holds unused buffers by size class. A record is copied four times on its way through the server, and a node's heap
// is small, so fresh memory for each copy would keep the garbage collector running. The collector still frees what stays unused.
var spareBuffers [4 * bits.UintSize]sync.Pool

// sizeClass rounds a size up by less than a quarter.
func sizeClass(size int) (class, capacity int) {
	shift := bits.Len(uint(size-1)) - 3
	steps := (size-1)>>shift + 1 // 5 to 8
	return 4*shift + steps, steps << shift
}

// BufferCost is the most memory that buffers with so many bytes can take.
func BufferCost(size int) int { return size + size/4 }

// NewBuffer returns an empty buffer with room for size bytes. That room may still contain another client's data.
func NewBuffer(size int) []byte {
	if size < minRecycled {
		return make([]byte, 0, size)
	}
	class, capacity := sizeClass(size)
	if spare, ok := spareBuffers[class].Get().(*[]byte); ok {
		return *spare
	}
	return make([]byte, 0, capacity)
}

// Recycle takes buffers to which nothing refers any more. Calling it is optional.
func Recycle(buffers ...[]byte) {
	for _, b := range buffers {
		if cap(b) < minRecycled {
			continue
		}
		if class, capacity := sizeClass(cap(b)); capacity == cap(b) {
			spareBuffers[class].Put(new(b[:0]))
		}
	}
}
