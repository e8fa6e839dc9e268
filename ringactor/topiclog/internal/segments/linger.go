package segments

import (
	"context"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Removing frames from the files takes about eight syncs, and a retention asks for that every few seconds in every log.
// So a small trim only notes the new start, as durably as an append, and its frames linger until a later trim removes
// them together with its own. Readers go by the noted start. Recovery, mending and the table of writers go by the files.
//
// Say that the files begin at offset 100. Trims to 120 and to 150 are only noted, in state.trimmed, and readers can't get
// the events before them any more. A trim to 400 would leave more bytes lingering than the limit allows, so it removes
// all frames from 100 up to 400 at once.

// A log may let at most one part in lingerShare of the disk's free room linger, which is 1 MiB if 32 GiB are free. So even
// 10,000 logs take less than a third of that room.
const lingerShare = 32 << 10

// lingers reports whether the files still have frames that a trim has removed for readers.
func (s *state) lingers() bool { return s.trimmed != cursor{} }

// start returns where the log begins for its users.
func (l *log) start() cursor {
	if l.state.lingers() {
		return l.state.trimmed
	}
	return l.state.start
}

// mayLinger reports whether the frames before a place may stay in the files for now. Only a replica removes them
// in time, so nothing lingers in a log that an app's own storage wraps.
func (l *log) mayLinger(before cursor) bool {
	if l.onClosed == nil || !l.state.isVersion2() || len(l.gaps) > 0 || l.state.synced < l.tail.pos {
		return false
	}
	limit := l.store.lingerBytes
	if l.room != nil {
		if disk := l.room.State(); disk.Size > 0 || disk.Full {
			limit = min(limit, disk.Room/lingerShare)
		}
	}
	return l.state.start.pos < before.pos && before.pos-l.state.start.pos <= limit
}

// noteTrim makes a new start durable. A member of the journal shares the sync for that, and stays a member.
func (l *log) noteTrim(ctx context.Context, at cursor) error {
	l.state.trimmed = at
	l.oldestMs = 0
	if s := &l.sharing; l.state.journaled && s.member != nil && s.owner != nil && l.storeRecord(ctx) {
		l.unsealed = true
		return nil
	}
	return l.save(ctx)
}

// RemoveLingering implements [Log].
func (l *log) RemoveLingering(ctx context.Context) error {
	return l.change(ctx, func() error { return l.removeLingering(ctx) })
}

func (l *log) removeLingering(ctx context.Context) error {
	if !l.state.lingers() {
		return nil
	}
	at, isExact, err := l.placeOfStart(ctx, l.state.trimmed.end) // damage may have come since
	if err != nil {
		return err
	}
	return l.trim(ctx, at, isExact)
}

// settleLingering removes the frames if the log has a gap, which might lie among them, or if the disk needs the room.
func (l *log) settleLingering(ctx context.Context) error {
	if l.state.lingers() && (len(l.gaps) > 0 || l.room.Full()) {
		return l.removeLingering(ctx)
	}
	return nil
}

// cutLingering keeps the noted start within new bounds. It lies beyond the tail only if the log has lost its end.
func (l *log) cutLingering() {
	s := &l.state
	if s.lingers() && storage.Compare(s.trimmed.end, l.tail.end) > 0 {
		s.trimmed = l.tail
	}
	if s.trimmed.pos <= s.start.pos || storage.Compare(s.trimmed.end, s.start.end) <= 0 {
		s.trimmed = cursor{}
	}
}
