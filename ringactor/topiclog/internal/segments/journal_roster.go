package segments

import (
	"context"
	"maps"
	"slices"
	"time"
)

// This file keeps the roster in step with the journal's members, and lets those leave in batches.
//
//	                 its first record is durable,         it is reminded, and           its room is needed, or
//	                 and then the roster                  syncs its segment             the whole folder is idle
//	no member  ───────────────────────────────▶  listed  ───────────────────▶  resting  ──────────────────▶  no member
//	                                               ▲                              │
//	                                               └────── its next record ───────┘
//
// A resting member keeps its pin until a roster without it is durable. A replay would otherwise miss its base record,
// and take that for a loss.

const (
	// journalIdle is how long after the last commit of a folder its logs stop relying on the journal.
	journalIdle = 10 * time.Second
	// idleCheckpoints is how many logs of an idle folder sync their segments at once. A burst that arrives meanwhile
	// waits only for those.
	idleCheckpoints = 8
)

// saveRoster writes the roster with the present members. A failure retires the journal, so that no commit overwrites a
// record that the stored roster may still need. The caller has the turn.
func (j *journal) saveRoster(ctx context.Context) error {
	var next roster
	j.locked(func() {
		j.roster.number++
		next = j.roster
		next.listed = map[uint64]uint64{}
		maps.Copy(next.listed, j.roster.listed)
		for _, m := range j.members {
			if m.isListed {
				next.listed[rosterKey(m.prefix)] = m.listing
			}
		}
		j.isRosterOutdated = false
	})
	err := j.copies.write(ctx, next.encode())
	j.mu.Lock()
	defer j.mu.Unlock()
	if err != nil {
		j.isRosterOutdated = true
		j.retire()
		return err
	}
	j.mark = next.rosterMark
	return nil
}

// currentMark returns the mark for a log that is about to be marked, or that has just been listed.
func (j *journal) currentMark() (mark rosterMark) {
	j.locked(func() { mark = j.mark })
	return mark
}

// provideMark is currentMark, but first creates a roster with the given id if there is none. It returns no mark if that
// fails, and then backs off.
func (j *journal) provideMark(ctx context.Context, id uint64) (rosterMark, error) {
	var mark rosterMark
	var isBackingOff bool
	j.locked(func() {
		mark = j.mark
		isBackingOff = mark.id == 0 && j.backsOff()
	})
	if mark.id != 0 || isBackingOff {
		return mark, nil
	}
	err := j.inTurn(ctx, func(ctx context.Context) error {
		if j.currentMark().id != 0 {
			return nil
		}
		j.locked(func() { j.roster.id = id })
		return j.saveRoster(ctx)
	})
	if err != nil {
		j.locked(func() { j.backoffLeft = j.backoff })
	}
	return j.currentMark(), err
}

// listJoiners adds the members to the roster whose first records are in a commit that has just become durable. In the
// other order, a crash would leave a listed log without a record, which looks like a loss. The caller has the turn.
func (j *journal) listJoiners(ctx context.Context, c *commit) error {
	hasJoiners := false
	j.locked(func() {
		for _, m := range c.bases {
			if m.usesRoster && !m.isListed {
				m.isListed = true
				m.listedIn = j.roster.number + 1
				j.roster.commit = j.number
				hasJoiners = true
			}
		}
	})
	if !hasJoiners {
		return nil
	}
	return j.saveRoster(ctx)
}

// resume reports whether a log is still a member, and then keeps it from being dropped.
func (j *journal) resume(m *member) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if m.hasLeft.Load() {
		return false
	}
	m.isResuming = m.isResuming || m.isResting
	m.isResting = false
	return true
}

// rest notes that a member's own files have all that it has stored here.
func (j *journal) rest(ctx context.Context, m *member) {
	j.locked(func() {
		if m.owner == nil { // it waits for its replay
			return
		}
		m.isResting = true
		m.isResuming = false
		m.isDue.Store(false)
		if !m.isListed {
			j.dropIf(func(other *member) bool { return other == m })
		}
		j.remindNextIdle()
	})
	j.tidy(ctx)
}

// dropIf ends the memberships that match. The caller holds mu.
func (j *journal) dropIf(matches func(*member) bool) {
	j.members = slices.DeleteFunc(j.members, func(m *member) bool {
		if !matches(m) {
			return false
		}
		m.hasLeft.Store(true)
		j.isRosterOutdated = j.isRosterOutdated || m.isListed && m.isResting
		return true
	})
}

// makeRoom drops the resting members that keep a commit of some size out of the ring, and those that would do so within
// a quarter of a lap. So the roster is written about four times in a lap for that. A member that is resuming begins
// again as a new one, or its old pin would keep out the very record that moves it. The caller has the turn.
func (j *journal) makeRoom(ctx context.Context, size int64) error {
	at, l := j.nextPlace(size)
	var isOutdated bool
	j.locked(func() {
		for _, m := range j.members {
			if m.isResuming && m.isListed && !l.keeps(m.pin, at+size) {
				m.pin, m.isListed = unpinned, false
				j.isRosterOutdated = true
			}
		}
		j.dropIf(func(m *member) bool { return m.isResting && !l.keeps(m.pin, at+size+l.length/4) })
		isOutdated = j.isRosterOutdated
	})
	if !isOutdated {
		return nil
	}
	return j.saveRoster(ctx)
}

// mayDropAllResting reports whether some members rest, no further one is going to, and none is likely to resume. The
// caller holds mu.
func (j *journal) mayDropAllResting() bool {
	mayWrite := func(m *member) bool { return m.owner != nil }
	if j.isIdle || j.phase == journalRetired {
		mayWrite = func(m *member) bool { return m.owner != nil && (!m.isResting || len(j.toRemind) > 0) }
	}
	isResting := func(m *member) bool { return m.isResting }
	return !slices.ContainsFunc(j.members, mayWrite) && slices.ContainsFunc(j.members, isResting)
}

// noteCommit restarts the folder's idle time. One timer serves all logs. The caller holds mu.
func (j *journal) noteCommit(clock JournalClock) {
	j.isIdle = false
	j.toRemind = nil
	j.committedAt = clock.Now()
	if !j.isWatched {
		j.isWatched = true
		clock.After(journalIdle, func() { j.checkIdle(clock) })
	}
}

// checkIdle lets all members leave if there has been no commit for journalIdle. It doesn't block.
func (j *journal) checkIdle(clock JournalClock) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if left := j.committedAt + journalIdle - clock.Now(); left > 0 {
		clock.After(left, func() { j.checkIdle(clock) })
		return
	}
	j.isWatched = false
	j.isIdle = true
	j.toRemind = slices.Clone(j.members)
	for range idleCheckpoints {
		j.remindNextIdle()
	}
}

// remindNextIdle asks the next member of an idle folder to sync its segment. It also asks those that rest already,
// because only a log's call can write the roster. The caller holds mu.
func (j *journal) remindNextIdle() {
	for len(j.toRemind) > 0 {
		m := j.toRemind[0]
		j.toRemind = j.toRemind[1:]
		if m.owner != nil && !m.hasLeft.Load() {
			m.remind()
			return
		}
	}
}

// hasLostEnd reports whether a log that has been replayed as far as possible may still lack acknowledged frames. j may
// be nil.
func (j *journal) hasLostEnd(prefix string, s *state) bool {
	if !s.isMarked() || j == nil {
		return s.journaled || s.isMarked()
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	return !j.roster.knows(s.mark) || j.roster.lists(prefix, s)
}

// unlist notes that a log needs nothing from the journal any more: it was replayed, has got a new id, or was dropped. j
// may be nil.
func (j *journal) unlist(prefix string) {
	if j == nil {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if _, isListed := j.roster.listed[rosterKey(prefix)]; isListed {
		delete(j.roster.listed, rosterKey(prefix))
		j.isRosterOutdated = true
	}
}

// loadRoster reads the roster, and compares it with the journal that an earlier process has left, if that has a header.
// If the roster names another journal, one of them is from another time. We can't tell which, so we trust neither. The
// caller has the turn.
func (j *journal) loadRoster(ctx context.Context) error {
	r, areAlike, err := j.copies.read(ctx)
	if err != nil {
		return err
	}
	isForeign := j.found.salt != 0 && j.found.salt != r.journal
	if isForeign {
		r = roster{rosterMark: rosterMark{number: r.number}, journal: j.found.salt}
	}
	if r.listed == nil {
		r.listed = map[uint64]uint64{}
	}
	j.locked(func() {
		j.roster = r
		j.mark = r.rosterMark
		j.isRosterOutdated = !areAlike || isForeign && r.number > 0
	})
	return nil
}
