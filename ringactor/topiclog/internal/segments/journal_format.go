package segments

import (
	"encoding/binary"
	"hash/crc32"
	"math"
)

// The stored format of the journal. No topic's folder begins with a dot.
const (
	journalName  = ".journal"
	journalMagic = "RVTJRN01"
	commitMagic  = "RVTCMT01"
	// A trim follows its log's record as a record of its own. Its prefix names no log, so older releases pass over it.
	trimMagic, trimSuffix = "RVTTRM01", "trim"

	journalHeaderSize = 8 + 3*8 + 4
	commitHeaderSize  = 8 + 4*8 + 4
	maxJournal        = 256 << 20
)

// journalHeader has the first block of the file to itself. While it is rewritten, a spare one follows the ring. The salt
// keeps events from being taken for commits.
type journalHeader struct {
	salt        uint64
	size, block int64
}

func (h journalHeader) encode() []byte {
	return encodeRecord(journalMagic, h.salt, uint64(h.size), uint64(h.block))
}

func decodeJournalHeader(data []byte) (h journalHeader, ok bool) {
	var f [3]uint64
	ok = decodeRecord(data, journalMagic, f[:])
	return journalHeader{f[0], int64(f[1]), int64(f[2])}, ok && commitHeaderSize <= f[2] && f[2] <= f[1] && f[1] <= maxJournal
}

func (h journalHeader) padded(bytes int) int64 {
	return (int64(bytes) + h.block - 1) / h.block * h.block
}

// sealCommit fills in the header for which data has left room, and pads the commit to whole blocks.
func (h journalHeader) sealCommit(data []byte, number uint64) []byte {
	body := data[commitHeaderSize:]
	copy(data, encodeRecord(commitMagic, h.salt, number, uint64(len(body)), uint64(crc32.Checksum(body, castagnoli))))
	return append(data, make([]byte, int(h.padded(len(data)))-len(data))...)
}

// journalRecord repeats a write to the last segment of a log.
type journalRecord struct {
	prefix string
	// salt and saves are copied from the log's state. So no record applies to another copy, or after the state has been saved again.
	salt, saves uint64
	// pos is where the frames begin in the log, and offset in their file.
	pos, offset int64
	// isBase means that the segment is synced up to pos, so that earlier records aren't needed.
	isBase bool
	frames []byte
	// framesAt is where a decoded record has its frames in the commit's body.
	framesAt int
}

// appendTrim follows a record with the place up to which its log is trimmed.
func (r *journalRecord) appendTrim(data []byte, to cursor) []byte {
	trim := journalRecord{prefix: r.prefix + trimSuffix, frames: encodeRecord(trimMagic, to.fields()...)}
	return trim.appendTo(data)
}

func (r *journalRecord) appendTo(data []byte) []byte {
	var base uint64
	if r.isBase {
		base = 1
	}
	for _, field := range [...]uint64{r.salt, r.saves, uint64(r.pos), uint64(r.offset), base, uint64(len(r.prefix)), uint64(len(r.frames))} {
		data = binary.AppendUvarint(data, field)
	}
	data = append(data, r.prefix...)
	return append(data, r.frames...)
}

func decodeJournalRecords(body []byte) (records []journalRecord, ok bool) {
	for size := len(body); len(body) > 0; {
		var f [7]uint64
		for i := range f {
			field, n := binary.Uvarint(body)
			if n <= 0 {
				return nil, false
			}
			f[i], body = field, body[n:]
		}
		name, frames, left := f[5], f[6], uint64(len(body))
		if f[2] > math.MaxInt64/2 || f[3] > math.MaxInt64/2 || f[4] > 1 || name > left || frames > left-name {
			return nil, false
		}
		records = append(records, journalRecord{
			prefix: string(body[:name]), salt: f[0], saves: f[1], pos: int64(f[2]), offset: int64(f[3]),
			isBase: f[4] == 1, frames: body[name : name+frames], framesAt: size - len(body) + int(name),
		})
		body = body[name+frames:]
	}
	return records, true
}
