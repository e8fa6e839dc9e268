package segments

import (
	"cmp"
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"
	"strings"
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

// journalHeader has the first block of the file to itself. The salt keeps events from being taken for commits.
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
	for len(body) > 0 {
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
			isBase: f[4] == 1, frames: body[name : name+frames],
		})
		body = body[name+frames:]
	}
	return records, true
}

type storedCommit struct {
	number  uint64
	records []journalRecord
}

// decodeCommits returns the intact commits in order, and the highest number that a header has.
func (h journalHeader) decodeCommits(ring []byte) (commits []storedCommit, highest uint64) {
	for at := 0; at < len(ring); at += int(h.block) {
		var f [4]uint64
		if !decodeRecord(ring[at:], commitMagic, f[:]) || f[0] != h.salt {
			continue
		}
		highest = max(highest, f[1])
		body := ring[at+commitHeaderSize:]
		if f[2] > uint64(len(body)) || f[3] != uint64(crc32.Checksum(body[:f[2]], castagnoli)) {
			continue
		}
		if records, ok := decodeJournalRecords(body[:f[2]]); ok {
			commits = append(commits, storedCommit{f[1], records})
		}
	}
	slices.SortStableFunc(commits, func(a, b storedCommit) int { return cmp.Compare(a.number, b.number) })
	return commits, highest
}

// backlog is the records of one log, from its latest base record on.
type backlog struct {
	records []journalRecord
	// isComplete means that it has a base record, and that no commit has been lost since.
	isComplete bool
	// trimmed is the latest trim among the records, or zero.
	trimmed cursor
}

// decodeBacklogs sorts the records by their logs. A commit is written only after its predecessor was synced, so only the last
// can be torn. hasEnd is false if a part of the ring couldn't be read, which may have had the latest commits.
func (h journalHeader) decodeBacklogs(ring []byte, hasEnd bool) map[string]*backlog {
	commits, highest := h.decodeCommits(ring)
	unbroken := len(commits) // the index from which no commit is missing
	if hasEnd && unbroken > 0 && highest <= commits[unbroken-1].number+1 {
		unbroken--
		for unbroken > 0 && commits[unbroken-1].number+1 == commits[unbroken].number {
			unbroken--
		}
	}
	backlogs := map[string]*backlog{}
	for i, c := range commits {
		for _, r := range c.records {
			prefix, isTrim := strings.CutSuffix(r.prefix, trimSuffix)
			b := backlogs[prefix]
			if isTrim {
				if f := make([]uint64, 3); b != nil && decodeRecord(r.frames, trimMagic, f) {
					b.trimmed = decodeCursor(f)
				}
				continue
			}
			if b == nil || r.isBase || r.salt != b.records[0].salt || r.saves != b.records[0].saves {
				b = &backlog{isComplete: r.isBase && i >= unbroken}
				backlogs[r.prefix] = b
			}
			b.records = append(b.records, r)
		}
	}
	return backlogs
}
