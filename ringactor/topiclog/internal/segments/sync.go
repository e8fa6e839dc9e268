package segments

import (
	"context"
	"errors"
)

// This file has the appender's two ways to make frames durable: in their own segment, or through the journal.

// sync makes the frames durable in their segment.
func (ap *appender) sync(ctx context.Context) error {
	if ap.head.synced == ap.frames.tail.pos {
		return ap.sharing.syncDirty(ctx)
	}
	if err := ap.files.Sync(ctx, ap.segments.active().name); err != nil {
		return err
	}
	ap.sharing.onSegmentSynced()
	ap.onSynced()
	return nil
}

func (ap *appender) onSynced() {
	ap.head.noteSync(ap.frames.tail, ap.frames.beforeTail)
	ap.sharing.forgetWrites()
}

// syncShared makes the log's frames durable, through the journal if that pays.
func (ap *appender) syncShared(ctx context.Context) error {
	s := ap.sharing
	unsynced := ap.frames.tail.pos - ap.head.synced
	if unsynced == 0 {
		return nil
	}
	if !s.canStore(unsynced) || !ap.head.isVersion2() {
		return ap.sync(ctx)
	}
	if !s.wantsJournal(&ap.head.state) {
		return ap.sync(ctx)
	}
	if err := ap.storeRecord(ctx); errors.Is(err, ErrJournalBusy) {
		return ap.checkpoint(ctx)
	} else if err != nil { // the journal may no longer have the log's base record
		return ap.leaveJournal(ctx)
	}
	last := ap.segments.active().name
	s.onStored(last)
	if err := ap.head.noteReliance(ctx); err != nil {
		return err
	}
	ap.onSynced()
	return ap.files.checkLink(ctx, last)
}

// storeTrim reports whether the journal has the noted start. Only a member tries that.
func (ap *appender) storeTrim(ctx context.Context) bool {
	s := ap.sharing
	if !s.isMember() || s.owner == nil || ap.storeRecord(ctx) != nil {
		return false
	}
	s.onTrimStored()
	return true
}

func (ap *appender) storeRecord(ctx context.Context) error {
	return ap.sharing.store(ctx, &ap.head.state, ap.segments.active())
}

// settleJournal leaves the journal or gives its room back, if either is due.
func (ap *appender) settleJournal(ctx context.Context) error {
	s := ap.sharing
	switch {
	case !s.needsSettling():
		return nil
	case s.owner == nil:
		return ap.leaveJournal(ctx)
	case ap.mayRest() || !s.isBusy():
		return ap.checkpoint(ctx)
	}
	// Leaving would take a save, and the log is likely to come back. A new base record is cheaper.
	if err := ap.sync(ctx); err != nil {
		return err
	}
	if ap.storeRecord(ctx) != nil {
		return ap.leaveJournal(ctx)
	}
	return nil
}

// mayRest reports whether syncing its segment is enough for the log to do without the journal.
func (ap *appender) mayRest() bool { return ap.head.isMarked() && !ap.sharing.hasTrim }

// checkpoint makes the log independent of the journal's records, at the lowest cost. A marked log stays on the roster
// until the journal drops it together with others.
func (ap *appender) checkpoint(ctx context.Context) error {
	if !ap.mayRest() {
		return ap.leaveJournal(ctx)
	}
	if err := ap.sync(ctx); err != nil {
		return err
	}
	ap.sharing.rest(ctx)
	return nil
}

// leaveJournal syncs all of the log's frames in its own files, and then saves a state that no longer relies on the journal.
func (ap *appender) leaveJournal(ctx context.Context) error {
	if err := ap.sync(ctx); err != nil {
		return err
	}
	if ap.head.journaled || ap.head.isMarked() && ap.sharing.isMember() {
		return ap.head.save(ctx)
	}
	ap.sharing.release(ctx)
	return nil
}
