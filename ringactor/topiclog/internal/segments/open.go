package segments

import (
	"context"
	"math"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// smallSegment is the size up to which Open verifies all of the last segment, because that takes no further read.
const smallSegment = 64 << 10

func (l *log) open(ctx context.Context, key topic.Key, newID topic.ID, headless bool) error {
	l.lastTime = math.MinInt64
	found, err := l.load(ctx)
	if err == nil && found == headUnsettled {
		err = l.save(ctx)
	}
	if err == nil && found == headMissing {
		err = l.refuseBroker(ctx, key)
	}
	switch {
	case err != nil:
		return err
	case l.state.id != 0:
		err = l.recover(ctx, newID)
	default:
		if err := l.clear(ctx, found, headless); err != nil {
			return err
		}
		l.state, l.checkpoint = state{id: newID, salt: l.store.salt(newID)}, 0
		l.segments = []segment{l.headSegment()}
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
	return segment{l.head, cursor{l.state.base, l.state.start.end}, headSize}
}

// recover finds the end of an existing log.
func (l *log) recover(ctx context.Context, newID topic.ID) error {
	l.checkpoint = l.state.synced
	complete, err := l.loadSegments(ctx)
	if err != nil {
		return err
	}
	if len(l.segments) == 0 {
		l.state.id, l.tail = newID, cursor{l.state.synced, l.state.start.end}
		return l.reset(ctx, l.state.start.end)
	}
	whole := l.active().from
	if l.state.start.pos >= whole.pos {
		whole = l.state.start
	}
	from := whole
	if complete && l.state.check.pos > whole.pos && l.state.synced-whole.pos > smallSegment {
		from = l.state.check
	}
	found, err := l.scan(ctx, from)
	damaged := !complete || found.synced > l.tail.pos || found.size < l.tail.pos
	if err == nil && damaged && from != whole {
		found, err = l.scan(ctx, whole)
	}
	if err != nil {
		return err
	}
	l.state.run++                // the time of the last frame isn't stored
	if found.size < l.tail.pos { // the file ends before the log's start
		l.state.id = newID
		return l.reset(ctx, l.state.start.end)
	}
	if err := l.rewrite(ctx, found.synced); err != nil {
		return err
	}
	if damaged {
		l.state.id = newID
	}
	if damaged || found.size > l.tail.pos {
		return l.cutAt(ctx, l.tail)
	}
	return l.tidy(ctx)
}

// loadSegments reads the header of each segment, up to the first that is missing or damaged.
func (l *log) loadSegments(ctx context.Context) (complete bool, _ error) {
	data := make([]byte, segmentHeaderSize)
	for number := l.state.first; number <= l.state.last; number++ {
		if number == 0 {
			l.segments = append(l.segments, l.headSegment())
			continue
		}
		name := segmentName(l.prefix, number)
		n, err := l.files.readAt(ctx, name, 0, data)
		if err != nil {
			return false, unlessMissing(err)
		}
		from, ok := decodeSegmentHeader(data[:n], l.state.salt, number)
		if len(l.segments) == 0 {
			ok = ok && from.pos <= l.state.start.pos
		} else {
			ok = ok && from.pos > l.active().from.pos
		}
		if !ok || from.pos > l.state.synced {
			return false, nil
		}
		l.segments = append(l.segments, segment{name, from, segmentHeaderSize})
	}
	return true, nil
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
	if err != nil {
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
		pos, found.synced = f.after().pos, max(found.synced, f.syncedBefore())
		if f.pos != l.tail.pos || pos > w.end || f.offset != l.tail.end.Offset || storage.Compare(f.end(), l.tail.end) <= 0 {
			continue
		}
		data, err := w.from(ctx, f.pos, f.size())
		if err != nil {
			return found, err
		}
		if f.isIntact(data) {
			l.tail, l.beforeTail, l.state.run = f.after(), l.tail, max(l.state.run, f.run)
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
		data, err := w.from(ctx, pos, 1)
		if err != nil {
			return err
		}
		if err := l.files.Write(ctx, to.name, to.offsetOf(pos), data); err != nil {
			return err
		}
		pos += int64(len(data))
	}
	return nil
}
