package kafka

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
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
	// maxPlainBytes limits the records of an ordinary batch without compression, and maxLargeBytes those of a large one (large.go).
	maxPlainBytes, maxLargeBytes = storage.MaxBytes, 16 << 20
	// maxBatchBytes limits a batch as it is sent, whatever max.message.bytes says, and a record without compression.
	maxBatchBytes = kafkabatch.MaxStored - keptOverhead
	// defaultBatchBytes applies without that setting. It leaves room for the header, and for records that compression makes larger.
	defaultBatchBytes = maxPlainBytes + 32<<10
	// maxHeaders limits those of one record, because a reader needs headerCost for a header of two bytes.
	maxHeaders = maxPlainBytes / 2
	// maxCompactedBytes keeps a record with its time within the limit of a compacted log.
	maxCompactedBytes = maxPlainBytes - 256 - binary.MaxVarintLen64
	// recordCost and headerCost are the sizes of a topiclog.Record and a topiclog.Header.
	recordCost, headerCost = 104, 40
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var (
	errBatchTooLarge  = refuse(kerr.MessageTooLarge, "a batch may have %d bytes, and %d MiB before compression; if its producer is idempotent, it may have %d records", maxBatchBytes, maxLargeBytes>>20, storage.MaxEvents)
	errHugeRecord     = refuse(kerr.MessageTooLarge, "a record may have %d bytes before compression, and %d headers", maxBatchBytes, maxHeaders)
	errBadRecords     = refuse(kerr.InvalidRecord, "the records of the batch are malformed")
	errPlainTopic     = refuse(kerr.InvalidRecord, "the topic stores no keys, headers or null values, because it was created without %s=true", recordsSetting)
	errNoKey          = refuse(kerr.InvalidRecord, "the topic is compacted, so each record needs a key")
	errRecordTooLarge = refuse(kerr.MessageTooLarge, "a record of a compacted topic may have %d bytes", maxCompactedBytes)
	errTransactions   = refuse(kerr.TransactionalIDAuthorizationFailed, "this server has no transactions")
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
	case b.NumRecords > maxLargeBytes:
		return b, errBatchTooLarge
	case b.NumRecords < 1, b.ProducerID >= 0 && (b.FirstSequence < 0 || b.ProducerEpoch < 0):
		return b, errBadRecords
	}
	return b, nil
}

// A summary describes checked records.
type summary struct {
	count, headers int
	// eventBytes is the most that they take as events.
	eventBytes int
	// The records count their times from firstTime, and latest is the highest. With dropsTimes they get the leader's time instead.
	firstTime, latest int64
	dropsTimes        bool
	// isRegular means that a consumer would find the same offsets and times in the batch as in its events.
	isRegular bool
}

// with adds a reader's present record.
func (s summary) with(r *kafkabatch.Reader) summary {
	millis := s.firstTime + r.TimeDelta
	s.isRegular = s.isRegular && int(r.OffsetDelta) == s.count && millis >= 0
	s.latest = max(s.latest, millis)
	s.count++
	s.headers += r.Headers
	s.eventBytes += kbin.VarlongLen(millis) + r.ContentBytes // an event has a byte of flags, but no length for its value
	return s
}

// decodingCost is the memory for the result of decodeRecords, and for the copy that the log's client makes.
func (s summary) decodingCost() int { return s.eventBytes + s.count*recordCost + s.headers*headerCost }

// checkRecords reads the uncompressed records of a batch. It allocates nothing.
func checkRecords(b *kmsg.RecordBatch, plain []byte, t *topicInfo) (summary, error) {
	s := summary{firstTime: b.FirstTimestamp, dropsTimes: t.times.usesAppendTime}
	s.isRegular = !s.dropsTimes && b.Attributes&^codecMask == 0 && b.LastOffsetDelta == b.NumRecords-1
	r, now := kafkabatch.NewReader(plain), time.Now().UnixMilli()
	for r.Next() {
		if !t.hasRecords && (r.Key != nil || r.Value == nil || r.Headers > 0) {
			return s, errPlainTopic
		}
		if t.needsKeys && r.Key == nil {
			return s, errNoKey
		}
		if r.ContentBytes > maxBatchBytes || r.Headers > maxHeaders {
			return s, errHugeRecord
		}
		if t.maxUnpackedRecord > 0 && r.ContentBytes > t.maxUnpackedRecord && b.Attributes&codecMask != 0 {
			return s, refuse(kerr.InvalidRecord, "a record has %d bytes before compression, and the topic's %s is %d", r.ContentBytes, maxUnpackedSetting, t.maxUnpackedRecord)
		}
		if t.isCompacted && r.ContentBytes > maxCompactedBytes {
			return s, errRecordTooLarge
		}
		if err := t.times.check(s.firstTime+r.TimeDelta, now); err != nil {
			return s, err
		}
		s = s.with(&r)
	}
	if r.Err() != nil || s.count != int(b.NumRecords) {
		return s, errBadRecords
	}
	s.isRegular = s.isRegular && !r.IsUnusual
	return s, nil
}

// decodeRecords takes what checkRecords has accepted. Keys and values share the memory of plain.
func decodeRecords(plain []byte, s summary) []topiclog.Record {
	records := make([]topiclog.Record, s.count)
	headers := make([]topiclog.Header, s.headers)
	in := kafkabatch.NewReader(plain)
	for i := 0; in.Next(); i++ {
		r := &records[i]
		r.Key, r.Data = in.Key, in.Value
		if millis := s.firstTime + in.TimeDelta; millis != noTimestamp && !s.dropsTimes {
			r.ProducedAt = time.UnixMilli(millis)
		}
		r.Headers, headers = headers[:in.Headers], headers[in.Headers:]
		for j := range r.Headers {
			key, value := in.NextHeader()
			r.Headers[j] = topiclog.Header{Key: string(key), Value: value}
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
		body := recordSize(e, offsetDelta(&events[first], e), timeDelta(&events[first], e))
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

func appendBatch(out []byte, events []topiclog.Event) []byte {
	first, begin := &events[0], len(out)
	b := kmsg.RecordBatch{
		FirstOffset: int64(first.Offset), LastOffsetDelta: int32(offsetDelta(first, &events[len(events)-1])), NumRecords: int32(len(events)), Magic: batchVersion,
		FirstTimestamp: first.ProducedAt.UnixMilli(), MaxTimestamp: first.ProducedAt.UnixMilli(),
		PartitionLeaderEpoch: noEpoch, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
	}
	out = append(out, make([]byte, batchHeaderBytes)...)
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
		b.Attributes = logAppendTimeFlag
		b.FirstTimestamp, b.MaxTimestamp = first.Time.UnixMilli(), first.Time.UnixMilli()
	}
	b.Length = int32(len(out) - begin - lengthEnd)
	b.AppendTo(out[:begin]) // fills the room that was left for it
	binary.BigEndian.PutUint32(out[begin+checksumEnd-4:], crc32.Checksum(out[begin+checksumEnd:], castagnoli))
	return out
}
