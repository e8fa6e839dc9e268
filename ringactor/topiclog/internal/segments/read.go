package segments

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// maxRead limits what one Read returns, whatever its caller allows.
const maxRead = 16 << 20

// Read implements [storage.Log].
func (l *log) Read(ctx context.Context, offset uint64, maxBytes int) ([]storage.Batch, error) {
	_ = l.use(func() error { // the read reports it
		l.forgetDamage() // a storage that wraps these files has no other way to try again
		return nil
	})
	packed, err := l.readEvents(ctx, offset, maxBytes, func(from, to uint64) bool { return to > offset || from == offset })
	batches := make([]storage.Batch, len(packed))
	for i := 0; i < len(packed) && err == nil; i++ {
		batches[i], err = packed[i].Unpack()
	}
	return batches, err
}

// ReadPacked implements [Log].
func (l *log) ReadPacked(ctx context.Context, offset uint64, maxBytes int) ([]*logpb.Batch, error) {
	return l.readEvents(ctx, offset, maxBytes, func(_, to uint64) bool { return to > offset })
}

// readEvents reads until it has a batch with events, or has come to a gap that matters.
func (l *log) readEvents(ctx context.Context, offset uint64, maxBytes int, matters func(from, to uint64) bool) ([]*logpb.Batch, error) {
	return l.readUntil(ctx, offset, maxBytes, func(b *logpb.Batch) bool { return b.Count > 0 }, func(g *logpb.Gap) bool { return matters(g.Offsets()) })
}

// ReadAfter implements [Log].
func (l *log) ReadAfter(ctx context.Context, from topic.Position, maxBytes int) ([]*logpb.Batch, error) {
	isWanted := func(b *logpb.Batch) bool { return storage.Compare(b.End(), from) > 0 }
	batches, err := l.readUntil(ctx, from.Offset, maxBytes, isWanted, func(g *logpb.Gap) bool { return storage.Compare(g.To.Position(), from) > 0 })
	return slices.DeleteFunc(batches, func(b *logpb.Batch) bool { return !isWanted(b) }), err
}

// readUntil returns consecutive batches, of which one is wanted unless they reach the end of the log.
func (l *log) readUntil(ctx context.Context, offset uint64, maxBytes int, isWanted func(*logpb.Batch) bool, matters func(*logpb.Gap) bool) (batches []*logpb.Batch, _ error) {
	err := l.use(func() error {
		pos, err := l.locate(ctx, offset)
		for err == nil {
			batches, pos, err = l.read(ctx, pos, min(max(maxBytes, 0), maxRead))
			if err != nil || pos >= l.tail.pos || slices.ContainsFunc(batches, isWanted) {
				return err
			}
			batches, err = nil, l.damaged(ctx, pos)
			if gap := GapOf(err); gap != nil && !matters(gap) {
				pos, err = gap.To.Pos, nil
			}
		}
		return err
	})
	return batches, err
}

// locate returns the pos of the first frame that a Read returns, or of a gap that may contain that frame.
func (l *log) locate(ctx context.Context, offset uint64) (int64, error) {
	start := l.start()
	if offset < start.end.Offset || offset > l.tail.end.Offset {
		return 0, fmt.Errorf("offset %d isn't in the log, which has %d to %d", offset, start.end.Offset, l.tail.end.Offset)
	}
	if offset == start.end.Offset {
		return start.pos, nil
	}
	if pos, ok := l.store.cache.get(l.token, offset); ok {
		return pos, nil
	}
	b, err := l.searchOffset(ctx, offset)
	if err == nil && !b.hasGap() {
		l.store.cache.put(l.token, offset, b.next.pos)
	}
	return b.before.pos, err
}

// read returns the intact batches from a pos on, with all their events in one buffer, and the pos after them. If
// none has events, it has stopped at damage or at the end of the log.
func (l *log) read(ctx context.Context, pos int64, maxBytes int) (batches []*logpb.Batch, next int64, _ error) {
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
				return nil, 0, err
			}
			more := make([]byte, min(max(want, int64(f.size())), l.tail.pos-pos))
			if len(more) < f.size() {
				break
			}
			n := copy(more, data)
			if _, err := l.readAt(ctx, pos+int64(n), more[n:]); err != nil {
				return nil, 0, err
			}
			data = more
			continue
		}
		var b *logpb.Batch
		if ok {
			b, ok = f.batch(data)
		}
		if !ok {
			break
		}
		data, pos = data[f.size():], f.after().pos
		if storage.Compare(f.end(), l.start().end) <= 0 {
			continue // see placeAfter
		}
		batches = append(batches, b)
		size += f.eventBytes()
		if f.count > 0 {
			last = f.after()
			if f.size() >= largeFrame {
				l.store.cache.put(l.token, last.end.Offset, last.pos)
			}
		}
	}
	if last.pos > 0 {
		l.store.cache.put(l.token, last.end.Offset, last.pos)
	}
	return batches, pos, nil
}

// readSize returns how much to read from a pos. While frames are large it asks their headers, because
// the part of a frame that doesn't fit would be read for nothing.
func (l *log) readSize(ctx context.Context, pos int64, maxBytes int) (int64, error) {
	guess := int64(maxBytes + maxBytes/64 + 4*frameHeaderSize)
	if l.tail.pos-pos <= guess {
		return guess, nil
	}
	header, size := make([]byte, frameHeaderSize+binary.MaxVarintLen32), 0
	for end := pos; ; {
		if _, err := l.readAt(ctx, end, header); err != nil {
			return 0, err
		}
		f, ok := decodeFrame(header, l.state.salt, end)
		if !ok || end-pos > guess {
			return max(guess, end-pos), nil
		}
		if plain := frameHeaderSize + int64(f.weight); plain < int64(maxBytes/8) { // the next frames probably shrink as much
			return max(guess*int64(f.size())/plain, end-pos), nil
		}
		size += f.eventBytes()
		if size > maxBytes {
			return cmp.Or(end-pos, int64(f.size())), nil
		}
		end = f.after().pos
	}
}

// EpochEnd implements [storage.Log].
func (l *log) EpochEnd(ctx context.Context, epoch uint64) (end topic.Position, _ error) {
	err := l.use(func() error {
		end = l.tail.end
		if epoch >= end.Epoch {
			return nil
		}
		end = l.start().end
		if epoch < end.Epoch {
			return nil
		}
		b, err := l.searchEnd(ctx, func(p topic.Position) bool { return p.Epoch > epoch })
		end = b.before.end
		isKnown := end.Epoch == epoch && slices.Contains(l.state.epochEnds, b.before)
		if err == nil && b.hasGap() && !isKnown {
			return l.damaged(ctx, b.before.pos)
		}
		return err
	})
	return end, err
}

// Expired implements [storage.Expirer]. It is exact to the batch, and counts the bytes of whole frames.
func (l *log) Expired(ctx context.Context, before time.Time, keepBytes int64) (offset uint64, next time.Time, _ error) {
	err := l.use(func() error {
		from := l.start()
		if keepBytes > 0 && l.tail.pos-from.pos > keepBytes {
			b, err := l.searchPos(ctx, l.tail.pos-keepBytes)
			if err != nil {
				return err
			}
			from = b.before
		}
		b, err := l.searchTime(ctx, from, before)
		offset = b.before.end.Offset
		if b.next.pos < l.tail.pos {
			next = time.UnixMilli(b.next.time)
		}
		return err
	})
	return offset, next, err
}

// FindTime implements [Log].
func (l *log) FindTime(ctx context.Context, t time.Time) (at topic.Position, _ error) {
	err := l.use(func() error {
		b, err := l.searchTime(ctx, l.start(), t)
		at = b.before.end
		return err
	})
	return at, err
}

// searchTime finds the first batch after a place that has events, and wasn't written before a time. It needs one
// search for each run that it passes. A damaged frame expires with the next intact one.
//
// Times rise only within a run. Say that the batches have the times 10, 20 and 30, and then 15, 25 and 40 after the clock
// was set back. A search for 35 bisects its way to the batch at 15, where the second run begins, and from there to 40.
func (l *log) searchTime(ctx context.Context, from cursor, before time.Time) (boundary, error) {
	isOld := func(f *frame) bool { return !before.IsZero() && time.UnixMilli(f.time).Before(before) }
	b, err := l.search(ctx, from, from.pos, func(*frame) bool { return true })
	for err == nil && b.next.pos < l.tail.pos && (b.next.count == 0 && !b.hasGap() || isOld(&b.next)) {
		passed, limit := b.next, l.tail.pos
		if !isOld(&passed) {
			limit = passed.pos
		}
		b, err = l.search(ctx, passed.after(), limit, func(f *frame) bool { return f.run != passed.run || !isOld(f) })
	}
	return b, err
}
