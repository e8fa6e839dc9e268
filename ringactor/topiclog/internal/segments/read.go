package segments

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// maxRead limits what one Read returns, whatever its caller allows.
const maxRead = 16 << 20

// Read implements [storage.Log].
func (l *log) Read(ctx context.Context, offset uint64, maxBytes int) (batches []storage.Batch, _ error) {
	err := l.use(func() error {
		pos, err := l.locate(ctx, offset)
		if err == nil {
			batches, err = l.read(ctx, pos, offset, min(max(maxBytes, 0), maxRead))
		}
		return err
	})
	return batches, err
}

// locate returns the pos of the first frame that a Read returns.
func (l *log) locate(ctx context.Context, offset uint64) (int64, error) {
	start := l.state.start
	if offset < start.end.Offset || offset > l.tail.end.Offset {
		return 0, fmt.Errorf("offset %d isn't in the log, which has %d to %d", offset, start.end.Offset, l.tail.end.Offset)
	}
	if offset == start.end.Offset {
		return start.pos, nil
	}
	if pos, ok := l.store.cache.get(l.token, offset); ok {
		return pos, nil
	}
	b, err := l.searchSegment(ctx, func(p topic.Position) bool { return p.Offset >= offset },
		func(f *frame) bool { return f.offset >= offset || f.end().Offset > offset })
	if err != nil {
		return 0, err
	}
	if b.hasGap() && (b.next.offset > offset || b.before.end.Offset == offset) {
		return 0, l.damaged(b.before.pos, offset)
	}
	l.store.cache.put(l.token, offset, b.next.pos)
	return b.next.pos, nil
}

// read returns the batches from a pos on, with all their events in one buffer.
func (l *log) read(ctx context.Context, pos int64, offset uint64, maxBytes int) (batches []storage.Batch, _ error) {
	var data []byte // from pos on
	var last cursor // after the last batch that has events
	for size := 0; pos < l.tail.pos; {
		f, ok := decodeFrame(data, l.state.salt, pos)
		if last.pos > 0 && (!ok || f.size() > len(data) || size+f.eventBytes() > maxBytes) {
			break // the next Read reports any damage
		}
		if len(data) < frameHeaderSize || ok && len(data) < f.size() {
			want, err := l.readSize(ctx, pos, maxBytes)
			if err != nil {
				return nil, err
			}
			more := make([]byte, min(max(want, int64(f.size())), l.tail.pos-pos))
			if len(more) < f.size() {
				return nil, l.damaged(pos, offset)
			}
			n := copy(more, data)
			if err := l.readAt(ctx, pos+int64(n), more[n:]); err != nil {
				return nil, err
			}
			data = more
			continue
		}
		var b storage.Batch
		if ok {
			b, ok = f.batch(data)
		}
		if !ok && last.pos == 0 { // batches without events wouldn't get the reader any further
			return nil, l.damaged(pos, offset)
		} else if !ok {
			break
		}
		batches, data, pos, size = append(batches, b), data[f.size():], f.after().pos, size+f.eventBytes()
		if f.count > 0 {
			if last = f.after(); f.size() >= largeFrame {
				l.store.cache.put(l.token, last.end.Offset, last.pos)
			}
		}
	}
	if last.pos > 0 {
		l.store.cache.put(l.token, last.end.Offset, last.pos)
	}
	return batches, nil
}

// readSize returns how much to read from a pos. While frames are large it asks their headers, because
// the part of a frame that doesn't fit would be read for nothing.
func (l *log) readSize(ctx context.Context, pos int64, maxBytes int) (int64, error) {
	guess := int64(maxBytes + maxBytes/64 + 4*frameHeaderSize)
	if l.tail.pos-pos <= guess {
		return guess, nil
	}
	header, size := make([]byte, frameHeaderSize), 0
	for end := pos; ; {
		if err := l.readAt(ctx, end, header); err != nil {
			return 0, err
		}
		f, ok := decodeFrame(header, l.state.salt, end)
		if !ok || f.size() < maxBytes/8 || end-pos > guess {
			return max(guess, end-pos), nil
		}
		if size += f.eventBytes(); size > maxBytes {
			return cmp.Or(end-pos, int64(f.size())), nil
		}
		end = f.after().pos
	}
}

// EpochEnd implements [storage.Log].
func (l *log) EpochEnd(ctx context.Context, epoch uint64) (end topic.Position, _ error) {
	err := l.use(func() error {
		if end = l.tail.end; epoch >= end.Epoch {
			return nil
		}
		if end = l.state.start.end; epoch < end.Epoch {
			return nil
		}
		b, err := l.searchEnd(ctx, func(p topic.Position) bool { return p.Epoch > epoch })
		if end = b.before.end; err == nil && b.hasGap() {
			return l.damaged(b.before.pos, end.Offset)
		}
		return err
	})
	return end, err
}

// Expired implements [storage.Expirer]. It is exact to the batch, and counts the bytes of whole frames.
func (l *log) Expired(ctx context.Context, before time.Time, keepBytes int64) (offset uint64, next time.Time, _ error) {
	err := l.use(func() error {
		from := l.state.start
		if keepBytes > 0 && l.liveBytes() > keepBytes {
			keep := l.tail.pos - keepBytes
			if s := l.segments[l.segmentAt(keep)].from; s.pos > from.pos {
				from = s
			}
			b, err := l.search(ctx, from, keep, func(f *frame) bool { return f.after().pos > keep })
			if err != nil {
				return err
			}
			from = b.before
		}
		b, err := l.searchTime(ctx, from, before)
		if offset = b.before.end.Offset; b.next.count > 0 {
			next = time.UnixMilli(b.next.time)
		}
		return err
	})
	return offset, next, err
}

// searchTime finds the first batch after a place that has events, and wasn't written before a time. It needs one
// search for each run that it passes. A damaged frame expires with the next intact one.
func (l *log) searchTime(ctx context.Context, from cursor, before time.Time) (boundary, error) {
	isOld := func(f *frame) bool { return !before.IsZero() && time.UnixMilli(f.time).Before(before) }
	b, err := l.search(ctx, from, from.pos, func(*frame) bool { return true })
	for err == nil && b.next.pos < l.tail.pos && (b.next.count == 0 || isOld(&b.next)) {
		passed, limit := b.next, l.tail.pos
		if !isOld(&passed) {
			limit = passed.pos
		}
		b, err = l.search(ctx, passed.after(), limit, func(f *frame) bool { return f.run != passed.run || !isOld(f) })
	}
	return b, err
}
