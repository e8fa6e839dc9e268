package buffers

import (
	"bytes"
	"testing"
)

func TestBuffersHaveRoomWithinTheirCost(t *testing.T) {
	for size := 0; size < 8<<20; size += 1 + size/100 {
		b := Get(size)
		if len(b) != 0 || cap(b) < size || cap(b) > Cost(size) {
			t.Fatalf("a buffer for %d bytes has %d, and room for %d", size, len(b), cap(b))
		}
		Put(make([]byte, size), b[:size])
	}
}

func TestGrowKeepsTheContent(t *testing.T) {
	Poison()
	var got, want []byte
	for i := range 300 {
		part := bytes.Repeat([]byte{byte(i)}, i)
		got = append(Grow(got, len(part)), part...)
		want = append(want, part...)
	}
	if !bytes.Equal(got, want) {
		t.Error("the content has changed")
	}
}

func TestPoisonShowsMistakes(t *testing.T) {
	Poison()
	var set Set
	b := append(set.Get(1000), bytes.Repeat([]byte{1}, 1000)...)
	set.Release()
	set.Release()
	if bytes.IndexByte(b, 1) >= 0 {
		t.Error("a buffer can still be read after it was given back")
	}
	defer func() {
		if recover() == nil {
			t.Error("a buffer was taken back twice")
		}
	}()
	Put(b)
}

func TestNilSetLeavesBuffersToItsCaller(t *testing.T) {
	Poison()
	var set *Set
	b := append(set.Get(1024), "kept"...)
	set.Add(b)
	set.Release()
	if string(b) != "kept" {
		t.Errorf("got %q", b)
	}
}
