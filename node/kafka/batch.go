package kafka

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// The layout of a record batch of version 2.
const (
	batchVersion = 2
	// The batch's length counts from lengthEnd on, and its checksum covers all from checksumEnd on.
	lengthEnd, versionAt, checksumEnd, batchHeaderBytes = 12, 16, 21, 61

	codecMask, logAppendTimeFlag, transactionalFlag, controlFlag = 0x07, 0x08, 0x10, 0x20
	noTimestamp                                                  = -1
)

const (
	// maxPlainBytes limits the records of a batch without compression.
	maxPlainBytes = storage.MaxBytes
	// maxGrowth is how many bytes more a record can take as an event, which contains its whole time and not just a difference.
	maxGrowth = 6
	// maxBatchBytes leaves room for the header, and for records that compression makes larger.
	maxBatchBytes = maxPlainBytes + 32<<10
	// recordCost and headerCost are the sizes of a topiclog.Record and a topiclog.Header.
	recordCost, headerCost = 104, 40
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var (
	errBatchTooLarge = refuse(kerr.MessageTooLarge, "a batch may have at most %d records with %d bytes, counted without compression", storage.MaxEvents, maxPlainBytes)
	errBadRecords    = refuse(kerr.InvalidRecord, "the records of the batch are malformed")
	errPlainTopic    = refuse(kerr.InvalidRecord, "the topic stores no keys, headers or null values, because it was created without %s=true", recordsSetting)
	errTransactions  = refuse(kerr.TransactionalIDAuthorizationFailed, "this server has no transactions")
)

// parseBatch checks all but the records. They share the memory of raw.
func parseBatch(raw []byte) (b kmsg.RecordBatch, _ error) {
	switch {
	case len(raw) > versionAt && raw[versionAt] < batchVersion:
		return b, refuse(kerr.UnsupportedForMessageFormat, "the format of messages from before Kafka 0.11 isn't supported")
	case len(raw) < batchHeaderBytes || b.ReadFrom(raw) != nil || b.Magic != batchVersion || int(b.Length) != len(raw)-lengthEnd:
		return kmsg.RecordBatch{}, refuse(kerr.InvalidRecord, "a partition takes exactly one batch of records in each request")
	case crc32.Checksum(raw[checksumEnd:], castagnoli) != uint32(b.CRC):
		return kmsg.RecordBatch{}, refuse(kerr.CorruptMessage, "the checksum of the batch is wrong")
	case b.Attributes&controlFlag != 0:
		return b, refuse(kerr.InvalidRecord, "a client can't write control records")
	case b.Attributes&transactionalFlag != 0:
		return b, errTransactions
	case b.NumRecords > storage.MaxEvents:
		return b, errBatchTooLarge
	case b.NumRecords < 1, b.ProducerID >= 0 && (b.FirstSequence < 0 || b.ProducerEpoch < 0):
		return b, errBadRecords
	}
	return b, nil
}

// A wireRecord is one record of a batch. Its headers are still encoded.
type wireRecord struct {
	timeDelta   int64
	key, value  []byte
	headerCount int
	headers     kbin.Reader
}

// nextRecord reads a record up to its headers.
func nextRecord(all *kbin.Reader) (w wireRecord, ok bool) {
	r := kbin.Reader{Src: all.VarintBytes()}
	r.Int8() // attributes, of which there are none
	w.timeDelta = r.Varlong()
	r.Varint() // the offset, which the log assigns
	w.key = r.VarintBytes()
	w.value = r.VarintBytes()
	w.headerCount = int(r.Varint())
	w.headers = r
	return w, r.Ok() && w.headerCount >= 0
}

// checkRecords returns the number of headers in the uncompressed records of a batch. It allocates nothing.
func checkRecords(plain []byte, count int, topicHasRecords bool) (headers int, _ error) {
	all := kbin.Reader{Src: plain}
	for range count {
		w, ok := nextRecord(&all)
		for i := 0; ok && i < w.headerCount; i++ {
			key := w.headers.VarintBytes()
			w.headers.VarintBytes()
			ok = key != nil && w.headers.Ok()
		}
		switch {
		case !ok || len(w.headers.Src) > 0:
			return 0, errBadRecords
		case !topicHasRecords && (w.key != nil || w.value == nil || w.headerCount > 0):
			return 0, errPlainTopic
		}
		headers += w.headerCount
	}
	if len(all.Src) > 0 {
		return 0, errBadRecords
	}
	return headers, nil
}

// decodeRecords takes what checkRecords has accepted. Keys and values share the memory of plain.
func decodeRecords(b *kmsg.RecordBatch, plain []byte, headerCount int) []topiclog.Record {
	records := make([]topiclog.Record, b.NumRecords)
	headers := make([]topiclog.Header, headerCount)
	all := kbin.Reader{Src: plain}
	for i := range records {
		w, _ := nextRecord(&all)
		r := &records[i]
		r.Key, r.Data = w.key, w.value
		if millis := b.FirstTimestamp + w.timeDelta; millis != noTimestamp {
			r.ProducedAt = time.UnixMilli(millis)
		}
		r.Headers, headers = headers[:w.headerCount], headers[w.headerCount:]
		for j := range r.Headers {
			r.Headers[j] = topiclog.Header{Key: w.headers.VarintString(), Value: w.headers.VarintBytes()}
		}
	}
	return records
}

// encodeEvents returns as many events as fit into limit, but at least one, as batches without compression.
//
// An event without a producer's time gets the leader's. Kafka has only one such time for each batch, so a new one begins
// whenever that changes.
func encodeEvents(events []topiclog.Event, limit int) (out []byte, count int) {
	size, first := 0, 0
	for ; count < len(events); count++ {
		e, grown := &events[count], size
		if count == 0 || !sharesBatch(&events[first], e) {
			first = count
			grown += batchHeaderBytes
		}
		body := recordSize(e, count-first, timeDelta(&events[first], e))
		grown += kbin.VarintLen(int32(body)) + body
		if count > 0 && grown > limit {
			break
		}
		size = grown
	}
	out = newBuffer(size)
	for rest := events[:count]; len(rest) > 0; {
		n := 1
		for n < len(rest) && sharesBatch(&rest[0], &rest[n]) {
			n++
		}
		out, rest = appendBatch(out, rest[:n]), rest[n:]
	}
	return out, count
}

func sharesBatch(first, e *topiclog.Event) bool {
	if first.ProducedAt.IsZero() {
		return e.ProducedAt.IsZero() && e.Time.Equal(first.Time)
	}
	return !e.ProducedAt.IsZero()
}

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

func appendBatch(out []byte, events []topiclog.Event) []byte {
	first, begin := &events[0], len(out)
	b := kmsg.RecordBatch{
		FirstOffset: int64(first.Offset), LastOffsetDelta: int32(len(events) - 1), NumRecords: int32(len(events)), Magic: batchVersion,
		FirstTimestamp: first.ProducedAt.UnixMilli(), MaxTimestamp: first.ProducedAt.UnixMilli(),
		PartitionLeaderEpoch: noEpoch, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
	}
	out = append(out, make([]byte, batchHeaderBytes)...)
	for i := range events {
		e := &events[i]
		delta := timeDelta(first, e)
		b.MaxTimestamp = max(b.MaxTimestamp, b.FirstTimestamp+delta)
		out = kbin.AppendVarint(out, int32(recordSize(e, i, delta)))
		out = kbin.AppendVarlong(append(out, 0), delta)
		out = kbin.AppendVarint(out, int32(i))
		out = kbin.AppendVarintBytes(out, e.Key)
		out = kbin.AppendVarintBytes(out, e.Data)
		out = kbin.AppendVarint(out, int32(len(e.Headers)))
		for _, h := range e.Headers {
			out = kbin.AppendVarintBytes(kbin.AppendVarintString(out, h.Key), h.Value)
		}
	}
	if first.ProducedAt.IsZero() {
		b.Attributes = logAppendTimeFlag
		b.FirstTimestamp, b.MaxTimestamp = first.Time.UnixMilli(), first.Time.UnixMilli()
	}
	b.Length = int32(len(out) - begin - lengthEnd)
	b.AppendTo(out[:begin]) // fills the room that was left for it
	binary.BigEndian.PutUint32(out[begin+checksumEnd-4:], crc32.Checksum(out[begin+checksumEnd:], castagnoli))
	return out
}
