package segments

import (
	"context"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// JournalOwner is the replica of a log that may use the journal. Any log's job may call these methods, so they must not block.
type JournalOwner interface {
	// SmallAppends returns how many logs of the node are storing a small write, with the journal or without it. It includes
	// those that wait for a processor, because on a busy machine few are in a sync at any moment, however many need one.
	SmallAppends() int
	// MayUseRoster reports whether all nodes have a release that opens a log with a mark, so that this one won't go back
	// to another.
	MayUseRoster() bool
	// Clock returns the node's clock, which outlasts the replica.
	Clock() JournalClock
	// OnDue asks for a call of Settle, because the journal needs its room back.
	OnDue()
	// OnCommit counts a sync of the journal.
	OnCommit()
	// OnRefusal says why the log had to sync its own segment: [ErrJournalBusy], or an error of the disk.
	OnRefusal(err error)
}

// JournalClock tells a journal when its folder is idle.
type JournalClock interface {
	Now() time.Duration
	// After calls f, which doesn't block, after a delay.
	After(delay time.Duration, f func())
}

// sharing is a log's side of the journal. Every save of the state ends a membership, so a member only ever appends to
// one segment, and no replay can undo another change.
type sharing struct {
	files *logFiles
	// newSalt returns the salt of a journal's file or the id of a roster, in case this log has to create one.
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
	// hasTrim means that only the journal has the log's start durably.
	hasTrim bool
	pace    pace
	// wasLost means that the log has lost its end with the journal, until Settle has reported that.
	wasLost bool
}

// allow lets the log use the journal, unless owner is nil or the disk has none.
func (s *sharing) allow(owner JournalOwner) {
	if s.journal != nil {
		s.owner = owner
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

func (s *sharing) isMember() bool { return s.member != nil && !s.member.hasLeft.Load() }

// isBusy reports whether the log has stored frames in the journal since it last synced its segment, in a folder that
// isn't idle.
func (s *sharing) isBusy() (isBusy bool) {
	s.journal.locked(func() { isBusy = s.dirty != "" && !s.journal.isIdle })
	return isBusy
}

// needsSettling reports whether the log is a member that has to leave, or to give the journal's room back.
func (s *sharing) needsSettling() bool {
	return s.isMember() && (s.owner == nil || s.member.isDue.Load())
}

// markFor returns the mark that a log should have before it writes some batches. A log gets one when it first could
// share a sync, and keeps it. So a log that is always alone never depends on the roster.
func (s *sharing) markFor(ctx context.Context, st *state, batches []*logpb.Batch) rosterMark {
	if st.isMarked() || s.owner == nil || s.owner.SmallAppends() < s.journal.minConcurrent || !s.owner.MayUseRoster() {
		return st.mark
	}
	size := 0
	for _, b := range batches {
		size += FrameSize(b)
	}
	if size > s.journal.smallWrite {
		return st.mark
	}
	mark, err := s.journal.provideMark(ctx, s.newSalt(st.id))
	if err != nil {
		s.owner.OnRefusal(err)
	}
	return mark
}

// wantsJournal reports whether a small write should go through the journal.
func (s *sharing) wantsJournal(st *state) bool {
	pays := s.journal.noteWrite(s.files.room, &s.pace, len(s.frames), s.owner.SmallAppends())
	return pays && (st.isMarked() || !s.owner.MayUseRoster())
}

// store gives the journal the frames since the last sync, which lie in the last segment.
func (s *sharing) store(ctx context.Context, st *state, last *segment) error {
	r := journalRecord{
		prefix: s.files.prefix, salt: st.salt, saves: st.saves,
		pos: st.synced, offset: last.offsetOf(st.synced), isBase: s.dirty == "", frames: s.frames,
	}
	if s.member == nil || !s.journal.resume(s.member) {
		s.member = nil
		m := &member{
			prefix: s.files.prefix, owner: s.owner, pin: unpinned, spread: uint8(st.salt >> 56),
			usesRoster: st.isMarked(), listing: st.listing(),
		}
		if err := s.journal.join(ctx, s, m, s.newSalt(st.id)); err != nil {
			s.owner.OnRefusal(err)
			return err
		}
		s.member = m
		if !st.isMarked() {
			r.saves++ // for the save that sets the flag
		}
	}
	var trimmed cursor
	if r.isBase || len(r.frames) == 0 { // a replay begins at the base record, and a trim comes without frames
		trimmed = st.trimmed
	}
	err := s.journal.store(ctx, s.member, &r, trimmed)
	if err != nil {
		s.owner.OnRefusal(err)
	}
	return err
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

func (s *sharing) onTrimStored() { s.hasTrim = true }

func (s *sharing) onSegmentSynced() { s.dirty = "" }

// takeLoss reports once that the log has lost its end with the journal.
func (s *sharing) takeLoss() bool {
	wasLost := s.wasLost
	s.wasLost = false
	return wasLost
}

func (s *sharing) rest(ctx context.Context) {
	if s.isMember() {
		s.journal.rest(ctx, s.member)
	}
}

// release is called when the log's saved state no longer relies on the journal.
func (s *sharing) release(ctx context.Context) {
	s.hasTrim = false
	if s.member != nil {
		s.journal.release(ctx, s.member)
		s.member = nil
	}
}
