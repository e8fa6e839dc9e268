package logsettings

import (
	"bytes"
	"encoding/hex"
	"slices"
	"strings"
)

// recordsMark ends the id of each topic with log.records=true. It is a stored format.
//
// Every storage keeps a log under its topic's id, and the id is all that survives if the topic is forgotten and adopted
// again. So the id says how the events are encoded, and the setting only repeats that. An id from before this rule
// ends with the mark with a probability of 2^-56, and a marked id still has 72 random bits.
const recordsMark = "\xf5\x9c\x1e\xc0\x4d\x5e\x01"

// compactedMark takes its place if the topic also has log.compact=true. It is a stored format too.
const compactedMark = "\xf5\x9c\x1e\xc0\x4d\x5e\x02"

var (
	recordsMarkInHex   = hex.EncodeToString([]byte(recordsMark))
	compactedMarkInHex = hex.EncodeToString([]byte(compactedMark))
)

// RecordsID turns a random id into that of a topic with records.
func RecordsID(id []byte) []byte {
	return slices.Concat(id[:max(len(id)-len(recordsMark), 0)], []byte(recordsMark))
}

// HasRecords reports whether the topic with an id has records.
func HasRecords(id []byte) bool { return bytes.HasSuffix(id, []byte(recordsMark)) || IsCompacted(id) }

// HasRecordsHex is [HasRecords] for an id in hexadecimal digits.
func HasRecordsHex(id string) bool {
	return strings.HasSuffix(id, recordsMarkInHex) || IsCompactedHex(id)
}

// CompactedID turns a random id into that of a compacted topic.
func CompactedID(id []byte) []byte {
	return slices.Concat(id[:max(len(id)-len(compactedMark), 0)], []byte(compactedMark))
}

// IsCompacted reports whether the topic with an id is compacted.
func IsCompacted(id []byte) bool { return bytes.HasSuffix(id, []byte(compactedMark)) }

// IsCompactedHex is [IsCompacted] for an id in hexadecimal digits.
func IsCompactedHex(id string) bool { return strings.HasSuffix(id, compactedMarkInHex) }
