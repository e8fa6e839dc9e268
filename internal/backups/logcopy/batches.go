package logcopy

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
)

// Stored format: a batch is batchFields varints in the order of [Piece.AppendTo], and then its events. The magic of the
// manifest or the file around it says the version.
const batchFields = 9

// diskOverhead is what the files of a log add to each batch.
const diskOverhead = 72

// Batch is one append, or the batch without events with which a leader has begun its epoch.
type Batch struct {
	Epoch, Offset    uint64
	Time             int64
	Writer, Sequence uint64
	Count            uint32
	// Events is encoded as in the log, and a block of S2 if Compressed is set.
	Events     []byte
	Compressed bool
	// Skip is the size in bytes of an accepted gap before this batch, or 0.
	Skip int64
}

// End returns the position of a log that ends with the batch.
func (b *Batch) End() Position { return Position{b.Epoch, b.Offset + uint64(b.Count)} }

func (b *Batch) follows(p Position) bool {
	isInPlace := b.Offset == p.Offset || b.Offset > p.Offset && b.Skip > 0
	return isInPlace && p.Before(b.End())
}

// Piece is consecutive batches of a log.
type Piece struct {
	From    Position
	Batches []Batch
}

// End returns the position after the last batch.
func (p Piece) End() Position {
	if len(p.Batches) == 0 {
		return p.From
	}
	return p.Batches[len(p.Batches)-1].End()
}

// Bytes returns the room that the batches take on a disk.
func (p Piece) Bytes() (n int64) {
	for i := range p.Batches {
		n += diskOverhead + int64(len(p.Batches[i].Events))
	}
	return n
}

// Check returns an error unless each batch follows the one before it.
func (p Piece) Check() error {
	at := p.From
	for i := range p.Batches {
		b := &p.Batches[i]
		if !b.follows(at) {
			return fmt.Errorf("a batch from offset %d to %+v can't follow %+v", b.Offset, b.End(), at)
		}
		at = b.End()
	}
	return nil
}

// After returns the batches that end after a position.
func (p Piece) After(at Position) Piece {
	for len(p.Batches) > 0 && !at.Before(p.Batches[0].End()) {
		p = Piece{p.Batches[0].End(), p.Batches[1:]}
	}
	return p
}

// AppendTo encodes the batches.
func (p Piece) AppendTo(data []byte) []byte {
	data = slices.Grow(data, int(p.Bytes()))
	for i := range p.Batches {
		b := &p.Batches[i]
		var compressed uint64
		if b.Compressed {
			compressed = 1
		}
		fields := [batchFields]uint64{b.Epoch, b.Offset, uint64(b.Time), b.Writer, b.Sequence, uint64(b.Count), compressed, uint64(b.Skip), uint64(len(b.Events))}
		data = append(appendNumbers(data, fields[:]...), b.Events...)
	}
	return data
}

var errMalformed = errors.New("a batch is malformed")

// DecodeBatches is the inverse of [Piece.AppendTo]. The events share the memory of data.
func DecodeBatches(data []byte) (batches []Batch, err error) {
	for len(data) > 0 {
		var f [batchFields]uint64
		if data, err = cutNumbers(data, f[:]); err != nil {
			return nil, err
		}
		offset, count, compressed, skip, size := f[1], f[5], f[6], f[7], f[8]
		if max(offset, skip) > math.MaxInt64 || count > math.MaxUint32 || compressed > 1 || size > uint64(len(data)) {
			return nil, errMalformed
		}
		batches = append(batches, Batch{
			Epoch: f[0], Offset: offset, Time: int64(f[2]), Writer: f[3], Sequence: f[4],
			Count: uint32(count), Compressed: compressed == 1, Skip: int64(skip), Events: data[:size:size],
		})
		data = data[size:]
	}
	return batches, nil
}

func appendNumbers(data []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		data = binary.AppendUvarint(data, n)
	}
	return data
}

// cutNumbers fills numbers from the beginning of data, and returns the rest.
func cutNumbers(data []byte, numbers []uint64) ([]byte, error) {
	for i := range numbers {
		number, size := binary.Uvarint(data)
		if size <= 0 {
			return nil, errMalformed
		}
		numbers[i] = number
		data = data[size:]
	}
	return data, nil
}
