package segments

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

func (l *log) searchAfter(ctx context.Context, end topic.Position) (boundary, error) {
	return l.searchEnd(ctx, func(p topic.Position) bool { return storage.Compare(p, end) > 0 })
}

// TruncateEnd implements [storage.Log].
func (l *log) TruncateEnd(ctx context.Context, end topic.Position) error {
	return l.change(ctx, func() error {
		if err := l.sync(ctx); err != nil || storage.Compare(end, l.tail.end) >= 0 {
			return err
		}
		b, err := l.searchAfter(ctx, end)
		if err != nil {
			return err
		}
		if b.hasGap() && storage.Compare(b.before.end, end) < 0 {
			return l.damaged(ctx, b.before.pos)
		}
		l.beforeTail = b.before
		return l.cutAt(ctx, b.before)
	})
}

// cutAt makes the log end at a synced place.
func (l *log) cutAt(ctx context.Context, end cursor) error {
	s, i := &l.state, l.segmentAt(end.pos)
	if last := l.segments[i].number; last < s.last {
		s.last, s.high = last, max(s.high, s.last+1)
	}
	l.segments, l.tail, l.token = l.segments[:i+1], end, l.store.cache.newToken()
	s.synced, s.check, s.cut = end.pos, l.beforeTail, true
	s.safe = min(s.safe, end.end.Offset)
	l.rewindWriters()
	l.onNewBounds()
	if err := l.restoreSegment(ctx, l.active()); err != nil {
		return err
	}
	return l.commit(ctx)
}

// Reset implements [storage.Log].
func (l *log) Reset(ctx context.Context, start topic.Position) error {
	return l.ResetWith(ctx, start, nil)
}

// ResetWith implements [Log].
func (l *log) ResetWith(ctx context.Context, start topic.Position, stamps *logpb.Stamps) error {
	return l.change(ctx, func() error {
		if err := l.removeSnapshots(ctx, anySnapshot); err != nil { // they may belong to another history
			return err
		}
		l.writers = writers{limit: l.writers.limit}
		memo := &logpb.Memo{}
		if stamps != nil {
			memo.Stamps = &logpb.Stamps{Batches: stamps.Batches, Since: stamps.Since}
		}
		if err := l.writeMemo(ctx, memo); err != nil {
			return err
		}
		if err := l.reset(ctx, start); err != nil {
			return err
		}
		_, err := l.importWriters(ctx, stamps.GetWriters())
		return err
	})
}

// GiveUpEnd implements [Log].
func (l *log) GiveUpEnd(ctx context.Context, gap *logpb.Gap, newID topic.ID) error {
	return l.change(ctx, func() error {
		l.state.id, l.beforeTail = newID, cursorOf(gap.From)
		return l.cutAt(ctx, l.beforeTail)
	})
}

// StartFor implements [Log]. A log can only start between two batches, so with batches at 10 to 14 and 15 to 19, the
// start for the offset 17 is 15.
func (l *log) StartFor(ctx context.Context, offset uint64) (start topic.Position, _ error) {
	err := l.use(func() error {
		for start = l.start().end; offset > start.Offset; {
			b, err := l.searchOffset(ctx, offset)
			switch {
			case err != nil:
				return err
			case b.before.end.Offset == offset:
				start = b.before.end
			case b.next.offset == offset: // a gap ends here
				start = topic.Position{Epoch: b.next.epoch, Offset: offset}
			case b.next.offset < offset:
				offset = b.next.offset
			default:
				offset = b.before.end.Offset
			}
		}
		return nil
	})
	return start, err
}

// reset leaves only the head file.
func (l *log) reset(ctx context.Context, start topic.Position) error {
	s, at := &l.state, cursor{l.tail.pos, start}
	s.first, s.last, s.high = 0, 0, max(s.high, s.last+1)
	s.base, s.start, s.check, s.synced, s.cut = at.pos, at, at, at.pos, true
	l.segments, l.tail, l.beforeTail, l.token = []segment{l.headSegment()}, at, at, l.store.cache.newToken()
	s.safe = start.Offset
	s.landmarks = landmarks{}
	s.trimmed = cursor{}
	l.standIn = standIn{}
	l.onNewBounds()
	return l.commit(ctx)
}

// TruncateStart implements [storage.Log].
func (l *log) TruncateStart(ctx context.Context, start topic.Position) error {
	return l.change(ctx, func() error {
		if storage.Compare(start, l.start().end) <= 0 {
			return nil
		}
		at, isExact, err := l.placeOfStart(ctx, start)
		if err != nil {
			return err
		}
		if isExact && l.mayLinger(at) {
			return l.noteTrim(ctx, at)
		}
		return l.trim(ctx, at, isExact)
	})
}

// placeOfStart finds where a batch ends. The place isn't exact if it lies in a gap.
func (l *log) placeOfStart(ctx context.Context, start topic.Position) (at cursor, isExact bool, _ error) {
	b, err := l.searchAfter(ctx, start)
	at = cursor{b.before.pos, start}
	switch {
	case err != nil:
		return at, false, err
	case b.before.end == start:
	case !b.hasGap() || start.Offset > b.next.offset:
		return at, false, fmt.Errorf("no batch ends at %+v", start)
	case b.next.offset == start.Offset: // otherwise the new start lies amid the damage
		at.pos = b.next.pos
	}
	return at, b.before.end == start, nil
}

// trim removes the frames before a place from the files, once the table of writers can do without them.
func (l *log) trim(ctx context.Context, at cursor, isExact bool) error {
	if err := l.sync(ctx); err != nil {
		return err
	}
	if err := l.loadWriters(ctx); err != nil {
		return err
	}
	if err := l.saveWriters(ctx, at.end); err != nil {
		return err
	}
	if err := l.removeBefore(ctx, at, isExact); err != nil || l.writers.table == nil {
		return err
	}
	return l.replayRemoved(ctx, l.writers.table)
}

// removeBefore removes the frames before a synced place, and keeps their last stamps in the memo.
func (l *log) removeBefore(ctx context.Context, at cursor, isExact bool) error {
	if err := l.keepStamps(ctx, at); err != nil {
		return err
	}
	if at.end == l.tail.end {
		return l.reset(ctx, at.end)
	}
	if err := l.moveStart(ctx, at, isExact); err != nil {
		return err
	}
	return l.freeFirstSegment(ctx)
}

// moveStart makes the log begin at a synced place, and deletes the segments before it.
func (l *log) moveStart(ctx context.Context, at cursor, isExact bool) error {
	l.state.isStartExact = isExact
	l.segments = slices.Delete(l.segments, 0, l.segmentAt(at.pos))
	l.state.start, l.state.first = at, l.segments[0].number
	l.onNewBounds()
	return l.commit(ctx)
}

// freeFirstSegment gives back the disk space of the frames before the start. It punches a hole, which works even on a full
// disk. But not every file system has holes, so it also copies a log that has become small. If 60 MiB of the first segment
// are removed and 2 MiB are left, it copies those to a new segment, and deletes the old one. With 20 MiB removed and 40
// left, it only punches the hole.
func (l *log) freeFirstSegment(ctx context.Context) error {
	first, live := &l.segments[0], l.liveBytes()
	removed := l.state.start.pos - first.from.pos
	l.files.punch(ctx, first.name, first.skip, removed)
	if removed <= live+l.store.slackBytes || live > l.store.segmentBytes || len(l.gaps) > 0 || !l.room.Spare(int(live)) {
		return nil
	}
	defer l.room.Done(int(live))
	return l.compact(ctx)
}

// compact copies the whole log into one new segment. It is for a log that is smaller than what its first segment has
// before the start, so it frees more than it writes, and never copies more than a segment.
func (l *log) compact(ctx context.Context) error {
	s := &l.state
	s.high = s.last + 1 // so that the next Open removes half a copy
	if err := l.save(ctx); err != nil {
		return err
	}
	next, err := l.createSegment(ctx, s.start)
	if err == nil {
		err = l.copyFrames(ctx, s.start.pos, &next)
	}
	if filesystem.IsNoSpace(err) || errors.Is(err, syscall.EIO) { // the log works as it is, and the next TruncateStart tries again
		return l.tidy(ctx)
	} else if err != nil {
		return err
	}
	if err := l.files.Sync(ctx, next.name); err != nil {
		return err
	}
	l.segments, s.first, s.last = []segment{next}, s.high, s.high
	return l.commit(ctx)
}
