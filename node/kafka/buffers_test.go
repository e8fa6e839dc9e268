package kafka

import "testing"

func TestBuffersHaveRoomWithinTheirCost(t *testing.T) {
	for size := 0; size < 8<<20; size += 1 + size/100 {
		b := newBuffer(size)
		if len(b) != 0 || cap(b) < size || cap(b) > bufferCost(size) {
			t.Fatalf("a buffer for %d bytes has the length %d and the capacity %d", size, len(b), cap(b))
		}
		recycle(make([]byte, size), b[:size])
	}
}
