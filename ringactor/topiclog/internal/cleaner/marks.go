package cleaner

import (
	"crypto/sha256"
	"encoding/binary"
	"math/bits"
)

const (
	// maxKeys fills three quarters of a table of 96 MiB.
	maxKeys   = 3 << 20
	slotBytes = 24
	// sizeBits is enough for the size of any record.
	sizeBits = 21
)

// marks finds the superseded records of a log, which it knows by their numbers in a scan.
//
// Its table has the last record of each key. Once that is full, it admits no new key, and the records of those keys wait
// for another scan. So each key is followed from its first record to its last within one scan.
type marks struct {
	slots []slot
	// The table takes limit keys, and has count.
	limit, count int
	// salted begins with a secret, so that nobody can choose two keys with the same hash.
	salted []byte

	judged, dead bitset
	hasLeftSome  bool
	// These sum up the dead records.
	deadCount uint64
	deadBytes int64
}

// slot keeps 128 bits of a key's hash instead of the key, as Kafka's cleaner does.
type slot struct {
	hash [2]uint64
	// record has the number above the size. It is 0 in a free slot, because no record is empty.
	record uint64
}

type bitset []uint64

func (b bitset) has(i uint64) bool { return i/64 < uint64(len(b)) && b[i/64]>>(i%64)&1 != 0 }

func (b *bitset) add(i uint64) {
	for uint64(len(*b)) <= i/64 {
		*b = append(*b, 0)
	}
	(*b)[i/64] |= 1 << (i % 64)
}

const saltBytes = 16

func newMarks(records uint64, keys int, salt [saltBytes]byte) *marks {
	limit := int(min(records+1, uint64(keys)))
	return &marks{
		slots: make([]slot, (4*limit+2)/3), limit: limit, salted: salt[:],
		judged: make(bitset, 0, records/64+1), dead: make(bitset, 0, records/64+1),
	}
}

func (m *marks) bytes() int { return len(m.slots)*slotBytes + 8*(cap(m.judged)+cap(m.dead)) }

// see marks the previous record with the same key.
func (m *marks) see(number uint64, key []byte, size int) {
	if m.judged.has(number) {
		return
	}
	m.salted = append(m.salted[:saltBytes], key...)
	sum := sha256.Sum256(m.salted)
	hash := [2]uint64{binary.LittleEndian.Uint64(sum[:]), binary.LittleEndian.Uint64(sum[8:])}
	i, _ := bits.Mul64(hash[0], uint64(len(m.slots)))
	for m.slots[i].record != 0 && m.slots[i].hash != hash {
		i = (i + 1) % uint64(len(m.slots))
	}
	switch previous := m.slots[i].record; {
	case previous != 0:
		m.kill(previous>>sizeBits, int(previous&(1<<sizeBits-1)))
	case m.count == m.limit:
		m.hasLeftSome = true
		return
	default:
		m.count++
	}
	m.slots[i] = slot{hash, number<<sizeBits | uint64(size)}
	m.judged.add(number)
}

func (m *marks) kill(number uint64, size int) {
	if !m.dead.has(number) {
		m.dead.add(number)
		m.deadCount++
		m.deadBytes += int64(size)
	}
}

// endScan reports whether another scan is needed. If not, it frees the table.
func (m *marks) endScan() (again bool) {
	again = m.hasLeftSome
	if !again {
		m.slots, m.judged = nil, nil
	}
	clear(m.slots)
	m.count = 0
	m.hasLeftSome = false
	return again
}
