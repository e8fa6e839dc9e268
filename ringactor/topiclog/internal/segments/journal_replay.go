package segments

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
)

// maxRewrite is the size from which a replay writes the frames that it has gathered.
const maxRewrite = 256 << 10

// errJournalChanged can follow a failed sync, when the cache has forgotten the bytes that the disk never got.
var errJournalChanged = errors.New("it no longer has what was read from it before")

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
	j.locked(func() { isDue = j.abandon(prefix) || j.phase == journalUnread || j.phase == journalRetired })
	if !isDue {
		return nil
	}
	defer j.tidy(ctx)
	return j.inTurn(context.WithValue(ctx, otherCopyKey{}, nil), func(ctx context.Context) (failure error) {
		due, err := j.dueWith(ctx, prefix)
		if err != nil {
			return fmt.Errorf("read the journal %s: %w", j.volume.describe(journalName), err)
		}
		var hasChanged atomic.Bool
		j.each(len(due), func(i int) {
			m := due[i]
			err := s.replay(ctx, j, m.prefix)
			if errors.Is(err, errJournalChanged) {
				hasChanged.Store(true)
			}
			switch {
			case err == nil, m.prefix == prefix && mayGiveUp(err):
				j.forget(m)
			case m.prefix == prefix:
				failure = fmt.Errorf("replay the journal %s: %w", j.volume.describe(journalName), err)
			}
		})
		if hasChanged.Load() { // the next attempt reads it again
			j.backlogs = nil
		}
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
			if m.owner == nil && !m.isResting && (len(due) == 0 || m.prefix == prefix) {
				due = append(due, m)
			}
		}
	})
	if j.backlogs == nil && (isFirst || len(due) > 0) {
		j.backlogs, err = j.read(ctx)
	}
	if err == nil && isFirst {
		err = j.loadRoster(ctx)
	}
	if err == nil && len(j.backlogs) > 0 && j.kept == nil {
		err = j.openFile(ctx)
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
	if j.backlogs == nil && !j.isRosterOutdated { // otherwise tidy writes the roster
		j.phase = journalAbsent
	}
	return due, nil
}

// replay writes its backlog, if there is one, to a log that isn't open. The caller has the journal's turn.
func (s *store) replay(ctx context.Context, j *journal, prefix string) error {
	b := j.backlogs[prefix]
	if _, _, isLog := parseName(prefix + headSuffix); !isLog || b == nil {
		return nil
	}
	l, err := s.claimOn(ctx, j.volume, prefix)
	if err != nil {
		return err
	}
	return errors.Join(l.head.applyBacklog(ctx, j, b), l.files.close())
}

// vouchesFor reports whether a backlog has all that its log has stored in the journal. For a marked log, the roster has
// to confirm that the file is no older copy. The caller has the turn.
func (j *journal) vouchesFor(s *state, b *backlog) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	isCurrent := j.roster.knows(s.mark) && j.found.salt == j.roster.journal && j.found.lastCommit >= j.roster.commit
	return b.isComplete && (s.journaled || s.isMarked() && isCurrent)
}

// applyBacklog frees the log from the journal if the backlog is complete. Otherwise the log keeps its flag or its place on
// the roster, from which Open learns that the end is lost. A complete backlog is applied even to a log that isn't
// listed, in case the roster is stale.
func (hd *head) applyBacklog(ctx context.Context, j *journal, b *backlog) error {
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
	isWhole := j.vouchesFor(&s, b)
	if s.salt != b.salt || s.saves != b.saves || !isWhole && !j.hasLostEnd(hd.files.prefix, &s) {
		return nil
	}
	err = hd.files.rewrite(ctx, segmentName(hd.files.prefix, s.last), j.source(), b.writes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil || !isWhole {
		return err
	}
	hd.synced = max(s.synced, b.end)
	if b.trimmed.pos > hd.readableStart().pos && b.trimmed.pos <= hd.synced {
		hd.trimmed = b.trimmed
	}
	if s.journaled || b.trimmed != (cursor{}) { // otherwise the next roster frees all logs at once
		if err := hd.save(ctx); err != nil {
			return err
		}
	}
	hd.outdateSeal()
	if err := hd.seal(ctx); err != nil {
		return err
	}
	j.unlist(hd.files.prefix)
	return nil
}

// rewrite copies the frames of a backlog into their segment. It also writes what that file seems to have, because its
// last sync may have failed.
func (lf *logFiles) rewrite(ctx context.Context, name string, journal files, writes []storedWrite) error {
	for len(writes) > 0 {
		count, size, offset := 0, 0, writes[0].offset
		for count < len(writes) && writes[count].offset == offset+int64(size) && size < maxRewrite {
			size += int(writes[count].size)
			count++
		}
		data := buffers.Get(size)[:size]
		err := readWrites(ctx, journal, writes[:count], data)
		if err == nil {
			err = lf.Write(ctx, name, offset, data)
		}
		buffers.Put(data)
		if err != nil {
			return err
		}
		writes = writes[count:]
	}
	return lf.Sync(ctx, name)
}

// readWrites fills data with the frames of some writes. Errors: errJournalChanged.
func readWrites(ctx context.Context, journal files, writes []storedWrite, data []byte) error {
	for _, w := range writes {
		frames := data[:w.size]
		n, err := journal.readAt(ctx, journalName, w.at, frames)
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.EIO) {
			return err
		}
		if err != nil || n < len(frames) || crc32.Checksum(frames, castagnoli) != w.sum {
			return errJournalChanged
		}
		data = data[w.size:]
	}
	return nil
}
