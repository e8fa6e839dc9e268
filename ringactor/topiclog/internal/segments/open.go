package segments

import (
	"cmp"
	"context"
	"fmt"
	"math"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/logsettings"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// smallSegment is the size up to which Open verifies all of the last segment, because that takes no further read.
const smallSegment = 64 << 10

func (l *log) open(ctx context.Context, key topic.Key, newID topic.ID, seen bool) error {
	s, found, err := l.load(ctx)
	s.hasRecords = logsettings.HasRecordsHex(key.TopicID)
	l.state, l.lastTime = s, math.MinInt64
	if err == nil && found == headUnsettled {
		err = l.restoreSlots(ctx)
	}
	if err == nil && found == headMissing {
		err = l.refuseBroker(ctx, key)
	}
	isHeadless := found == headUnreadable || found == headMissing && seen
	if err == nil && isHeadless {
		err = l.rebuild(ctx, newID)
	}
	switch {
	case err != nil:
		return err
	case l.state.id != 0:
		l.sharing.wasLost = l.state.journaled // a complete replay would have cleared the flag
		err = l.recover(ctx, newID, isHeadless || l.sharing.wasLost)
	default:
		if err := l.clear(ctx, found, seen); err != nil {
			return err
		}
		l.state, l.checkpoint = state{id: newID, salt: l.store.salt(newID), variant: variant{hasRecords: s.hasRecords}}, 0
		l.segments = []segment{l.headSegment()}
		l.writers.isNewLog = true
		err = l.create(ctx, found)
	}
	if err != nil {
		return err
	}
	return l.seal(ctx)
}

func (l *log) refuseBroker(ctx context.Context, key topic.Key) error {
	name := brokerName(key)
	if _, err := l.files.readAt(ctx, name, 0, make([]byte, 1)); err != nil {
		return unlessMissing(err)
	}
	return brokersFile(l.volume.describe(name))
}

// headSegment returns segment 0, which follows the slots. So a small log has only one file.
func (l *log) headSegment() segment {
	return segment{0, l.head, cursor{l.state.base, l.state.start.end}, headSize}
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
func (l *log) recover(ctx context.Context, newID topic.ID, inDoubt bool) error {
	l.checkpoint = l.state.synced
	suspects, isStale, err := l.loadSegments(ctx)
	if err != nil {
		return err
	}
	if isStale { // the log may have been truncated since
		l.state.epochEnds = nil
		l.state.trimmed = cursor{}
	}
	from := l.active().from
	if l.state.start.pos >= from.pos {
		from = l.state.start
	}
	inDoubt = inDoubt || isStale
	if !inDoubt && l.state.check.pos > from.pos && l.state.synced-from.pos > smallSegment {
		from = l.state.check
	}
	l.unreadable = nil
	found, err := l.scan(ctx, from)
	if inDoubt {
		found.synced = found.size
	}
	if isDamaged := found.synced > l.tail.pos || found.size < l.tail.pos; err == nil && (isDamaged || l.tail == l.active().from) {
		suspects = append(suspects, l.tail.pos)
		err = l.scanPastDamage(ctx, found)
	}
	if err == nil {
		err = l.settleEnd(ctx, newID, found, inDoubt || found.synced > l.tail.pos || found.size < l.tail.pos)
	}
	if err != nil {
		return err
	}
	if err := l.loadGaps(ctx, suspects); err != nil || !l.sharing.wasLost {
		return err
	}
	_, err = l.verify(ctx, l.active().from.pos, l.tail.pos, new(cursor)) // any of its unsynced pages may be missing
	return err
}

// scanPastDamage goes on from where the log is known to have been synced. If no header tells the position there, the
// log has lost its end, and the tail is the end of the last intact frame.
func (l *log) scanPastDamage(ctx context.Context, found scanned) error {
	end := found.size
	if l.state.cut {
		end = min(end, l.state.synced)
	}
	w := l.newWindow(end, minProbe)
	defer w.close()
	l.tail = cursor{pos: end}
	b, err := l.searchPos(ctx, min(found.synced, end))
	if err == nil && b.hasGap() && b.next.pos == found.synced {
		var intact bool
		if intact, err = w.hasBody(ctx, &b.next); intact {
			b.before = b.next.after()
		}
	}
	if err == nil && b.before.pos >= found.synced {
		_, err = l.scan(ctx, b.before)
		return err
	}
	last := b.before
	for intact := false; err == nil && !intact && last.pos > l.state.start.pos; {
		if b, err = l.searchPos(ctx, last.pos-1); err == nil {
			intact, err = w.hasBody(ctx, &b.next)
		}
		if !intact {
			last = b.before
		}
	}
	l.tail, l.beforeTail = last, last
	return err
}

// settleEnd syncs the log up to its tail, and cuts off the rest.
func (l *log) settleEnd(ctx context.Context, newID topic.ID, found scanned, isLost bool) error {
	l.state.run++ // the time of the last frame isn't stored
	mustCut := isLost || found.size > l.tail.pos
	if l.unreadable != nil && found.size > l.tail.pos {
		return fmt.Errorf("the end of the log can't be read, so it is left as it is: %w", l.unreadable)
	}
	if isLost {
		l.state.id = newID
		if l.tail.end == l.state.start.end {
			l.tail.pos = max(l.tail.pos, l.state.synced)
			return l.reset(ctx, l.tail.end)
		}
	}
	if err := l.rewrite(ctx, found.synced); err != nil {
		return err
	}
	if mustCut {
		return l.cutAt(ctx, l.tail)
	}
	return l.tidy(ctx)
}

// scanned is what scan has learned about the last segment.
type scanned struct {
	size   int64 // the pos at which the file ends
	synced int64 // the pos up to which the log was synced for certain
}

// scan moves the tail from a place over all frames that are intact. It then looks at the remaining headers, of which one
// may prove that the bytes after the tail were synced.
func (l *log) scan(ctx context.Context, from cursor) (found scanned, _ error) {
	l.tail, l.beforeTail = from, from
	size, err := l.files.size(ctx, l.active().name)
	if unlessMissing(err) != nil {
		return found, err
	}
	found = scanned{l.active().from.pos + max(0, size-l.active().skip), l.state.synced}
	w := l.newWindow(found.size, smallSegment)
	defer w.close()
	if l.state.cut {
		w.end = min(w.end, l.state.synced)
	}
	for pos := from.pos; ; {
		f, ok, err := w.next(ctx, pos, w.end)
		if !ok {
			return found, err
		}
		pos = f.after().pos
		found.synced = max(found.synced, f.syncedBefore())
		if f.pos != l.tail.pos || pos > w.end || f.offset != l.tail.end.Offset || storage.Compare(f.end(), l.tail.end) <= 0 {
			continue
		}
		data, err := w.from(ctx, f.pos, f.size())
		if err != nil {
			return found, err
		}
		if f.isIntact(data) {
			if l.tail != l.active().from || l.tail == l.state.start { // a segment's header may have a guess
				l.noteFrame(l.tail, f.epoch)
			}
			l.beforeTail = l.tail
			l.tail = f.after()
			l.state.run = max(l.state.run, f.run)
		}
	}
}

// rewrite syncs the frames after a pos. It writes them again first: after a sync has failed, Linux may
// go on showing bytes that no later sync would store.
func (l *log) rewrite(ctx context.Context, pos int64) error {
	if l.tail.pos <= l.state.synced {
		return nil
	}
	if err := l.copyFrames(ctx, pos, l.active()); err != nil {
		return err
	}
	return l.sync(ctx)
}

// copyFrames writes the bytes from a pos up to the tail into a segment.
func (l *log) copyFrames(ctx context.Context, pos int64, to *segment) error {
	w := l.newWindow(l.tail.pos, 1<<20)
	defer w.close()
	for pos < l.tail.pos {
		l.unreadable = nil
		data, err := w.from(ctx, pos, 1)
		if err := cmp.Or(err, l.unreadable); err != nil {
			return err
		}
		if err := l.files.Write(ctx, to.name, to.offsetOf(pos), data); err != nil {
			return err
		}
		pos += int64(len(data))
	}
	return nil
}
