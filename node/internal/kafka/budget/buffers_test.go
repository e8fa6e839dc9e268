package budget

import "testing"

func TestBuffersHaveRoomWithinTheirCost(t *testing.T) {
	for size := 0; size < 8<<20; size += 1 + size/100 {
		b := NewBuffer(size)
		if len(b) != 0 || cap(b) < size || cap(b) > BufferCost(size) {
			t.Fatalf("a buffer for %d bytes has the length %d and the capacity %d", size, len(b), cap(b))
		}
		Recycle(make([]byte, size), b[:size])
	}
}
