package segments

import (
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/internal/disk/room"
)

// beginCreating reports whether the caller is the one to create the file. It counts down the backoff.
func (j *journal) beginCreating() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.phase != journalAbsent {
		return false
	}
	if j.backoffLeft > 0 {
		j.backoffLeft--
		return false
	}
	j.phase = journalCreating
	return true
}

// create makes the file and activates the journal. After a failure it removes the file, and starts the backoff. The
// caller has the turn.
func (j *journal) create(ctx context.Context, disk *room.Disk, h journalHeader) error {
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
	j.locked(func() { j.phase = journalActive })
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
	if err := j.file.Create(ctx, journalName); err != nil {
		return err
	}
	if err := j.file.reserve(ctx, journalName, h.block, h.size); err != nil {
		return err
	}
	return j.writeDurably(ctx, 0, h.encode())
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
// has members, and stays open while any log is.
func (j *journal) needs() (file, descriptor bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	inUse := j.phase != journalRetired
	return inUse || len(j.members) > 0, inUse || len(j.logs) > 0
}

// tidy removes or closes a retired file, as far as it isn't needed.
func (j *journal) tidy(ctx context.Context) {
	if file, descriptor := j.needs(); file && descriptor {
		return
	}
	_ = j.inTurn(ctx, func(ctx context.Context) error { // the next process does it otherwise
		switch file, descriptor := j.needs(); {
		case !file:
			j.remove(ctx)
		case !descriptor:
			j.closeFile()
		}
		return nil
	})
}

// remove deletes the file, so that a new one can be created. The caller has the turn.
func (j *journal) remove(ctx context.Context) {
	if j.openFile(ctx) == nil {
		_ = j.file.Remove(ctx, journalName) // a file that stays is harmless, because no state names its records
	}
	j.closeFile()
	j.backlogs = nil
	j.kept = nil
	j.noteSize(0)
	j.locked(func() { j.phase = journalAbsent })
}
