// Package records checks Kafka's record batches, and converts between them and the events of a log. Package kafkabatch has
// the part of the format that the logs need too.
package records

import (
	"encoding/binary"
	"hash/crc32"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/internal/kafkabatch"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/errcode"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// The layout of a record batch of version 2.
const (
	BatchVersion = 2
	// The batch's length counts from LengthEnd on, and its checksum covers all from checksumEnd on.
	LengthEnd, versionAt, checksumEnd, BatchHeaderBytes = 12, 16, 21, 61

	CodecMask, LogAppendTimeFlag, TransactionalFlag, controlFlag = 0x07, 0x08, 0x10, 0x20
	NoTimestamp                                                  = -1
	// NoEpoch stands for a leader's epoch, because ours have 64 bits.
	NoEpoch = -1
)

const (
	// MaxPlainBytes limits the records of an ordinary batch without compression, and MaxLargeBytes those of a large one (produce/intake.go).
	MaxPlainBytes, MaxLargeBytes = storage.MaxBytes, 16 << 20
	// MaxBatchBytes limits a batch as it is sent, whatever max.message.bytes says, and a record without compression.
	MaxBatchBytes = kafkabatch.MaxStored - KeptOverhead
	// DefaultBatchBytes applies without that setting. It leaves room for the header, and for records that compression makes larger.
	DefaultBatchBytes = MaxPlainBytes + 32<<10
	// maxHeaders limits those of one record, because a reader needs HeaderCost for a header of two bytes.
	maxHeaders = MaxPlainBytes / 2
	// maxCompactedBytes keeps a record with its time within the limit of a compacted log.
	maxCompactedBytes = MaxPlainBytes - 256 - binary.MaxVarintLen64
	// numberBytes is what the number of its transaction adds to an event.
	numberBytes = 8
	// RecordCost and HeaderCost are the sizes of a topiclog.Record and a topiclog.Header.
	RecordCost, HeaderCost = 104, 40
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var (
	// ErrBatchTooLarge is for a batch beyond the limits that no setting can raise.
	ErrBatchTooLarge = errcode.Refuse(kerr.MessageTooLarge,
		"a batch may have %d bytes as it is sent, %d MiB before compression, and %d records",
		MaxBatchBytes, MaxLargeBytes>>20, kafkabatch.MaxRecords)

	errHugeRecord     = errcode.Refuse(kerr.MessageTooLarge, "a record may have %d bytes before compression, and %d headers", MaxBatchBytes, maxHeaders)
	errBadRecords     = errcode.Refuse(kerr.InvalidRecord, "the records of the batch are malformed")
	errPlainTopic     = errcode.Refuse(kerr.InvalidRecord, "the topic stores no keys, headers or null values, because it was created without %s=true", RecordsSetting)
	errNoKey          = errcode.Refuse(kerr.InvalidRecord, "the topic is compacted, so each record needs a key")
	errRecordTooLarge = errcode.Refuse(kerr.MessageTooLarge, "a record of a compacted topic may have %d bytes, and %d fewer in a transaction", maxCompactedBytes, numberBytes)
)

// ParseBatch checks all but the records. They share the memory of raw.
func ParseBatch(raw []byte) (b kmsg.RecordBatch, _ error) {
	switch {
	case len(raw) > versionAt && raw[versionAt] < BatchVersion:
		return b, errcode.Refuse(kerr.UnsupportedForMessageFormat, "the format of messages from before Kafka 0.11 isn't supported")
	case len(raw) < BatchHeaderBytes || b.ReadFrom(raw) != nil || b.Magic != BatchVersion || int(b.Length) != len(raw)-LengthEnd:
		return kmsg.RecordBatch{}, errcode.Refuse(kerr.InvalidRecord, "a partition takes exactly one batch of records in each request")
	case crc32.Checksum(raw[checksumEnd:], castagnoli) != uint32(b.CRC):
		return kmsg.RecordBatch{}, errcode.Refuse(kerr.CorruptMessage, "the checksum of the batch is wrong")
	case b.Attributes&controlFlag != 0:
		return b, errcode.Refuse(kerr.InvalidRecord, "a client can't write control records")
	case b.Attributes&TransactionalFlag != 0 && b.ProducerID < 0:
		return b, errcode.Refuse(kerr.InvalidRecord, "a transactional batch needs the id of its producer")
	case b.NumRecords > kafkabatch.MaxRecords:
		return b, ErrBatchTooLarge
	case b.NumRecords < 1, b.ProducerID >= 0 && (b.FirstSequence < 0 || b.ProducerEpoch < 0):
		return b, errBadRecords
	}
	return b, nil
}

// A Summary describes checked records.
type Summary struct {
	Count, Tombstones, headers int
	// EventBytes is the most that they take as events.
	EventBytes int
	// The records count their times from FirstTime, and latest is the highest. With dropsTimes they get the leader's time instead.
	FirstTime, Latest int64
	dropsTimes        bool
	// addedBytes is numberBytes for the records of a transaction, and otherwise 0.
	addedBytes int
	// IsRegular means that a consumer would find the same offsets and times in the batch as in its events.
	IsRegular bool
}

// with adds a reader's present record.
func (s Summary) with(r *kafkabatch.Reader) Summary {
	millis := s.FirstTime + r.TimeDelta
	s.IsRegular = s.IsRegular && int(r.OffsetDelta) == s.Count && millis >= 0
	s.Latest = max(s.Latest, millis)
	s.Count++
	s.headers += r.Headers
	if r.Value == nil {
		s.Tombstones++
	}
	s.EventBytes += s.addedBytes + kbin.VarlongLen(millis) + r.ContentBytes // an event has a byte of flags, but no length for its value
	return s
}

// DecodingCost is the memory for the result of Decode, and for the copy that the log's client makes.
func (s Summary) DecodingCost() int { return s.EventBytes + s.Count*RecordCost + s.headers*HeaderCost }

// Check reads the uncompressed records of a batch. It allocates nothing.
func Check(b *kmsg.RecordBatch, plain []byte, t *Rules) (Summary, error) {
	s := Summary{FirstTime: b.FirstTimestamp, dropsTimes: t.Times.UsesAppendTime}
	s.IsRegular = !s.dropsTimes && b.Attributes&^(CodecMask|TransactionalFlag) == 0 && b.LastOffsetDelta == b.NumRecords-1
	if b.Attributes&TransactionalFlag != 0 {
		s.addedBytes = numberBytes
	}
	r, now := kafkabatch.NewReader(plain), time.Now().UnixMilli()
	for r.Next() {
		if !t.HasRecords && (r.Key != nil || r.Value == nil || r.Headers > 0) {
			return s, errPlainTopic
		}
		if t.needsKeys && r.Key == nil {
			return s, errNoKey
		}
		if r.ContentBytes > MaxBatchBytes || r.Headers > maxHeaders {
			return s, errHugeRecord
		}
		if t.maxUnpackedRecord > 0 && r.ContentBytes > t.maxUnpackedRecord && b.Attributes&CodecMask != 0 {
			return s, errcode.Refuse(kerr.InvalidRecord, "a record has %d bytes before compression, and the topic's %s is %d", r.ContentBytes, maxUnpackedSetting, t.maxUnpackedRecord)
		}
		if t.IsCompacted && s.addedBytes+r.ContentBytes > maxCompactedBytes {
			return s, errRecordTooLarge
		}
		if err := t.Times.check(s.FirstTime+r.TimeDelta, now); err != nil {
			return s, err
		}
		s = s.with(&r)
	}
	if r.Err() != nil || s.Count != int(b.NumRecords) {
		return s, errBadRecords
	}
	if s.EventBytes > kafkabatch.MaxEventBytes {
		return s, errcode.Refuse(kerr.MessageTooLarge, "the batch has %d bytes once each record has its full time, and may have %d",
			s.EventBytes, kafkabatch.MaxEventBytes)
	}
	s.IsRegular = s.IsRegular && !r.IsUnusual
	return s, nil
}

// Decode takes what Check has accepted. Keys and values share the memory of plain.
func Decode(plain []byte, s Summary) []topiclog.Record {
	records := make([]topiclog.Record, s.Count)
	headers := make([]topiclog.Header, s.headers)
	in := kafkabatch.NewReader(plain)
	for i := 0; in.Next(); i++ {
		r := &records[i]
		r.Key, r.Data = in.Key, in.Value
		if millis := s.FirstTime + in.TimeDelta; millis != NoTimestamp && !s.dropsTimes {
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

// KeptOverhead is the room that the log needs beside a batch.
const KeptOverhead = 16

// SealBatch encodes a batch with its length and its checksum.
func SealBatch(b *kmsg.RecordBatch) []byte {
	b.Length = int32(BatchHeaderBytes - LengthEnd + len(b.Records))
	raw := b.AppendTo(buffers.Get(BatchHeaderBytes + len(b.Records)))
	binary.BigEndian.PutUint32(raw[checksumEnd-4:], crc32.Checksum(raw[checksumEnd:], castagnoli))
	return raw
}
