package segments

import (
	"bytes"
	"context"
	"slices"
	"sort"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// A search first reads minProbe bytes in one place, and more at a time if it finds no header there.
const minProbe, maxProbe = 4 << 10, 64 << 10

// segmentAt returns the index of the segment that contains a pos.
func (l *log) segmentAt(pos int64) int {
	return max(0, sort.Search(len(l.segments), func(i int) bool { return l.segments[i].from.pos > pos })-1)
}

// readAt fills a buffer with the bytes from a pos on. Bytes that the files have lost read as zeros, and so as damage.
func (l *log) readAt(ctx context.Context, pos int64, buffer []byte) error {
	for i := l.segmentAt(pos); len(buffer) > 0; i++ {
		s, part := &l.segments[i], buffer
		if i+1 < len(l.segments) {
			part = part[:min(int64(len(part)), l.segments[i+1].from.pos-pos)]
		}
		n, err := l.files.readAt(ctx, s.name, s.offsetOf(pos), part)
		if unlessMissing(err) != nil {
			return err
		}
		clear(part[n:])
		pos, buffer = pos+int64(len(part)), buffer[len(part):]
	}
	return nil
}

// window reads a log through a pooled buffer.
type window struct {
	log    *log
	buffer *[]byte
	at     int64 // the pos at which the buffer begins
	end    int64 // it reads nothing from here on
	ahead  int   // the least that it reads at a time
}

func (l *log) newWindow(end int64, ahead int) *window {
	w := &window{log: l, buffer: buffers.Get().(*[]byte), end: end, ahead: ahead}
	*w.buffer = (*w.buffer)[:0]
	return w
}

func (w *window) close() { buffers.Put(w.buffer) }

// from returns at least n bytes from a pos on, which must lie before the window's end. They are valid until the next call.
func (w *window) from(ctx context.Context, pos int64, n int) ([]byte, error) {
	if pos < w.at || pos+int64(n) > w.at+int64(len(*w.buffer)) {
		n = int(min(int64(max(n, w.ahead)), w.end-pos))
		w.at, *w.buffer = pos, slices.Grow((*w.buffer)[:0], n)[:n]
		if err := w.log.readAt(ctx, pos, *w.buffer); err != nil {
			return nil, err
		}
	}
	return (*w.buffer)[pos-w.at:], nil
}

// next returns the first intact header that begins at or after pos, and before limit.
func (w *window) next(ctx context.Context, pos, limit int64) (_ frame, ok bool, _ error) {
	var salt [8]byte
	le.PutUint64(salt[:], w.log.state.salt)
	defer func(ahead int) { w.ahead = ahead }(w.ahead)
	for pos < limit && pos+frameHeaderSize <= w.end {
		data, err := w.from(ctx, pos, frameHeaderSize)
		if err != nil {
			return frame{}, false, err
		}
		if f, ok := decodeFrame(data, w.log.state.salt, pos); ok {
			return f, true, nil
		}
		if i := bytes.Index(data[1:], salt[:]); i >= 0 {
			pos += int64(1 + i)
		} else {
			pos += int64(len(data) - len(salt) + 1)
			w.ahead = max(w.ahead, min(2*w.ahead, maxProbe))
		}
	}
	return frame{}, false, nil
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
func (l *log) search(ctx context.Context, from cursor, limit int64, matches func(*frame) bool) (boundary, error) {
	w := l.newWindow(l.tail.pos, minProbe)
	defer w.close()
	for limit-from.pos > minProbe {
		middle := from.pos + (limit-from.pos)/2
		f, ok, err := w.next(ctx, middle, limit)
		switch {
		case err != nil:
			return boundary{}, err
		case ok && !matches(&f):
			from = f.after()
		default:
			limit = middle
		}
	}
	for {
		f, ok, err := w.next(ctx, from.pos, w.end)
		if !ok {
			return boundary{from, frame{pos: l.tail.pos, epoch: l.tail.end.Epoch, offset: l.tail.end.Offset}}, err
		}
		if matches(&f) {
			return boundary{from, f}, nil
		}
		from = f.after()
	}
}

// searchSegment is search in the last segment that doesn't begin after a position that is past.
func (l *log) searchSegment(ctx context.Context, past func(topic.Position) bool, matches func(*frame) bool) (boundary, error) {
	from, limit := l.state.start, l.tail.pos
	later := l.segments[1:]
	i := sort.Search(len(later), func(i int) bool { return past(later[i].from.end) })
	if i < len(later) {
		limit = later[i].from.pos
	}
	if i > 0 && later[i-1].from.pos > from.pos {
		from = later[i-1].from
	}
	return l.search(ctx, from, limit, matches)
}

// searchEnd finds the first batch whose end is past.
func (l *log) searchEnd(ctx context.Context, past func(topic.Position) bool) (boundary, error) {
	return l.searchSegment(ctx, past, func(f *frame) bool { return past(f.end()) })
}
