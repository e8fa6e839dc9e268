package segments

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"syscall"
)

// This file finds out what a replay has to write. A ring may be larger than a node's memory, so the frames stay in it.

// keptFile answers the reads of a small journal from memory, which saves a call of the disk for each record.
type keptFile struct {
	files
	content []byte
}

func (f keptFile) readAt(_ context.Context, _ string, offset int64, buffer []byte) (int, error) {
	return copy(buffer, f.content[min(offset, int64(len(f.content))):]), nil
}

// source returns the file from which a replay takes the frames. The caller has the turn.
func (j *journal) source() files {
	if j.kept == nil {
		return j.file
	}
	return keptFile{j.file, j.kept}
}

// scanBytes is how much of the ring is read at once to find the commits.
const scanBytes = 1 << 20

// backlog describes the records of one log, from its latest base record on.
type backlog struct {
	// All these records carry the same salt and count of saves. end is the position after the last record.
	salt, saves uint64
	end         int64
	writes      []storedWrite
	// baseIn is the number of the commit with its base record, or 0 if it has none.
	baseIn uint64
	// isComplete means that it has a base record, and that no commit has been lost since.
	isComplete bool
	// trimmed is the latest trim among the records, or zero.
	trimmed cursor
}

// storedWrite says where the frames of a record are in the journal, and at which offset they belong in their segment.
type storedWrite struct {
	at, offset int64
	size, sum  uint32
}

// storedCommit is an intact header of a commit, whose body begins at a place in the file.
type storedCommit struct {
	number    uint64
	at        int64
	size, sum uint64
}

// foundJournal describes the file that was read last. It is zero if that was missing, or had no intact header.
type foundJournal struct {
	salt uint64
	// lastCommit is the number of the last intact commit.
	lastCommit uint64
}

// read returns the backlogs by prefix, or nil if there is no file.
func (j *journal) read(ctx context.Context) (map[string]*backlog, error) {
	j.closeFile() // its session may remember an error
	j.kept = nil
	j.found = foundJournal{}
	if err := j.openFile(ctx); err != nil {
		return nil, err
	}
	defer j.closeFile()
	file := &blockGuard{files: j.file}
	h, ok, err := readJournalHeader(ctx, file)
	if err != nil {
		return nil, unlessMissing(err)
	}
	if !ok {
		return map[string]*backlog{}, nil
	}
	isWhole := true
	if h.size <= j.keptBytes {
		content := make([]byte, h.block+h.size)
		n, unread, err := file.read(ctx, journalName, h.block, content[h.block:])
		if err != nil {
			return nil, err
		}
		j.kept = content[:int(h.block)+n]
		file, isWhole = &blockGuard{files: j.source()}, !unread
	}
	backlogs, lastCommit, err := h.readBacklogs(ctx, file, isWhole)
	j.found = foundJournal{h.salt, lastCommit}
	return backlogs, err
}

func readJournalHeader(ctx context.Context, file *blockGuard) (_ journalHeader, ok bool, _ error) {
	data := make([]byte, journalHeaderSize)
	_, unread, err := file.read(ctx, journalName, 0, data)
	h, ok := decodeJournalHeader(data)
	switch magic := string(data[:len(journalMagic)]); {
	case err != nil, ok:
		return h, ok, err
	case unread && file.isUnreadable(ctx, journalName, blockSize): // the whole disk fails, and may recover
		return h, false, syscall.EIO
	case magic != journalMagic && strings.HasPrefix(magic, journalMagic[:6]) && decodeRecord(data, magic, make([]uint64, 3)):
		return h, false, fmt.Errorf("it has the format %q, and this program knows only %s: "+
			"run the newer version that has written it", magic, journalMagic)
	}
	size, err := file.size(ctx, journalName)
	spareAt := size - journalHeaderSize
	if err != nil || spareAt <= 0 {
		return h, false, err
	}
	_, _, err = file.read(ctx, journalName, spareAt, data)
	h, ok = decodeJournalHeader(data)
	return h, ok && h.block+h.size == spareAt, err // a ring ends with a whole block, so no event can pass for it
}

// findCommits returns the commits in the order of their numbers. hasEnd is false if a part of the ring couldn't be read,
// which may have had the latest ones.
func (h journalHeader) findCommits(ctx context.Context, file *blockGuard) (all []storedCommit, hasEnd bool, _ error) {
	buffer := make([]byte, h.padded(int(min(scanBytes, h.size))))
	hasEnd = true
	for from, end := h.block, h.block+h.size; from < end; from += int64(len(buffer)) {
		part := buffer[:min(int64(len(buffer)), end-from)]
		n, unread, err := file.read(ctx, journalName, from, part)
		if err != nil {
			return nil, false, err
		}
		hasEnd = hasEnd && n == len(part) && !unread
		for at := 0; at < len(part); at += int(h.block) {
			var f [4]uint64
			if decodeRecord(part[at:], commitMagic, f[:]) && f[0] == h.salt {
				all = append(all, storedCommit{number: f[1], at: from + int64(at) + commitHeaderSize, size: f[2], sum: f[3]})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b storedCommit) int { return cmp.Compare(a.number, b.number) })
	return all, hasEnd, nil
}

// readBacklogs sorts the records by their logs. A commit is written only after its predecessor was synced, so only the
// last can be torn. isWhole is false if the file is known to lack some of its blocks.
func (h journalHeader) readBacklogs(ctx context.Context, file *blockGuard, isWhole bool) (
	_ map[string]*backlog, lastCommit uint64, _ error,
) {
	commits, hasEnd, err := h.findCommits(ctx, file)
	if err != nil {
		return nil, 0, err
	}
	backlogs := map[string]*backlog{}
	var body []byte
	var unbrokenFrom, last uint64 // no commit is missing between these two intact ones
	for _, c := range commits {
		if c.size > uint64(h.block+h.size-c.at) {
			continue
		}
		body = slices.Grow(body[:0], int(c.size))[:c.size]
		if _, _, err := file.read(ctx, journalName, c.at, body); err != nil {
			return nil, 0, err
		}
		if c.sum != uint64(crc32.Checksum(body, castagnoli)) || !addRecords(backlogs, c, body) {
			continue
		}
		if last == 0 || c.number != last+1 {
			unbrokenFrom = c.number
		}
		last = c.number
	}
	hasEnd = isWhole && hasEnd && last > 0 && commits[len(commits)-1].number <= last+1
	for _, b := range backlogs {
		b.isComplete = hasEnd && b.baseIn >= unbrokenFrom
	}
	return backlogs, last, nil
}

// addRecords reports whether the body of a commit could be decoded.
func addRecords(backlogs map[string]*backlog, c storedCommit, body []byte) bool {
	records, ok := decodeJournalRecords(body)
	for _, r := range records {
		prefix, isTrim := strings.CutSuffix(r.prefix, trimSuffix)
		b := backlogs[prefix]
		if isTrim {
			if f := make([]uint64, 3); b != nil && decodeRecord(r.frames, trimMagic, f) {
				b.trimmed = decodeCursor(f)
			}
			continue
		}
		if b == nil || r.isBase || r.salt != b.salt || r.saves != b.saves {
			b = &backlog{salt: r.salt, saves: r.saves}
			backlogs[r.prefix] = b
		}
		if r.isBase {
			b.baseIn = c.number
		}
		b.end = r.pos + int64(len(r.frames))
		if len(r.frames) > 0 {
			b.writes = append(b.writes, storedWrite{
				at: c.at + int64(r.framesAt), offset: r.offset,
				size: uint32(len(r.frames)), sum: crc32.Checksum(r.frames, castagnoli),
			})
		}
	}
	return ok
}
