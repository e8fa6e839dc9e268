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

// readableStart returns where the log begins for its users.
func (s *state) readableStart() cursor {
	if s.lingers() {
		return s.trimmed
	}
	return s.start
}

// mayLinger reports whether the frames before a place may stay in the files for now. Only a replica removes them
// in time, so nothing lingers in a log that an app's own storage wraps.
func (tr *truncator) mayLinger(before cursor) bool {
	if !tr.allowsLingering || !tr.head.isVersion2() || len(tr.gaps.all) > 0 || tr.head.synced < tr.frames.tail.pos {
		return false
	}
	limit := tr.options.lingerBytes
	if tr.files.room != nil {
		if disk := tr.files.room.State(); disk.Size > 0 || disk.Full {
			limit = min(limit, disk.Room/lingerShare)
		}
	}
	return tr.head.start.pos < before.pos && before.pos-tr.head.start.pos <= limit
}

// noteTrim makes a new start durable. A member of the journal shares the sync for that, and stays a member.
func (tr *truncator) noteTrim(ctx context.Context, at cursor) error {
	tr.head.trimmed = at
	tr.head.cutFloor(tr.frames.tail)
	tr.frames.forgetOldest()
	if tr.appender.storeTrim(ctx) {
		tr.head.outdateSeal()
		return nil
	}
	return tr.head.save(ctx)
}

func (tr *truncator) removeLingering(ctx context.Context) error {
	if !tr.head.lingers() {
		return nil
	}
	at, isExact, err := tr.frames.placeOfStart(ctx, tr.head.trimmed.end) // damage may have come since
	if err != nil {
		return err
	}
	return tr.trim(ctx, at, isExact)
}

// settleLingering removes the frames if the log has a gap, which might lie among them, or if the disk needs the room.
func (tr *truncator) settleLingering(ctx context.Context) error {
	if tr.head.lingers() && (len(tr.gaps.all) > 0 || tr.files.room.Full()) {
		return tr.removeLingering(ctx)
	}
	return nil
}

// cutLingering keeps the noted start within new bounds. It lies beyond the tail only if the log has lost its end.
func (s *state) cutLingering(tail cursor) {
	if s.lingers() && storage.Compare(s.trimmed.end, tail.end) > 0 {
		s.trimmed = tail
	}
	if s.trimmed.pos <= s.start.pos || storage.Compare(s.trimmed.end, s.start.end) <= 0 {
		s.trimmed = cursor{}
	}
}
