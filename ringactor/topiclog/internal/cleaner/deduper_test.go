package cleaner

import (
	"math/rand/v2"
	"testing"
)

func TestTooManyKeysCostOnlyFurtherScans(t *testing.T) {
	const keys = 200
	random := rand.New(rand.NewPCG(1, 1))
	log, last := make([]byte, 5000), map[byte]int{}
	for i := range log {
		log[i] = byte(random.IntN(keys))
		last[log[i]] = i
	}
	for limit, wantScans := range map[int]int{1: keys, 64: 4, keys - 1: 2, keys: 1} {
		m, scans := newDeduper(uint64(len(log)), limit, [secretBytes]byte{}), 0
		for again := true; again; again = m.endScan() {
			scans++
			for i, key := range log {
				m.see(uint64(i), []byte{key}, 1<<20)
			}
		}
		for i, key := range log {
			if m.dead.has(uint64(i)) == (last[key] == i) {
				t.Fatalf("with room for %d keys, record %d is misjudged: the last of its key is %d", limit, i, last[key])
			}
		}
		if scans != wantScans || m.deadBytes != int64(len(log)-keys)<<20 {
			t.Errorf("with room for %d keys, %d scans have freed %d bytes", limit, scans, m.deadBytes)
		}
	}
}

func TestMemoryHasItsStatedLimit(t *testing.T) {
	const records, rounding = 100_000_000, 16
	if got := newDeduper(records, maxKeys, [secretBytes]byte{}).bytes(); got > 96<<20+records/4+rounding {
		t.Errorf("the marks take %d bytes", got)
	}
}

func TestEachByteAndTheLengthOfAKeyCount(t *testing.T) {
	h := newDeduper(0, 1, [secretBytes]byte{}).hasher
	seen := map[[2]uint64][]byte{}
	for length := range 60 {
		for differsAt := range length + 1 {
			key := make([]byte, length+1)
			key[differsAt] = 1
			key = key[:length] // the last one has only zeros
			if other, exists := seen[h.sum(key)]; exists {
				t.Fatalf("%x and %x have the same hash", key, other)
			}
			seen[h.sum(key)] = key
		}
	}
}
