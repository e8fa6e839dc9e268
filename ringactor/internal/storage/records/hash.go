package records

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/protobuf/encoding/protowire"
)

// Record is a protobuf message that is stored in a replicated state. Records have no maps, so that equal records have
// equal encodings.
type Record interface {
	SizeVT() int
	MarshalToSizedBufferVT(b []byte) (int, error)
}

// Encode returns the bytes of a record.
func Encode(r Record) []byte {
	encoded := make([]byte, r.SizeVT())
	if n, err := r.MarshalToSizedBufferVT(encoded); err != nil || n != len(encoded) {
		panic(fmt.Sprintf("durable: a record of %d bytes can't be marshalled: %d bytes, %v", len(encoded), n, err))
	}
	return encoded
}

// Decode reads what Encode has returned into r, and returns r.
func Decode[R interface{ UnmarshalVT([]byte) error }](encoded []byte, r R) R {
	if err := r.UnmarshalVT(encoded); err != nil {
		panic(fmt.Sprintf("durable: a record of %d bytes can't be unmarshalled: %v", len(encoded), err))
	}
	return r
}

// BytesField returns a bytes field of an encoded record, without decoding the record or copying the field. It returns
// nil for an empty field.
func BytesField(encoded []byte, field protowire.Number) []byte {
	for len(encoded) > 0 {
		number, wire, n := protowire.ConsumeTag(encoded)
		if encoded = encoded[n:]; number == field {
			value, _ := protowire.ConsumeBytes(encoded)
			return slices.Clip(value)
		}
		encoded = encoded[protowire.ConsumeFieldValue(number, wire, encoded):]
	}
	return nil
}

var hashBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Hash returns what a record adds to the digest of a state. Digests are stored and compared between replicas, so the
// result must never change.
func Hash(kind byte, r Record) uint64 {
	pooled, size := hashBuffers.Get().(*[]byte), 1+r.SizeVT()
	defer hashBuffers.Put(pooled)
	*pooled = slices.Grow(*pooled, size)
	buf := (*pooled)[:size]
	buf[0] = kind
	if n, err := r.MarshalToSizedBufferVT(buf[1:]); err != nil || n != len(buf)-1 {
		panic(fmt.Sprintf("durable: a record of %d bytes can't be marshalled: %d bytes, %v", len(buf)-1, n, err))
	}
	return mix(xxhash.Sum64(buf))
}

// HashEncoded is [Hash] for the bytes of a record.
func HashEncoded(kind byte, encoded []byte) uint64 {
	var d xxhash.Digest
	d.Reset()
	d.Write([]byte{kind})
	d.Write(encoded)
	return mix(d.Sum64())
}

// mix hashes a hash once more. A digest is a sum, in which related hashes could otherwise cancel each other out.
func mix(hash uint64) uint64 {
	var b [8]byte
	binary.LittleEndian.PutUint64(b[:], hash)
	return xxhash.Sum64(b[:])
}

// AppendNumbers appends numbers as varints.
func AppendNumbers(encoded []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		encoded = binary.AppendUvarint(encoded, n)
	}
	return encoded
}

// Numbers reads varints, and returns what follows them. Errors wrap [ErrInvalid].
func Numbers(encoded []byte, numbers ...*uint64) (rest []byte, err error) {
	for _, to := range numbers {
		var n int
		if *to, n = binary.Uvarint(encoded); n <= 0 {
			return nil, fmt.Errorf("%w: a number is missing", ErrInvalid)
		}
		encoded = encoded[n:]
	}
	return encoded, nil
}
