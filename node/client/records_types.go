package client

import (
	"bytes"
	"time"
	"unicode/utf8"
)

// The limits of the operations on records.
const (
	// MaxRecords is the most records in a page or in a write.
	MaxRecords = 5000
	// MaxRecordWait is the longest that a read waits for new records.
	MaxRecordWait = 5 * time.Second
	// RecordPreviewBytes is where a read cuts a key, a value, and a record's headers together, unless it asks for whole
	// records.
	RecordPreviewBytes = 4 << 10
)

// RecordStart says where a read begins.
type RecordStart string

// The places where a read can begin.
const (
	FromNewest RecordStart = "newest" // and go back in time
	FromOldest RecordStart = "oldest"
	FromEnd    RecordStart = "end" // only records that are yet to come
)

// ReasonBeyondEnd is the [Error.Reason] of a read that fails with [CodeInvalid] because its offset lies after the log's end.
const ReasonBeyondEnd = "beyond_end"

// RecordQuery selects records. Set at most one of From, Offset and Time. Without any, the read begins with the newest
// record and goes back in time. All others go forward. The partitions are merged by the times of their records.
type RecordQuery struct {
	From   RecordStart `json:"from,omitempty"`
	Offset *uint64     `json:"offset,omitempty"` // needs Partition, unless the topic has only one
	Time   *time.Time  `json:"time,omitempty"`   // begin with the records that were stored at or after this time
	// Partition limits the read to one partition.
	Partition *uint32 `json:"partition,omitempty"`
	// Cursor is the field next, newer or replay of an earlier page. It replaces From, Offset, Time and Partition.
	Cursor string `json:"cursor,omitempty"`

	Search *RecordSearch `json:"search,omitempty"`
	Limit  int           `json:"limit,omitempty" jsonschema:"minimum=0,maximum=5000"` // default 50
	Whole  bool          `json:"whole,omitempty"`                                     // cut nothing
	// WaitMs makes a forward read follow the log. Once it has reached the end, it waits so long for new records.
	// Without it, a read ends where the log ended at its first page.
	WaitMs int `json:"wait_ms,omitempty" jsonschema:"minimum=0,maximum=5000"`
	// StopAtOpen makes a forward read stop in each partition before the first record whose transaction is open or lost.
	// A read that follows the log goes on from there once that transaction is decided.
	StopAtOpen bool `json:"stop_at_open,omitempty"`
}

// RecordPart names the part of a record in which a search looks.
type RecordPart string

// The parts of a record.
const (
	InKey     RecordPart = "key"
	InValue   RecordPart = "value"
	InHeaders RecordPart = "headers" // their keys and their values
)

// RecordSearch keeps only some records. It looks at all their bytes, also at those that a page cuts off.
type RecordSearch struct {
	Text       string     `json:"text,omitempty"`        // at most 1,024 bytes that the record must contain
	TextBase64 []byte     `json:"text_base64,omitempty"` // in place of Text, for bytes that aren't UTF-8
	In         RecordPart `json:"in,omitempty"`          // default: all parts
	Exact      bool       `json:"exact,omitempty"`       // the text must be the whole key or value
	IgnoreCase bool       `json:"ignore_case,omitempty"`
	Tombstones bool       `json:"tombstones,omitempty"` // only records whose value is null
}

// RecordPage is the result of one request for records.
type RecordPage struct {
	Records []Record `json:"records"`
	// Next is the cursor for the next page. It is missing once the read is complete, unless that follows the log.
	Next string `json:"next,omitempty"`
	// Newer is the cursor for the records after the newest one. Only the first page from the newest record has it.
	Newer string `json:"newer,omitempty"`
	// Replay is the cursor that goes forward through the records that a read from the newest one has returned so far,
	// and then on to newer ones. Only such a read with stop_at_open has it.
	Replay string `json:"replay,omitempty"`
	// Total counts the offsets that the read covers on all its pages, and Remaining those that are still to come.
	// Compacted logs have fewer records than offsets.
	Total     uint64 `json:"total"`
	Remaining uint64 `json:"remaining"`
	// ScannedBytes is the size of the records that this request has looked at, without compression.
	ScannedBytes int64            `json:"scanned_bytes"`
	Skipped      []SkippedRecords `json:"skipped,omitempty"`
}

// SkippedRecords tells of records that a read had to leave out, because they are gone, damaged or out of reach.
type SkippedRecords struct {
	Partition uint32 `json:"partition"`
	// Unavailable means that the partition didn't answer. Without Waiting, this page and all later ones leave it out.
	Unavailable bool `json:"unavailable,omitempty"`
	// Waiting means that the read stands at the offset From, because the partition is unavailable, or because of
	// stop_at_open. A read that follows the log misses nothing, and each of its pages says this until it can go on.
	Waiting bool `json:"waiting,omitempty"`
	// Replaced means that a loss was accepted. The records that earlier pages had at these offsets no longer exist, and
	// the read goes back to From, where the log has gone on with others.
	Replaced bool `json:"replaced,omitempty"`

	From uint64 `json:"from"`
	To   uint64 `json:"to"` // exclusive
	Why  string `json:"why"`
}

// KeyValue is the key and the value of a record or of a header. Each is either text or base64, and null if both
// fields are missing. The node uses base64 for bytes that aren't UTF-8, or that contain a zero byte.
type KeyValue struct {
	Key         *string `json:"key,omitempty"`
	KeyBase64   []byte  `json:"key_base64,omitzero"`
	Value       *string `json:"value,omitempty"`
	ValueBase64 []byte  `json:"value_base64,omitzero"`
}

// NewKeyValue copies a key and a value. Nil stands for null.
func NewKeyValue(key, value []byte) (kv KeyValue) {
	kv.Key, kv.KeyBase64 = textOrBytes(key)
	kv.Value, kv.ValueBase64 = textOrBytes(value)
	return kv
}

func textOrBytes(b []byte) (*string, []byte) {
	if b == nil || !utf8.Valid(b) || bytes.IndexByte(b, 0) >= 0 {
		return nil, bytes.Clone(b)
	}
	return new(string(b)), nil
}

// KeyBytes returns the key in whichever form it has, or nil if it is null.
func (kv KeyValue) KeyBytes() []byte { return bytesOf(kv.Key, kv.KeyBase64) }

// ValueBytes returns the value in whichever form it has, or nil if it is null.
func (kv KeyValue) ValueBytes() []byte { return bytesOf(kv.Value, kv.ValueBase64) }

func bytesOf(text *string, binary []byte) []byte {
	if text == nil {
		return binary
	}
	return append([]byte{}, *text...)
}

// RecordFate is the state of a record's transaction at the time of the read.
type RecordFate string

// The states of a transaction. Consumers that read only committed records never get the aborted ones, and wait before
// those that are open or lost.
const (
	FateCommitted RecordFate = "committed"
	FateOpen      RecordFate = "open"
	FateAborted   RecordFate = "aborted"
	FateLost      RecordFate = "lost"
)

// Record is an event of a log. In a topic without log.records=true, it has only a value.
type Record struct {
	Partition  uint32    `json:"partition"`
	Offset     uint64    `json:"offset"`
	Time       time.Time `json:"time"`                 // when the leader stored it
	ProducedAt time.Time `json:"produced_at,omitzero"` // the producer's own time, if it gave one
	KeyValue
	Headers   []KeyValue `json:"headers,omitempty"`
	Tombstone bool       `json:"tombstone,omitempty"` // its value is null
	// Transaction is missing unless the record was written in a transaction.
	Transaction RecordFate `json:"transaction,omitempty"`
	// ValueSize is the size of the whole value in bytes.
	ValueSize int `json:"value_size"`
	// Cut means that the key, the value or the headers aren't whole.
	Cut bool `json:"cut,omitempty"`
}

// RecordWrite has up to 5,000 records, with up to 1 MiB in all.
type RecordWrite struct {
	Records []NewRecord `json:"records"`
}

// NewRecord is a record to be written. A topic without log.records=true uses the key only to choose the partition, and
// refuses headers and tombstones.
type NewRecord struct {
	KeyValue
	Headers []KeyValue `json:"headers,omitempty"`
	// Tombstone must be set for a record without a value, because that deletes its key in a compacted topic.
	Tombstone bool `json:"tombstone,omitempty"`
	// Partition defaults to the one that the topic's hash chooses for the key. In a compacted topic, the partitions that
	// store the key already come first. The records of a request that have neither go to one partition, which the node picks.
	Partition *uint32 `json:"partition,omitempty"`
}

// RecordsWritten says where records were stored, in the order of the request.
type RecordsWritten struct {
	Records []RecordPlace `json:"records"`
	// Copies has the further places of records whose key is stored in several partitions of a compacted topic.
	Copies []RecordPlace `json:"copies,omitempty"`
}

// RecordPlace is where a record is stored.
type RecordPlace struct {
	Partition uint32 `json:"partition"`
	Offset    uint64 `json:"offset"`
}
