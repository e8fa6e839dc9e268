package segments

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"syscall"
)

// recoverFor is called before a log is opened or dropped. The first call replays the journal for all logs. A log whose replay fails,
// or that has failed as a member, keeps the file until a later call succeeds or mayGiveUp accepts its error. j may be nil.
func (j *journal) recoverFor(ctx context.Context, s *store, prefix string, mayGiveUp func(error) bool) error {
	if j == nil {
		return nil
	}
	if err := ctx.Err(); err != nil { // a caller that has been abandoned mustn't end its successor
		return err
	}
	var isDue bool
	j.locked(func() { isDue = j.abandon(prefix) != nil || j.phase == journalUnread || j.phase == journalRetired })
	if !isDue {
		return nil
	}
	defer j.tidy(ctx)
	return j.inTurn(context.WithValue(ctx, otherCopyKey{}, nil), func(ctx context.Context) (failure error) {
		due, err := j.dueWith(ctx, prefix)
		if err != nil {
			return fmt.Errorf("read the journal %s: %w", j.volume.describe(journalName), err)
		}
		j.each(len(due), func(i int) {
			m := due[i]
			switch err := s.replay(ctx, j.volume, m.prefix, j.backlogs[m.prefix]); {
			case err == nil, m.prefix == prefix && mayGiveUp(err):
				j.forget(m)
			case m.prefix == prefix:
				failure = fmt.Errorf("replay the journal %s: %w", j.volume.describe(journalName), err)
			}
		})
		return failure
	})
}

// dueWith reads the file if necessary, and returns the members to replay before a log opens. After the first time, these
// are its own and one more, because nobody may ever open that one.
func (j *journal) dueWith(ctx context.Context, prefix string) (due []*member, err error) {
	var isFirst bool
	j.locked(func() {
		isFirst = j.phase == journalUnread
		for _, m := range j.members {
			if m.owner == nil && (len(due) == 0 || m.prefix == prefix) {
				due = append(due, m)
			}
		}
	})
	if j.backlogs == nil && (isFirst || len(due) > 0) {
		j.backlogs, err = j.read(ctx)
	}
	if !isFirst || err != nil {
		return due, err
	}
	for _, found := range slices.Sorted(maps.Keys(j.backlogs)) {
		due = append(due, &member{prefix: found})
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.members = slices.Clone(due)
	j.phase = journalRetired
	if j.backlogs == nil {
		j.phase = journalAbsent
	}
	return due, nil
}

// read returns nil if there is no file.
func (j *journal) read(ctx context.Context) (map[string]*backlog, error) {
	j.closeFile() // its session may remember an error
	if err := j.openFile(ctx); err != nil {
		return nil, err
	}
	defer j.closeFile()
	file, data := &blockGuard{files: j.file}, make([]byte, journalHeaderSize)
	_, unread, err := file.read(ctx, journalName, 0, data)
	h, ok := decodeJournalHeader(data)
	switch magic := string(data[:len(journalMagic)]); {
	case err != nil:
		return nil, unlessMissing(err)
	case unread && file.isUnreadable(ctx, journalName, blockSize): // the whole disk fails, and may recover
		return nil, syscall.EIO
	case magic != journalMagic && strings.HasPrefix(magic, journalMagic[:6]) && decodeRecord(data, magic, make([]uint64, 3)):
		return nil, fmt.Errorf("it has the format %q, and this program knows only %s: run the newer version that has written it", magic, journalMagic)
	case !ok:
		return map[string]*backlog{}, nil
	}
	ring := make([]byte, h.size)
	n, unread, err := file.read(ctx, journalName, h.block, ring)
	if err != nil {
		return nil, err
	}
	return h.decodeBacklogs(ring, n == len(ring) && !unread), nil
}

// replay writes a backlog, which may be nil, to a log that isn't open.
func (s *store) replay(ctx context.Context, v volume, prefix string, b *backlog) error {
	if _, _, isLog := parseName(prefix + headSuffix); !isLog || b == nil {
		return nil
	}
	l, err := s.claimOn(ctx, v, prefix)
	if err != nil {
		return err
	}
	return errors.Join(l.head.applyBacklog(ctx, b), l.files.close())
}

// applyBacklog frees the log from the journal if the backlog is complete. Otherwise the state keeps its flag, from which
// Open learns that the end is lost.
func (hd *head) applyBacklog(ctx context.Context, b *backlog) error {
	found, err := hd.load(ctx)
	s := hd.state
	switch {
	case err != nil:
		return err
	case found == headMissing, found == headUnreadable:
		return hd.files.unreadable
	case found == headUnsettled: // the disk may still have a flag that the cache no longer shows
		if err := hd.restoreSlots(ctx); err != nil {
			return err
		}
	}
	if first := b.records[0]; !s.journaled || s.salt != first.salt || s.saves != first.saves {
		return nil
	}
	err = hd.files.rewriteRecords(ctx, segmentName(hd.files.prefix, s.last), b.records)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || !b.isComplete {
		return err
	}
	last := b.records[len(b.records)-1]
	hd.synced = max(s.synced, last.pos+int64(len(last.frames)))
	if b.trimmed.pos > hd.readableStart().pos && b.trimmed.pos <= hd.synced {
		hd.trimmed = b.trimmed
	}
	if err := hd.save(ctx); err != nil {
		return err
	}
	return hd.seal(ctx)
}

// rewriteRecords also writes what the file seems to have, because its last sync may have failed.
func (lf *logFiles) rewriteRecords(ctx context.Context, name string, records []journalRecord) error {
	for len(records) > 0 {
		var data []byte
		offset := records[0].offset
		for len(records) > 0 && records[0].offset == offset+int64(len(data)) && len(data) < maxWrite {
			data = append(data, records[0].frames...)
			records = records[1:]
		}
		if len(data) == 0 {
			continue
		}
		if err := lf.Write(ctx, name, offset, data); err != nil {
			return err
		}
	}
	return lf.Sync(ctx, name)
}
