package segments

import "context"

// JournalOwner is the replica of a log that may use the journal. Any log's job may call these methods, so they must not block.
type JournalOwner interface {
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

// UseJournal implements [Log].
func (l *log) UseJournal(owner JournalOwner) {
	s := &l.sharing
	if s.journal != nil {
		s.owner = owner
	}
	if owner == nil {
		s.credit = 0
	}
}

func (s *sharing) onWrite(frames []byte) {
	if s.owner != nil && len(s.frames)+len(frames) <= s.journal.smallWrite {
		s.frames = append(s.frames, frames...)
	}
}

// syncShared makes the log's frames durable, through the journal if that pays.
func (l *log) syncShared(ctx context.Context) error {
	s, unsynced := &l.sharing, l.tail.pos-l.state.synced
	if unsynced == 0 {
		return nil
	}
	if s.owner == nil || int64(len(s.frames)) != unsynced || !l.state.isVersion2() {
		return l.sync(ctx)
	}
	concurrent := s.journal.syncing.Add(1)
	defer s.journal.syncing.Add(-1)
	if !s.wantsJournal(int(concurrent)) || !l.storeRecord(ctx) {
		return l.leaveJournal(ctx)
	}
	s.dirty = l.active().name
	if err := l.markReliance(ctx); err != nil {
		return err
	}
	l.onSynced()
	return l.files.checkLink(ctx, s.dirty)
}

// markReliance makes the log's state say that it needs the journal. It is called after the first record is stored, so that a
// replay finds a record for each log with that mark.
func (l *log) markReliance(ctx context.Context) error {
	s := &l.state
	if s.journaled {
		return nil
	}
	s.saves++
	s.journaled = true
	s.isVersion3 = true
	return l.writeSlots(ctx)
}

// wantsJournal updates the log's credit for a small write, and reports whether the write should go through the journal.
// The answer changes slowly (see journalOptions), because joining and leaving cost five syncs together.
func (s *sharing) wantsJournal(concurrent int) bool {
	j := s.journal
	offered := j.offered.Add(int64(len(s.frames)) + j.block/int64(j.minConcurrent)) // commits are padded to whole blocks
	isOften := (offered-s.offeredAt)*j.minWritesPerLap <= j.ring.Load()
	s.offeredAt = offered
	if concurrent >= j.minConcurrent && isOften {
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

// storeRecord reports whether the journal has the frames since the last sync.
func (l *log) storeRecord(ctx context.Context) bool {
	s := &l.sharing
	r := journalRecord{
		prefix: l.prefix, salt: l.state.salt, saves: l.state.saves,
		pos: l.state.synced, offset: l.active().offsetOf(l.state.synced), isBase: s.dirty == "", frames: s.frames,
	}
	if s.member == nil {
		m := &member{prefix: l.prefix, owner: s.owner, pin: unpinned, spread: uint8(l.state.salt >> 56)}
		if err := s.journal.join(ctx, l, m); err != nil {
			s.owner.OnRefusal(err)
			return false
		}
		s.member = m
		r.saves++ // for the save that sets the flag
	}
	var trimmed cursor
	if r.isBase || len(r.frames) == 0 { // a replay begins at the base record, and a trim comes without frames
		trimmed = l.state.trimmed
	}
	err := s.journal.store(ctx, s.member, &r, trimmed)
	if err != nil {
		s.credit = 0
		s.owner.OnRefusal(err)
	}
	return err == nil
}

// settleJournal leaves the journal or gives its room back, if either is due.
func (l *log) settleJournal(ctx context.Context) error {
	s := &l.sharing
	if s.member == nil || s.owner != nil && !s.member.isDue.Load() {
		return nil
	}
	if err := l.sync(ctx); err != nil {
		return err
	}
	if s.owner != nil && l.storeRecord(ctx) {
		return nil
	}
	return l.leaveJournal(ctx)
}

// leaveJournal syncs all of the log's frames in its own files, and then saves a state that no longer relies on the journal.
func (l *log) leaveJournal(ctx context.Context) error {
	if err := l.sync(ctx); err != nil {
		return err
	}
	if l.state.journaled {
		return l.save(ctx)
	}
	l.sharing.release(ctx)
	return nil
}

// syncDirty syncs the frames that only the journal has. After a truncation, their segment may no longer be the last.
func (l *log) syncDirty(ctx context.Context) error {
	s := &l.sharing
	s.frames = nil
	if s.dirty == "" {
		return nil
	}
	if err := l.files.Sync(ctx, s.dirty); err != nil {
		return err
	}
	s.dirty = ""
	return nil
}

func (s *sharing) release(ctx context.Context) {
	if s.member != nil {
		s.journal.release(ctx, s.member)
		s.member = nil
	}
}
