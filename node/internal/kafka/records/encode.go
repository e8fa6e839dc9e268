package records

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
)

// EncodeEvents returns as many events as fit into limit, but at least one, as batches without compression.
//
// An event without a producer's time gets the leader's. Kafka has only one such time for each batch, so a new one begins
// whenever that changes.
func EncodeEvents(events []topiclog.Event, limit int) (out []byte, count int) {
	size, first := 0, 0
	for ; count < len(events); count++ {
		e, grown := &events[count], size
		if count == 0 || !sharesBatch(&events[first], e) {
			first = count
			grown += BatchHeaderBytes
		}
		body := recordSize(e, offsetDelta(&events[first], e), timeDelta(&events[first], e))
		grown += kbin.VarintLen(int32(body)) + body
		if count > 0 && grown > limit {
			break
		}
		size = grown
	}
	out = buffers.Get(size)
	for rest := events[:count]; len(rest) > 0; {
		n := 1
		for n < len(rest) && sharesBatch(&rest[0], &rest[n]) {
			n++
		}
		out, rest = AppendBatch(out, rest[:n]), rest[n:]
	}
	return out, count
}

func sharesBatch(first, e *topiclog.Event) bool {
	if e.Offset-first.Offset > math.MaxInt32 { // compaction can leave holes of any size
		return false
	}
	if first.ProducedAt.IsZero() {
		return e.ProducedAt.IsZero() && e.Time.Equal(first.Time)
	}
	return !e.ProducedAt.IsZero()
}

func offsetDelta(first, e *topiclog.Event) int { return int(e.Offset - first.Offset) }

func timeDelta(first, e *topiclog.Event) int64 {
	return e.ProducedAt.UnixMilli() - first.ProducedAt.UnixMilli()
}

// recordSize returns the size of a record without its own length.
func recordSize(e *topiclog.Event, index int, delta int64) int {
	size := 1 + kbin.VarlongLen(delta) + kbin.VarintLen(int32(index)) + fieldSize(len(e.Key)) + fieldSize(len(e.Data)) + kbin.VarintLen(int32(len(e.Headers)))
	for _, h := range e.Headers {
		size += fieldSize(len(h.Key)) + fieldSize(len(h.Value))
	}
	return size
}

// fieldSize is right for null too, whose length takes one byte like that of an empty field.
func fieldSize(length int) int { return kbin.VarintLen(int32(length)) + length }

// AppendBatch encodes events as one batch without compression. There must be at least one, and all must be able to share a batch.
func AppendBatch(out []byte, events []topiclog.Event) []byte {
	first, begin := &events[0], len(out)
	b := kmsg.RecordBatch{
		FirstOffset: int64(first.Offset), LastOffsetDelta: int32(offsetDelta(first, &events[len(events)-1])), NumRecords: int32(len(events)), Magic: BatchVersion,
		FirstTimestamp: first.ProducedAt.UnixMilli(), MaxTimestamp: first.ProducedAt.UnixMilli(),
		PartitionLeaderEpoch: NoEpoch, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
	}
	out = append(out, make([]byte, BatchHeaderBytes)...)
	for i := range events {
		e := &events[i]
		delta := timeDelta(first, e)
		b.MaxTimestamp = max(b.MaxTimestamp, b.FirstTimestamp+delta)
		out = kbin.AppendVarint(out, int32(recordSize(e, offsetDelta(first, e), delta)))
		out = kbin.AppendVarlong(append(out, 0), delta)
		out = kbin.AppendVarint(out, int32(offsetDelta(first, e)))
		out = kbin.AppendVarintBytes(out, e.Key)
		out = kbin.AppendVarintBytes(out, e.Data)
		out = kbin.AppendVarint(out, int32(len(e.Headers)))
		for _, h := range e.Headers {
			out = kbin.AppendVarintBytes(kbin.AppendVarintString(out, h.Key), h.Value)
		}
	}
	if first.ProducedAt.IsZero() {
		b.Attributes = LogAppendTimeFlag
		b.FirstTimestamp, b.MaxTimestamp = first.Time.UnixMilli(), first.Time.UnixMilli()
	}
	b.Length = int32(len(out) - begin - LengthEnd)
	b.AppendTo(out[:begin]) // fills the room that was left for it
	binary.BigEndian.PutUint32(out[begin+checksumEnd-4:], crc32.Checksum(out[begin+checksumEnd:], castagnoli))
	return out
}

// AppendMarker encodes a control batch that takes one offset, and ends a transaction which has no records. Consumers show
// nothing of it, and go on after it.
func AppendMarker(out []byte, offset uint64) []byte {
	// The key has a version and the type ABORT, and the value a version and the coordinator's epoch. All of them are 0.
	marker := topiclog.Event{Offset: offset, Key: make([]byte, 2+2), Data: make([]byte, 2+4), ProducedAt: time.UnixMilli(NoTimestamp)}
	var b kmsg.RecordBatch
	_ = b.ReadFrom(AppendBatch(nil, []topiclog.Event{marker})) // it has just been encoded
	b.Attributes, b.ProducerID, b.ProducerEpoch = TransactionalFlag|controlFlag, 0, 0
	sealed := SealBatch(&b)
	defer buffers.Put(sealed)
	return append(out, sealed...)
}
