package segments

import (
	"context"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// JournalOwner is the replica of a log that may use the journal. Any log's job may call these methods, so they must not block.
type JournalOwner interface {
	// SmallAppends returns how many logs of the node are storing a small write, with the journal or without it. It includes
	// those that wait for a processor, because on a busy machine few are in a sync at any moment, however many need one.
	SmallAppends() int
	// OnDue asks for a call of Settle, because the journal needs its room back.
	OnDue()
	// OnCommit counts a sync of the journal.
	OnCommit()
	// OnRefusal says why the log had to sync its own segment: [ErrJournalBusy], or an error of the disk.
	OnRefusal(err error)
}

// sharing is a log's side of the journal. Every save of the state ends a membership, so a member only ever appends to
// one segment, and no replay can undo another change.
type sharing struct {
	files *logFiles
	// newSalt returns the salt of a journal's file, in case this log has to create one.
	newSalt func(topic.ID) uint64

	// journal is nil on a disk that has none. owner is nil while the log may not use the journal, and member is nil while
	// the log doesn't use it.
	journal *journal
	owner   JournalOwner
	member  *member
	// frames has the small writes since the last sync.
	frames []byte
	// dirty names the segment if some of its frames are durable only in the journal.
	dirty string
	// credit decides on the membership, as journalOptions describes. offeredAt is the journal's count at the log's last small write.
	credit    int
	offeredAt int64
	// wasLost means that the log has lost its end with the journal, until Settle has reported that.
	wasLost bool
}

// allow lets the log use the journal, unless owner is nil or the disk has none.
func (s *sharing) allow(owner JournalOwner) {
	if s.journal != nil {
		s.owner = owner
	}
	if owner == nil {
		s.credit = 0
	}
}

func (s *sharing) onWrite(frames []byte) {
	if s.owner != nil && len(s.frames)+len(frames) <= s.journal.smallWrite {
		s.frames = append(buffers.Grow(s.frames, len(frames)), frames...)
	}
}

// canStore reports whether the journal may take all of so many unsynced bytes.
func (s *sharing) canStore(unsynced int64) bool {
	return s.owner != nil && int64(len(s.frames)) == unsynced
}

// isActive reports whether the log is a member, and may stay one.
func (s *sharing) isActive() bool { return s.member != nil && s.owner != nil }

// needsSettling reports whether the log is a member that has to leave, or to give the journal's room back.
func (s *sharing) needsSettling() bool {
	return s.member != nil && (s.owner == nil || s.member.isDue.Load())
}

// wantsJournal updates the log's credit for a small write, and reports whether the write should go through the journal.
// The answer changes slowly (see journalOptions), because joining and leaving cost five syncs together.
func (s *sharing) wantsJournal(concurrent int) bool {
	j := s.journal
	if j.noteWrite(s.files.room, &s.offeredAt, len(s.frames), concurrent) {
		s.credit = min(s.credit+1, j.maxCredit)
	} else {
		s.credit = max(s.credit-1, 0)
	}
	if s.member == nil && s.credit >= j.joinAt {
		s.credit = j.maxCredit
		return true
	}
	return s.member != nil && s.credit > 0
}

// store reports whether the journal has the frames since the last sync, which lie in the last segment.
func (s *sharing) store(ctx context.Context, st *state, last *segment) bool {
	r := journalRecord{
		prefix: s.files.prefix, salt: st.salt, saves: st.saves,
		pos: st.synced, offset: last.offsetOf(st.synced), isBase: s.dirty == "", frames: s.frames,
	}
	if s.member == nil {
		m := &member{prefix: s.files.prefix, owner: s.owner, pin: unpinned, spread: uint8(st.salt >> 56)}
		if err := s.journal.join(ctx, s, m, s.newSalt(st.id)); err != nil {
			s.owner.OnRefusal(err)
			return false
		}
		s.member = m
		r.saves++ // for the save that sets the flag
	}
	var trimmed cursor
	if r.isBase || len(r.frames) == 0 { // a replay begins at the base record, and a trim comes without frames
		trimmed = st.trimmed
	}
	err := s.journal.store(ctx, s.member, &r, trimmed)
	if err != nil {
		s.credit = 0
		s.owner.OnRefusal(err)
	}
	return err == nil
}

// syncDirty syncs the frames that only the journal has. After a truncation, their segment may no longer be the last.
func (s *sharing) syncDirty(ctx context.Context) error {
	s.forgetWrites()
	if s.dirty == "" {
		return nil
	}
	if err := s.files.Sync(ctx, s.dirty); err != nil {
		return err
	}
	s.onSegmentSynced()
	return nil
}

func (s *sharing) forgetWrites() {
	buffers.Put(s.frames)
	s.frames = nil
}

// onStored notes that only the journal has the last frames of a segment durably.
func (s *sharing) onStored(segment string) { s.dirty = segment }

func (s *sharing) onSegmentSynced() { s.dirty = "" }

// takeLoss reports once that the log has lost its end with the journal.
func (s *sharing) takeLoss() bool {
	wasLost := s.wasLost
	s.wasLost = false
	return wasLost
}

func (s *sharing) release(ctx context.Context) {
	if s.member != nil {
		s.journal.release(ctx, s.member)
		s.member = nil
	}
}
