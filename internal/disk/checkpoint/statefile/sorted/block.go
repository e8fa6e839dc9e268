package sorted

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
)

// Stored format. A block has its entries, then the offset of each entry and of their end, and then the
// number of entries, in 4 bytes each. An entry has 2 bytes with the length of its key and the
// tombstone bit, the key and the value. All numbers are little-endian.
type block []byte

const (
	tombstoneBit = 1 << 15
	maxKeyBytes  = tombstoneBit - 1
)

var (
	little     = binary.LittleEndian
	castagnoli = crc32.MakeTable(crc32.Castagnoli)

	errMalformed = errors.New("its content is malformed")
)

// An entry is a record or a tombstone.
type entry struct {
	key, value []byte
	deleted    bool
}

func (b block) len() int { return int(little.Uint32(b[len(b)-4:])) }

func (b block) offsets() []byte { return b[len(b)-8-4*b.len():] }

func (b block) entry(i int) entry {
	offsets := b.offsets()[4*i:]
	start, end := little.Uint32(offsets), little.Uint32(offsets[4:])
	header := little.Uint16(b[start:])
	value := start + 2 + uint32(header&maxKeyBytes)
	return entry{b[start+2 : value : value], b[value:end:end], header&tombstoneBit != 0}
}

// onlyValue returns the value of a block that has one entry, without a key. It doesn't touch the
// block's memory, which is seldom in the processor's cache.
func (b block) onlyValue() []byte { return b[2:max(len(b)-12, 2)] }

// search returns the number of entries whose keys are below key.
func (b block) search(key string) int {
	offsets, low, high := b.offsets(), 0, b.len()
	for low < high {
		middle := (low + high) / 2
		e := b[little.Uint32(offsets[4*middle:]):]
		if string(e[2:2+little.Uint16(e)&maxKeyBytes]) < key {
			low = middle + 1
		} else {
			high = middle
		}
	}
	return low
}

// isWellFormed reports whether the block has entries, and all of them lie within it.
func (b block) isWellFormed() bool {
	if len(b) < 8 || b.len() < 1 || b.len() > (len(b)-8)/4 {
		return false
	}
	offsets := b.offsets()
	for i := range b.len() {
		start, end := int64(little.Uint32(offsets[4*i:])), int64(little.Uint32(offsets[4*i+4:]))
		if end > int64(len(b)) || start+2 > end || start+2+int64(little.Uint16(b[start:])&maxKeyBytes) > end {
			return false
		}
	}
	return true
}

// A blockBuilder collects the entries of a block.
type blockBuilder struct{ data, offsets []byte }

func (b *blockBuilder) len() int { return len(b.offsets) / 4 }

func (b *blockBuilder) bytes() int { return len(b.data) + len(b.offsets) }

func (b *blockBuilder) add(e entry) {
	header := uint16(len(e.key))
	if e.deleted {
		header |= tombstoneBit
	}
	b.offsets = little.AppendUint32(b.offsets, uint32(len(b.data)))
	b.data = append(append(little.AppendUint16(b.data, header), e.key...), e.value...)
}

// finish returns the block, which is valid until the next add.
func (b *blockBuilder) finish() block {
	end := uint32(len(b.data))
	all := little.AppendUint32(little.AppendUint32(append(b.data, b.offsets...), end), uint32(b.len()))
	b.data, b.offsets = all[:0], b.offsets[:0]
	return all
}

// A blockRef says where a block is in its segment. Stored format: the three numbers, 4 bytes each.
type blockRef struct{ offset, length, checksum uint32 }

const refBytes = 12

func (r blockRef) end() int64 { return int64(r.offset) + int64(r.length) }

func (r blockRef) appendTo(b []byte) []byte {
	return little.AppendUint32(little.AppendUint32(little.AppendUint32(b, r.offset), r.length), r.checksum)
}

// decodeRef returns a reference to nothing, which can't be read, if b has another length.
func decodeRef(b []byte) blockRef {
	if len(b) != refBytes {
		return blockRef{}
	}
	return blockRef{little.Uint32(b), little.Uint32(b[4:]), little.Uint32(b[8:])}
}

// ref returns the reference that an entry has as its value.
func (b block) ref(i int) blockRef { return decodeRef(b.entry(i).value) }
