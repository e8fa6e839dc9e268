package kafka

import (
	"encoding/binary"
	"hash/crc32"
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
	// noEpoch stands for a leader's epoch, because ours have 64 bits.
	noEpoch = -1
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

// emptied returns the summary of none of the records, to which those of a part can be added.
func (s summary) emptied() summary { return summary{firstTime: s.firstTime, dropsTimes: s.dropsTimes} }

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
func checkRecords(b *kmsg.RecordBatch, plain []byte, t *recordRules) (summary, error) {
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

// keptOverhead is the room that the log needs beside a batch.
const keptOverhead = 16

// sealBatch encodes a batch with its length and its checksum.
func sealBatch(b *kmsg.RecordBatch) []byte {
	b.Length = int32(batchHeaderBytes - lengthEnd + len(b.Records))
	raw := b.AppendTo(newBuffer(batchHeaderBytes + len(b.Records)))
	binary.BigEndian.PutUint32(raw[checksumEnd-4:], crc32.Checksum(raw[checksumEnd:], castagnoli))
	return raw
}

func (s summary) fitsOneAppend() bool {
	return s.count <= storage.MaxEvents && s.eventBytes <= kafkabatch.MaxEventBytes
}
