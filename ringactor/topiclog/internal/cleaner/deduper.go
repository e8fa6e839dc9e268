package cleaner

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"math/bits"
)

const (
	// maxKeys fills three quarters of a table of 96 MiB.
	maxKeys   = 3 << 20
	slotBytes = 24
	// sizeBits is enough for the size of any record.
	sizeBits = 21
	// queueLength is about the number of cache misses that a processor can wait for at once.
	queueLength = 32
)

// deduper finds the superseded records of a log, as the offset map of Kafka's cleaner does. It knows records by their
// numbers in a scan, and keeps the set of those that are dead, for whatever reason.
//
// Its table has the latest record of each key. Once the table is full, it admits no new key, and the records of those
// keys wait for another scan. So each key is followed from its first record to its last within one scan. With room for
// two keys:
//
//	number       0   1      2   3   4
//	key          a   b      c   a   c
//	first scan   in  in     -   in  -      0 is dead
//	second scan  -   -      in  -   in     2 is dead
type deduper struct {
	slots []slot
	// The table takes limit keys, and has count.
	limit, count int
	hasher       hasher
	// queue has the records that were seen, but haven't entered the table yet.
	queue []slot
	// touched only keeps the compiler from removing the loads that warm the cache.
	touched uint64

	// entered has the records that have been in the table, which later scans skip. dead has those that the new base
	// leaves out. hasLeftSome means that the table has turned a key away in this scan.
	entered, dead bitset
	hasLeftSome   bool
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

// hasher computes the CBC-MAC of a key's length and the key, which is several times faster than SHA-256. Its secret is random, so
// nobody can choose two keys with the same hash.
type hasher struct {
	cipher cipher.Block
	block  [aes.BlockSize]byte
}

func (h *hasher) sum(key []byte) [2]uint64 {
	le, block := binary.LittleEndian, h.block[:]
	sum := [2]uint64{uint64(len(key))}
	var chunk [aes.BlockSize]byte
	// The length fills half of the first block, so a short key takes only one.
	for taken := copy(chunk[8:], key); ; taken = copy(chunk[:], key) {
		le.PutUint64(block, sum[0]^le.Uint64(chunk[:]))
		le.PutUint64(block[8:], sum[1]^le.Uint64(chunk[8:]))
		h.cipher.Encrypt(block, block)
		sum = [2]uint64{le.Uint64(block), le.Uint64(block[8:])}
		key = key[taken:]
		if len(key) == 0 {
			return sum
		}
		clear(chunk[:])
	}
}

type bitset []uint64

func (b bitset) has(i uint64) bool { return i/64 < uint64(len(b)) && b[i/64]>>(i%64)&1 != 0 }

// firstMissing returns the lowest number that the set lacks.
func (b bitset) firstMissing() uint64 {
	for i, word := range b {
		if ^word != 0 {
			return uint64(64*i + bits.TrailingZeros64(^word))
		}
	}
	return uint64(64 * len(b))
}

func (b *bitset) add(i uint64) {
	for uint64(len(*b)) <= i/64 {
		*b = append(*b, 0)
	}
	(*b)[i/64] |= 1 << (i % 64)
}

const secretBytes = 16

func newDeduper(records uint64, keys int, secret [secretBytes]byte) *deduper {
	block, _ := aes.NewCipher(secret[:]) // it fails only for other sizes
	limit := int(min(records+1, uint64(keys)))
	return &deduper{
		slots: make([]slot, (4*limit+2)/3), limit: limit, hasher: hasher{cipher: block},
		entered: make(bitset, 0, records/64+1), dead: make(bitset, 0, records/64+1),
	}
}

func (m *deduper) bytes() int { return len(m.slots)*slotBytes + 8*(cap(m.entered)+cap(m.dead)) }

// see takes the next record of a scan. The previous one with the same key is marked as dead, at the latest in endScan.
func (m *deduper) see(number uint64, key []byte, size int) {
	if m.entered.has(number) {
		return
	}
	m.queue = append(m.queue, slot{m.hasher.sum(key), number<<sizeBits | uint64(size)})
	if len(m.queue) == queueLength {
		m.flush()
	}
}

// flush first loads all the slots that it needs. The table is far larger than any cache, and these loads overlap.
func (m *deduper) flush() {
	for i := range m.queue {
		m.touched += m.slots[m.home(m.queue[i].hash)].record
	}
	for _, s := range m.queue {
		m.enter(s)
	}
	m.queue = m.queue[:0]
}

func (m *deduper) home(hash [2]uint64) int {
	i, _ := bits.Mul64(hash[0], uint64(len(m.slots)))
	return int(i)
}

func (m *deduper) enter(s slot) {
	i := m.home(s.hash)
	for m.slots[i].record != 0 && m.slots[i].hash != s.hash {
		i++
		if i == len(m.slots) {
			i = 0
		}
	}
	switch previous := m.slots[i].record; {
	case previous != 0:
		m.markDead(previous>>sizeBits, int(previous&(1<<sizeBits-1)))
	case m.count == m.limit:
		m.hasLeftSome = true
		return
	default:
		m.count++
	}
	m.slots[i] = s
	m.entered.add(s.record >> sizeBits)
}

func (m *deduper) markDead(number uint64, size int) {
	if !m.dead.has(number) {
		m.dead.add(number)
		m.deadCount++
		m.deadBytes += int64(size)
	}
}

// endScan reports whether another scan is needed. If not, the table stays, so that later records can still be seen.
func (m *deduper) endScan() (again bool) {
	m.flush()
	again = m.hasLeftSome
	if again {
		clear(m.slots)
		m.count = 0
		m.hasLeftSome = false
	}
	return again
}

// freeTable ends the deduplication. Only the set of dead records stays.
func (m *deduper) freeTable() {
	m.flush()
	m.slots, m.entered = nil, nil
}
