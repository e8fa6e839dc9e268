package segments

import "context"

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
	if !s.wantsJournal(s.owner.SmallAppends()) || !ap.storeRecord(ctx) {
		return ap.leaveJournal(ctx)
	}
	last := ap.segments.active().name
	s.onStored(last)
	if err := ap.head.markReliance(ctx); err != nil {
		return err
	}
	ap.onSynced()
	return ap.files.checkLink(ctx, last)
}

// storeTrim reports whether the journal has the noted start. Only a log that relies on the journal already tries that.
func (ap *appender) storeTrim(ctx context.Context) bool {
	return ap.head.journaled && ap.sharing.isActive() && ap.storeRecord(ctx)
}

func (ap *appender) storeRecord(ctx context.Context) bool {
	return ap.sharing.store(ctx, &ap.head.state, ap.segments.active())
}

// settleJournal leaves the journal or gives its room back, if either is due.
func (ap *appender) settleJournal(ctx context.Context) error {
	s := ap.sharing
	if !s.needsSettling() {
		return nil
	}
	if err := ap.sync(ctx); err != nil {
		return err
	}
	if s.isActive() && ap.storeRecord(ctx) {
		return nil
	}
	return ap.leaveJournal(ctx)
}

// leaveJournal syncs all of the log's frames in its own files, and then saves a state that no longer relies on the journal.
func (ap *appender) leaveJournal(ctx context.Context) error {
	if err := ap.sync(ctx); err != nil {
		return err
	}
	if ap.head.journaled {
		return ap.head.save(ctx)
	}
	ap.sharing.release(ctx)
	return nil
}
