package segments

import (
	"bytes"
	"context"
	"slices"
	"sort"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// A search first reads minProbe bytes in one place, and more at a time if it finds no header there.
const minProbe, maxProbe = 4 << 10, 64 << 10

// maxHops is the number of frames below which a search goes from header to header. To bisect, it has to read half a frame.
const maxHops = 32

// window reads a log through a pooled buffer, so that a scan of many small frames needs few reads of the files. It keeps
// one contiguous range of bytes, and replaces that when a caller asks for bytes outside it.
type window struct {
	frames *frameList
	buffer *[]byte
	at     int64 // the pos at which the buffer begins
	end    int64 // it reads nothing from here on
	ahead  int   // the least that it reads at a time
	// absentTo is the end of the segment if the buffer begins after the end of its file, and otherwise 0.
	absentTo int64
}

func (fl *frameList) newWindow(end int64, ahead int) *window {
	w := &window{frames: fl, buffer: scratch.Get().(*[]byte), end: end, ahead: ahead}
	*w.buffer = (*w.buffer)[:0]
	return w
}

func (w *window) close() { scratch.Put(w.buffer) }

// from returns at least n bytes from a pos on, which must lie before the window's end. They are valid until the next call.
func (w *window) from(ctx context.Context, pos int64, n int) ([]byte, error) {
	if pos < w.at || pos+int64(n) > w.at+int64(len(*w.buffer)) {
		n = int(min(int64(max(n, w.ahead)), w.end-pos))
		w.at, *w.buffer = pos, slices.Grow((*w.buffer)[:0], n)[:n]
		segments := w.frames.segments
		absent, err := segments.readAt(ctx, pos, *w.buffer)
		if err != nil {
			return nil, err
		}
		w.absentTo = 0
		if absent {
			w.absentTo = min(w.end, segments.endOf(segments.indexAt(pos)))
		}
	}
	return (*w.buffer)[pos-w.at:], nil
}

// next returns the first intact header that begins at or after pos, and before limit.
func (w *window) next(ctx context.Context, pos, limit int64) (_ frame, ok bool, _ error) {
	var salt [8]byte
	le.PutUint64(salt[:], w.frames.state.salt)
	defer func(ahead int) { w.ahead = ahead }(w.ahead)
	for pos < limit && pos+frameHeaderSize <= w.end {
		if after := w.frames.barren.skip(pos); after > pos {
			pos = after
			continue
		}
		data, err := w.from(ctx, pos, frameHeaderSize)
		if err != nil {
			return frame{}, false, err
		}
		if f, ok := decodeFrame(data, w.frames.state.salt, pos); ok {
			return f, true, nil
		}
		if pos < w.absentTo {
			pos = w.absentTo
		} else if i := bytes.Index(data[1:], salt[:]); i >= 0 {
			pos += int64(1 + i)
		} else {
			after := pos + int64(len(data)-len(salt)+1)
			if len(data) > minProbe {
				w.frames.noteBarren(pos, after)
			}
			pos = after
			w.ahead = max(w.ahead, min(2*w.ahead, maxProbe))
		}
	}
	return frame{}, false, nil
}

// hasBody reports whether the body of a frame is intact too.
func (w *window) hasBody(ctx context.Context, f *frame) (bool, error) {
	if f.after().pos > w.end {
		return false, nil
	}
	data, err := w.from(ctx, f.pos, f.size())
	return err == nil && f.isIntact(data), err
}

// boundary is the result of a search.
type boundary struct {
	// before is the place after the last intact header that doesn't match.
	before cursor
	// next is the first that matches. If none does, it is an empty frame at the tail.
	next frame
}

// hasGap reports whether damaged frames lie between before and next, of which some may match.
func (b *boundary) hasGap() bool { return b.before.pos != b.next.pos }

// search finds the first frame after a place that matches. All later ones must match too. It needs no index, because
// the salt shows where frames begin: it bisects the bytes up to limit, from where all frames are known to match.
//
// Say that 1 MiB of frames holds the offsets 0 to 999, and that offset 700 is wanted. The search scans for the salt from
// the middle on, and finds the header of offset 500. That doesn't match, so it goes on in the upper half. After about
// five such steps only maxHops frames are left, whose headers it checks one by one.
func (fl *frameList) search(
	ctx context.Context, from cursor, limit int64, matches func(*frame) bool,
) (boundary, error) {
	w := fl.newWindow(fl.tail.pos, minProbe)
	defer w.close()
	for lastSize := int64(0); ; {
		for limit-from.pos > max(minProbe, maxHops*lastSize) {
			middle := from.pos + (limit-from.pos)/2
			f, ok, err := w.next(ctx, middle, limit)
			switch {
			case err != nil:
				return boundary{}, err
			case !ok: // a frame is at least this long
				lastSize = limit - middle
				limit = middle
			case matches(&f):
				lastSize = int64(f.size())
				limit = middle
			default:
				lastSize = int64(f.size())
				from = fl.placeAfter(&f)
			}
		}
		f, ok, err := w.next(ctx, from.pos, w.end)
		if !ok {
			return boundary{from, frame{pos: fl.tail.pos, epoch: fl.tail.end.Epoch, offset: fl.tail.end.Offset}}, err
		}
		if matches(&f) {
			return boundary{from, f}, nil
		}
		lastSize = int64(f.size())
		from = fl.placeAfter(&f)
	}
}

// placeAfter returns the place after a frame, with a position no earlier than the log's start. Frames from before the start
// can turn up if the start was moved into a gap.
func (fl *frameList) placeAfter(f *frame) cursor {
	if start := fl.state.start.end; storage.Compare(f.end(), start) < 0 {
		return cursor{f.after().pos, start}
	}
	return f.after()
}

// searchPos finds the first frame that ends after a pos.
func (fl *frameList) searchPos(ctx context.Context, pos int64) (boundary, error) {
	return fl.searchIn(ctx, fl.segments.indexAt(pos), pos, func(f *frame) bool { return f.after().pos > pos })
}

// searchIn is search from the beginning of a segment. It goes further back until an intact header precedes the
// result, because the position in a segment's header may be a guess.
func (fl *frameList) searchIn(
	ctx context.Context, index int, limit int64, matches func(*frame) bool,
) (boundary, error) {
	for ; index > 0 && fl.segments.all[index].from.pos > fl.state.start.pos; index-- {
		from := fl.segments.all[index].from
		if b, err := fl.search(ctx, from, limit, matches); err != nil || b.before != from {
			return b, err
		}
		limit = from.pos
	}
	return fl.search(ctx, fl.state.start, limit, matches)
}

// searchSegment is search in the last segment whose starting position doesn't satisfy past.
func (fl *frameList) searchSegment(
	ctx context.Context, past func(topic.Position) bool, matches func(*frame) bool,
) (boundary, error) {
	limit, later := fl.tail.pos, fl.segments.all[1:]
	i := sort.Search(len(later), func(i int) bool { return past(later[i].from.end) })
	if i < len(later) {
		limit = later[i].from.pos
	}
	return fl.searchIn(ctx, i, limit, matches)
}

// searchOffset finds the first batch that contains the event at an offset, or that stands at or after that offset.
func (fl *frameList) searchOffset(ctx context.Context, offset uint64) (boundary, error) {
	return fl.searchSegment(ctx, func(p topic.Position) bool { return p.Offset >= offset },
		func(f *frame) bool { return f.offset >= offset || f.end().Offset > offset })
}

// searchEnd finds the first batch whose end satisfies past.
func (fl *frameList) searchEnd(ctx context.Context, past func(topic.Position) bool) (boundary, error) {
	return fl.searchSegment(ctx, past, func(f *frame) bool { return past(f.end()) })
}

func (fl *frameList) searchAfter(ctx context.Context, end topic.Position) (boundary, error) {
	return fl.searchEnd(ctx, func(p topic.Position) bool { return storage.Compare(p, end) > 0 })
}

// searchTime finds the first batch after a place that has events, and wasn't written before a time. It needs one
// search for each run that it passes. A damaged frame expires with the next intact one.
//
// Times rise only within a run. Say that the batches have the times 10, 20 and 30, and then 15, 25 and 40 after the clock
// was set back. A search for 35 bisects its way to the batch at 15, where the second run begins, and from there to 40.
func (fl *frameList) searchTime(ctx context.Context, from cursor, before time.Time) (boundary, error) {
	isOld := func(f *frame) bool { return !before.IsZero() && time.UnixMilli(f.time).Before(before) }
	b, err := fl.search(ctx, from, from.pos, func(*frame) bool { return true })
	for err == nil && b.next.pos < fl.tail.pos && (b.next.count == 0 && !b.hasGap() || isOld(&b.next)) {
		passed, limit := b.next, fl.tail.pos
		if !isOld(&passed) {
			limit = passed.pos
		}
		b, err = fl.search(ctx, passed.after(), limit, func(f *frame) bool { return f.run != passed.run || !isOld(f) })
	}
	return b, err
}
