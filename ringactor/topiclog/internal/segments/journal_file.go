package segments

import (
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/disk/room"
)

// provideFile creates the file if there is none, or waits for the log that does so.
func (j *journal) provideFile(ctx context.Context, disk *room.Disk, salt uint64) error {
	size := j.sizeOn(disk)
	var phase journalPhase
	var mayTry bool
	j.locked(func() {
		phase = j.phase
		mayTry = (phase == journalAbsent && size > 0 || phase == journalRetired && len(j.members) == 0) && !j.backsOff()
		if mayTry && phase == journalAbsent {
			j.phase = journalCreating
		}
	})
	switch {
	case phase == journalCreating:
		return j.inTurn(ctx, func(context.Context) error { return nil })
	case !mayTry:
		return nil
	case phase == journalRetired: // the roster couldn't be written, so the last file is still there
		j.locked(func() { j.backoffLeft = j.backoff })
		j.tidy(ctx)
		return nil
	}
	return j.inTurn(ctx, func(ctx context.Context) error { return j.create(ctx, disk, journalHeader{salt, size, j.block}) })
}

// backsOff reports whether a request that needs a new file is ignored, and counts it. The caller holds mu.
func (j *journal) backsOff() bool {
	if j.backoffLeft == 0 {
		return false
	}
	j.backoffLeft--
	return true
}

// create makes the file and activates the journal. After a failure it removes the file, and starts the backoff. The
// caller has the turn.
func (j *journal) create(ctx context.Context, disk *room.Disk, h journalHeader) error {
	h.salt += j.currentMark().number // a simulated log always draws the same one
	err := ErrJournalBusy
	if disk.Spare(int(h.size)) {
		defer disk.Done(int(h.size))
		err = j.allocate(ctx, h)
	}
	if err != nil {
		j.locked(func() { j.backoffLeft = j.backoff })
		j.remove(ctx)
		return fmt.Errorf("create %s: %w", j.volume.describe(journalName), err)
	}
	j.disk = disk
	j.header = h
	j.laps = laps{length: h.size}
	j.noteSize(h.size)
	j.head, j.number = 0, 0
	j.oldestPin, j.checkedAt = 0, 0
	j.locked(func() {
		j.phase = journalActive
		j.isWatched = false // the last timer may have ended with its node
		j.isIdle = false
	})
	return nil
}

// allocate reserves the room of the whole ring, so that no commit meets a full disk.
func (j *journal) allocate(ctx context.Context, h journalHeader) error {
	if err := j.openFile(ctx); err != nil {
		return err
	}
	if err := j.file.Remove(ctx, journalName); err != nil {
		return err
	}
	if err := j.nameInRoster(ctx, h.salt); err != nil {
		return err
	}
	if err := j.file.Create(ctx, journalName); err != nil {
		return err
	}
	if err := j.file.reserve(ctx, journalName, h.block, h.size); err != nil {
		return err
	}
	return j.writeDurably(ctx, 0, h.encode())
}

// nameInRoster is called while there is no file. So a file that the roster doesn't name is from another time.
func (j *journal) nameInRoster(ctx context.Context, salt uint64) error {
	var hasRoster bool
	j.locked(func() {
		j.roster.journal = salt
		j.roster.commit = 0
		hasRoster = j.roster.id != 0
	})
	if !hasRoster {
		return nil
	}
	return j.saveRoster(ctx)
}

func (j *journal) openFile(ctx context.Context) (err error) {
	if j.file == nil {
		j.file, err = j.volume.claim(ctx, journalName)
	}
	return err
}

func (j *journal) closeFile() {
	if j.file != nil {
		_ = j.file.close() // all that matters is synced
		j.file = nil
	}
}

func (j *journal) writeDurably(ctx context.Context, offset int64, data []byte) error {
	if err := j.file.Write(ctx, journalName, offset, data); err != nil {
		return err
	}
	return j.file.Sync(ctx, journalName)
}

// needs reports whether the file has to stay, and whether its descriptor may stay open. A retired file stays while it
// has members, and stays open while any log is. The caller holds mu.
func (j *journal) needs() (file, descriptor bool) {
	inUse := j.phase != journalRetired
	return inUse || len(j.members) > 0, inUse || len(j.logs) > 0
}

// isSuperfluous reports whether a ring that has grown has no member left. It goes, so that an idle node has its room
// back. The caller holds mu.
func (j *journal) isSuperfluous() bool {
	return j.phase == journalActive && j.hasGrown && len(j.members) == 0
}

// tidy drops the members of an idle or retired journal once they all rest, and then removes or closes the file as far as
// it isn't needed.
func (j *journal) tidy(ctx context.Context) {
	var isDue bool
	j.locked(func() {
		file, descriptor := j.needs()
		isDue = !file || !descriptor || j.isSuperfluous() || j.mayDropAllResting()
	})
	if isDue {
		_ = j.inTurn(ctx, j.tidyInTurn) // a later call or the next process does it otherwise
	}
}

func (j *journal) tidyInTurn(ctx context.Context) (err error) {
	var file, descriptor, isOutdated bool
	j.locked(func() {
		if j.mayDropAllResting() {
			j.dropIf(func(m *member) bool { return m.isResting })
		}
		if j.isSuperfluous() {
			j.phase = journalRetired
		}
		file, descriptor = j.needs()
		isOutdated = j.isRosterOutdated
	})
	if isOutdated {
		err = j.saveRoster(ctx)
	}
	switch {
	case !file && err == nil:
		j.remove(ctx)
	case !descriptor:
		j.closeFile()
	}
	return err
}

// remove deletes the file, so that a new one can be created. The caller has the turn.
func (j *journal) remove(ctx context.Context) {
	if j.openFile(ctx) == nil {
		_ = j.file.Remove(ctx, journalName) // a file that stays is harmless: its records repeat what the segments have
	}
	j.closeFile()
	j.backlogs = nil
	j.kept = nil
	j.noteSize(0)
	j.locked(func() { j.phase = journalAbsent })
}
