package records

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/proto"
)

// Record is a message that a state contains. Records have no maps, so that equal records have equal
// encodings.
type Record interface {
	proto.Message
	SizeVT() int
	MarshalToSizedBufferVT(b []byte) (int, error)
}

var hashBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Hash returns what a record adds to the digest of a state. It is a format.
func Hash(kind byte, r Record) uint64 {
	pooled, size := hashBuffers.Get().(*[]byte), 1+r.SizeVT()
	defer hashBuffers.Put(pooled)
	*pooled = slices.Grow(*pooled, size)
	buf := (*pooled)[:size]
	buf[0] = kind
	if n, err := r.MarshalToSizedBufferVT(buf[1:]); err != nil || n != len(buf)-1 {
		panic(fmt.Sprintf("durable: a record of %d bytes can't be marshalled: %d bytes, %v", len(buf)-1, n, err))
	}
	h := xxhash.Sum64(buf)
	var mixed [8]byte // the sum of hashes must not be linear in them
	binary.LittleEndian.PutUint64(mixed[:], h)
	return xxhash.Sum64(mixed[:])
}

// Load decodes the payload of a record into m, and gives that to put. Errors wrap [ErrInvalid].
func Load[T proto.Message](payload []byte, m T, put func(T)) error {
	if err := proto.Unmarshal(payload, m); err != nil {
		return fmt.Errorf("%w: a record can't be decoded: %w", ErrInvalid, err)
	}
	put(m)
	return nil
}
