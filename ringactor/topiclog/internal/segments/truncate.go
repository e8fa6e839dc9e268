package segments

import (
	"context"
	"fmt"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/disk/filesystem"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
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
			return l.damaged(b.before.pos, end.Offset)
		}
		l.beforeTail = b.before
		return l.cutAt(ctx, b.before)
	})
}

// cutAt makes the log end at a synced place.
func (l *log) cutAt(ctx context.Context, end cursor) error {
	s, i := &l.state, l.segmentAt(end.pos)
	if last := s.first + uint64(i); last < s.last {
		s.last, s.high = last, max(s.high, s.last+1)
	}
	l.segments, l.tail, l.token = l.segments[:i+1], end, l.store.cache.newToken()
	s.synced, s.check, s.cut = end.pos, l.beforeTail, true
	return l.commit(ctx)
}

// Reset implements [storage.Log].
func (l *log) Reset(ctx context.Context, start topic.Position) error {
	return l.change(ctx, func() error { return l.reset(ctx, start) })
}

// reset leaves only the head file.
func (l *log) reset(ctx context.Context, start topic.Position) error {
	s, at := &l.state, cursor{l.tail.pos, start}
	s.first, s.last, s.high = 0, 0, max(s.high, s.last+1)
	s.base, s.start, s.check, s.synced, s.cut = at.pos, at, at, at.pos, true
	l.segments, l.tail, l.beforeTail, l.token = []segment{l.headSegment()}, at, at, l.store.cache.newToken()
	return l.commit(ctx)
}

// TruncateStart implements [storage.Log].
func (l *log) TruncateStart(ctx context.Context, start topic.Position) error {
	return l.change(ctx, func() error {
		if storage.Compare(start, l.state.start.end) <= 0 {
			return nil
		}
		if start == l.tail.end {
			return l.reset(ctx, start)
		}
		b, err := l.searchAfter(ctx, start)
		at := cursor{b.before.pos, start}
		switch {
		case err != nil:
			return err
		case b.before.end == start:
		case !b.hasGap() || start.Offset > b.next.offset:
			return fmt.Errorf("no batch ends at %+v", start)
		case b.next.offset == start.Offset: // otherwise the new start lies amid the damage
			at.pos = b.next.pos
		}
		if err := l.sync(ctx); err != nil {
			return err
		}
		i := l.segmentAt(at.pos)
		l.segments = slices.Delete(l.segments, 0, i)
		l.state.start = at
		l.state.first += uint64(i)
		if err := l.commit(ctx); err != nil || at.pos-l.segments[0].from.pos <= l.liveBytes()+l.store.slackBytes {
			return err
		}
		return l.compact(ctx)
	})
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
	if filesystem.IsNoSpace(err) { // the log works as it is, and the next TruncateStart tries again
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
