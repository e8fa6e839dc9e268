package segments

import (
	"context"
	"fmt"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// smallSegment is the size up to which Open verifies all of the last segment, because that takes no further read.
const smallSegment = 64 << 10

// recovery brings the other parts into line with the files, and exists only while a log is being opened. Afterwards all
// frames up to the tail are synced, and no byte follows them.
type recovery struct {
	options   *options
	files     *logFiles
	sharing   *sharing
	head      *head
	segments  *segmentList
	frames    *frameList
	gaps      *gapList
	appender  *appender
	truncator *truncator
}

// open loads a log, or creates it with the id newID. seen means that some of its files were listed.
func (rc *recovery) open(ctx context.Context, key topic.Key, newID topic.ID, seen bool) (isNew bool, _ error) {
	found, err := rc.head.load(ctx)
	rc.head.hasRecords = logsettings.HasRecordsHex(key.TopicID)
	if err == nil && found == headUnsettled {
		err = rc.head.restoreSlots(ctx)
	}
	if err == nil && found == headMissing {
		err = rc.files.refuseBroker(ctx, key)
	}
	isHeadless := found == headUnreadable || found == headMissing && seen
	if err == nil && isHeadless {
		err = rc.segments.rebuild(ctx, newID)
	}
	switch {
	case err != nil:
		return false, err
	case rc.head.id != 0:
		rc.sharing.wasLost = rc.sharing.journal.hasLostEnd(rc.files.prefix, &rc.head.state)
		return false, rc.recover(ctx, newID, isHeadless || rc.sharing.wasLost)
	}
	if err := rc.head.clear(ctx, found, seen); err != nil {
		return false, err
	}
	empty := state{id: newID, salt: rc.options.salt(newID), variant: variant{hasRecords: rc.head.hasRecords}}
	if err := rc.head.create(ctx, empty, found); err != nil {
		return false, err
	}
	rc.segments.reset()
	return true, nil
}

// recover finds the end of an existing log, and the gaps that show on the way. inDoubt means that the state doesn't
// tell how far the log was synced.
//
// What bad bytes mean depends on whether anything proves that they were synced. Say that the frame at pos 900 is bad:
//   - The state and the later frames prove a sync only up to 900. The write counts as torn, so the log is cut at 900,
//     and keeps its id.
//   - A sync up to 1,200 is proved, and an intact frame tells the log's position there. The bad frame is a gap, which
//     other copies can fill.
//   - That sync is proved, but no header tells the position. The log has lost its end. It keeps its intact frames under
//     the id newID, so the cluster treats it as a new replica that has to catch up.
func (rc *recovery) recover(ctx context.Context, newID topic.ID, inDoubt bool) error {
	rc.head.beginCheckpoints()
	suspects, isStale, err := rc.segments.load(ctx)
	if err != nil {
		return err
	}
	if rc.segments.standIn.size > maxProbe && len(rc.segments.all) > 1 { // it has just been searched
		rc.frames.noteBarren(rc.head.start.pos, max(rc.head.start.pos, rc.segments.endOf(0)))
	}
	if isStale { // the log may have been truncated since
		rc.head.epochEnds = nil
		rc.head.trimmed = cursor{}
		rc.head.floor = topic.Position{}
	}
	from := rc.segments.active().from
	if rc.head.start.pos >= from.pos {
		from = rc.head.start
	}
	inDoubt = inDoubt || isStale
	if !inDoubt && rc.head.check.pos > from.pos && rc.head.synced-from.pos > smallSegment {
		from = rc.head.check
	}
	rc.files.unreadable = nil
	found, err := rc.scan(ctx, from)
	if inDoubt {
		found.synced = found.size
	}
	if err == nil && (found.contradicts(rc.frames.tail) || rc.frames.tail == rc.segments.active().from) {
		suspects = append(suspects, rc.frames.tail.pos)
		err = rc.scanPastDamage(ctx, found)
	}
	if err == nil {
		err = rc.settleEnd(ctx, newID, found, inDoubt || found.contradicts(rc.frames.tail))
	}
	if err != nil {
		return err
	}
	rc.head.cutFloor(rc.frames.tail) // the journal may have brought a later trim
	if err := rc.gaps.load(ctx, suspects); err != nil || !rc.sharing.wasLost {
		return err
	}
	// Any of the last segment's unsynced pages may be missing.
	_, err = rc.gaps.verify(ctx, rc.segments.active().from.pos, rc.frames.tail.pos, new(cursor))
	return err
}

// scanPastDamage goes on from where the log is known to have been synced. If no header tells the position there, the
// log has lost its end, and the tail is the end of the last intact frame.
func (rc *recovery) scanPastDamage(ctx context.Context, found scanned) error {
	end := found.size
	if rc.head.cut {
		end = min(end, rc.head.synced)
	}
	w := rc.frames.newWindow(end, minProbe)
	defer w.close()
	rc.frames.moveTail(cursor{pos: end}, rc.frames.beforeTail)
	b, err := rc.frames.searchPos(ctx, min(found.synced, end))
	if err == nil && b.hasGap() && b.next.pos == found.synced {
		var intact bool
		if intact, err = w.hasBody(ctx, &b.next); intact {
			b.before = b.next.after()
		}
	}
	if err == nil && b.before.pos >= found.synced {
		_, err = rc.scan(ctx, b.before)
		return err
	}
	last := b.before
	for intact := false; err == nil && !intact && last.pos > rc.head.start.pos; {
		if b, err = rc.frames.searchPos(ctx, last.pos-1); err == nil {
			intact, err = w.hasBody(ctx, &b.next)
		}
		if !intact {
			last = b.before
		}
	}
	rc.frames.moveTail(last, last)
	return err
}

// settleEnd syncs the log up to its tail, and cuts off the rest.
func (rc *recovery) settleEnd(ctx context.Context, newID topic.ID, found scanned, isLost bool) error {
	rc.head.run++ // the time of the last frame isn't stored
	tail := rc.frames.tail
	mustCut := isLost || found.size > tail.pos
	if rc.files.unreadable != nil && found.size > tail.pos {
		return fmt.Errorf("the end of the log can't be read, so it is left as it is: %w", rc.files.unreadable)
	}
	if isLost {
		rc.head.id = newID
		rc.head.mark = rosterMark{} // it may be that of a lost roster
		if tail.end == rc.head.start.end {
			tail.pos = max(tail.pos, rc.head.synced)
			rc.frames.moveTail(tail, tail)
			return rc.truncator.reset(ctx, tail.end)
		}
	}
	if err := rc.rewrite(ctx, found.synced); err != nil {
		return err
	}
	if mustCut {
		return rc.truncator.cutAt(ctx, tail, rc.frames.beforeTail)
	}
	return rc.truncator.tidy(ctx)
}

// scanned is what scan has learned about the last segment.
type scanned struct {
	size   int64 // the pos at which the file ends
	synced int64 // the pos up to which the log was synced for certain
}

// contradicts reports whether a log that ends at a tail has lost something that was synced.
func (s scanned) contradicts(tail cursor) bool { return s.synced > tail.pos || s.size < tail.pos }

// scan moves the tail from a place over all frames that are intact. It then looks at the remaining headers, of which one
// may prove that the bytes after the tail were synced.
func (rc *recovery) scan(ctx context.Context, from cursor) (found scanned, _ error) {
	rc.frames.moveTail(from, from)
	last := rc.segments.active()
	size, err := rc.files.size(ctx, last.name)
	if unlessMissing(err) != nil {
		return found, err
	}
	found = scanned{last.from.pos + max(0, size-last.skip), rc.head.synced}
	w := rc.frames.newWindow(found.size, smallSegment)
	defer w.close()
	if rc.head.cut {
		w.end = min(w.end, rc.head.synced)
	}
	for pos := from.pos; ; {
		f, ok, err := w.next(ctx, pos, w.end)
		if !ok {
			return found, err
		}
		pos = f.after().pos
		found.synced = max(found.synced, f.syncedBefore())
		tail := rc.frames.tail
		if f.pos != tail.pos || pos > w.end || f.offset != tail.end.Offset || storage.Compare(f.end(), tail.end) <= 0 {
			continue
		}
		data, err := w.from(ctx, f.pos, f.size())
		if err != nil {
			return found, err
		}
		if f.isIntact(data) {
			if tail != last.from || tail == rc.head.start { // a segment's header may have a guess
				rc.head.noteFrame(tail, f.epoch)
			}
			rc.frames.moveTail(f.after(), tail)
			rc.head.run = max(rc.head.run, f.run)
		}
	}
}

// rewrite syncs the frames after a pos. It writes them again first: after a sync has failed, Linux may
// go on showing bytes that no later sync would store.
func (rc *recovery) rewrite(ctx context.Context, pos int64) error {
	if rc.frames.tail.pos <= rc.head.synced {
		return nil
	}
	if err := rc.frames.copyTo(ctx, pos, rc.segments.active()); err != nil {
		return err
	}
	return rc.appender.sync(ctx)
}
