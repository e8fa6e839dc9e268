package segments

import (
	"context"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// This file answers questions about positions, with the searches of search.go.

// placeOfStart finds where a batch ends. The place isn't exact if it lies in a gap.
func (fl *frameList) placeOfStart(ctx context.Context, start topic.Position) (at cursor, isExact bool, _ error) {
	b, err := fl.searchAfter(ctx, start)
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

// startFor returns the last position up to an offset at which a log can start, which is between two batches. With
// batches at 10 to 14 and 15 to 19, the start for the offset 17 is 15.
func (fl *frameList) startFor(ctx context.Context, offset uint64) (start topic.Position, _ error) {
	for start = fl.state.readableStart().end; offset > start.Offset; {
		b, err := fl.searchOffset(ctx, offset)
		switch {
		case err != nil:
			return start, err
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
	return start, nil
}

// contains reports whether a position certainly belongs to the log's history. before is the last known place up to it.
func (fl *frameList) contains(ctx context.Context, p topic.Position) (before cursor, ok bool, _ error) {
	if storage.Compare(p, fl.tail.end) >= 0 {
		return fl.tail, p == fl.tail.end, nil
	}
	if storage.Compare(p, fl.state.start.end) <= 0 {
		return fl.state.start, p == fl.state.start.end, nil
	}
	b, err := fl.searchAfter(ctx, p)
	return b.before, b.before.end == p || b.next.epoch == p.Epoch, err
}

// reachOf returns the end of the last intact batch up to an epoch, or zero if that can't be found.
func (fl *frameList) reachOf(ctx context.Context, epoch uint64) topic.Position {
	if epoch >= fl.tail.end.Epoch {
		return fl.tail.end
	}
	b, _ := fl.searchEnd(ctx, func(p topic.Position) bool { return p.Epoch > epoch })
	return b.before.end
}

// expired returns the offset up to which a retention removes the batches, and the time of the next one.
func (fl *frameList) expired(
	ctx context.Context, before time.Time, keepBytes int64,
) (offset uint64, next time.Time, _ error) {
	from := fl.state.readableStart()
	if keepBytes > 0 && fl.tail.pos-from.pos > keepBytes {
		b, err := fl.searchPos(ctx, fl.tail.pos-keepBytes)
		if err != nil {
			return 0, next, err
		}
		from = b.before
	}
	b, err := fl.searchTime(ctx, from, before)
	if b.next.pos < fl.tail.pos {
		next = time.UnixMilli(b.next.time)
	}
	return b.before.end.Offset, next, err
}
