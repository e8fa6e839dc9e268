package logsettings

import (
	"bytes"
	"encoding/hex"
	"slices"
	"strings"
)

// The id of each topic with log.records=true ends with mark and one more byte, its form. These are stored formats.
//
// Every storage keeps a log under its topic's id, and the id is all that survives if the topic is forgotten and adopted
// again. So the id says how the events are encoded and how keys find their partitions, and the settings only repeat
// that. An id from before this rule looks marked with a probability of 2^-54, and a marked id still has 72 random bits.
const (
	mark = "\xf5\x9c\x1e\xc0\x4d\x5e"

	formPlain     = 0 // the id has no mark
	formRecords   = 1
	formCompacted = 2
	// These two also stand for log.key_hash=murmur2.
	formMurmur2Records   = 3
	formMurmur2Compacted = 4
)

var markInHex = hex.EncodeToString([]byte(mark))

func formOf(id []byte) byte {
	last := len(id) - 1
	if last < 0 || id[last] > formMurmur2Compacted || !bytes.HasSuffix(id[:last], []byte(mark)) {
		return formPlain
	}
	return id[last]
}

func formOfHex(id string) byte {
	last := len(id) - 2
	if last < 0 || id[last] != '0' || id[last+1]-'0' > formMurmur2Compacted || !strings.HasSuffix(id[:last], markInHex) {
		return formPlain
	}
	return id[last+1] - '0'
}

func withForm(id []byte, form byte) []byte {
	return slices.Concat(id[:max(len(id)-len(mark)-1, 0)], []byte(mark), []byte{form})
}

func isCompactedForm(form byte) bool { return form == formCompacted || form == formMurmur2Compacted }

// RecordsID turns a random id into that of a topic with records.
func RecordsID(id []byte) []byte { return withForm(id, formRecords) }

// CompactedID turns a random id into that of a compacted topic.
func CompactedID(id []byte) []byte { return withForm(id, formCompacted) }

// Murmur2ID turns the id of a topic with records into that of one whose keys are hashed with murmur2.
func Murmur2ID(id []byte) []byte {
	if IsCompacted(id) {
		return withForm(id, formMurmur2Compacted)
	}
	return withForm(id, formMurmur2Records)
}

// IsMarked reports whether an id is the result of marking a random one.
func IsMarked(id, random []byte) bool {
	return HasRecords(id) && bytes.Equal(id, withForm(random, formOf(id)))
}

// HasRecords reports whether the topic with an id has records.
func HasRecords(id []byte) bool { return formOf(id) != formPlain }

// HasRecordsHex is [HasRecords] for an id in hexadecimal digits.
func HasRecordsHex(id string) bool { return formOfHex(id) != formPlain }

// IsCompacted reports whether the topic with an id is compacted.
func IsCompacted(id []byte) bool { return isCompactedForm(formOf(id)) }

// IsCompactedHex is [IsCompacted] for an id in hexadecimal digits.
func IsCompactedHex(id string) bool { return isCompactedForm(formOfHex(id)) }

// KeyHashOf returns the value of [KeyHash] for the topic with an id.
func KeyHashOf(id []byte) string {
	if formOf(id) >= formMurmur2Records {
		return Murmur2
	}
	return XXH64
}
