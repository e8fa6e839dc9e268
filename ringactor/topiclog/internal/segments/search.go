package segments

import (
	"bytes"
	"context"
	"io/fs"
	"math"
	"slices"
	"sort"
	"syscall"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// A search first reads minProbe bytes in one place, and more at a time if it finds no header there.
const minProbe, maxProbe = 4 << 10, 64 << 10

// segmentAt returns the index of the segment that contains a pos.
func (l *log) segmentAt(pos int64) int {
	return max(0, sort.Search(len(l.segments), func(i int) bool { return l.segments[i].from.pos > pos })-1)
}

// readFile fills a buffer, with zeros for blocks that can't be read and after the end of the file. It returns the
// number of bytes before that end.
func (l *log) readFile(ctx context.Context, name string, offset int64, buffer []byte) (int, error) {
	n, unread, err := l.files.read(ctx, name, offset, buffer)
	if unread {
		l.unreadable = &fs.PathError{Op: "read", Path: l.volume.describe(name), Err: syscall.EIO}
	}
	return n, err
}

// forgetDamage makes the next reads try again where earlier ones have found nothing.
func (l *log) forgetDamage() {
	l.barren = nil
	l.files.bad = nil
}

// readAt fills a buffer with the bytes from a pos on. Bytes that the files have lost read as zeros, and so as damage.
// absent means that the segment's file ends before the pos.
func (l *log) readAt(ctx context.Context, pos int64, buffer []byte) (absent bool, _ error) {
	first := l.segmentAt(pos)
	for i := first; len(buffer) > 0; i++ {
		s, part := &l.segments[i], buffer[:min(int64(len(buffer)), l.endOf(i)-pos)]
		n, err := l.readFile(ctx, s.name, s.offsetOf(pos), part)
		if unlessMissing(err) != nil {
			return false, err
		}
		absent = absent || i == first && n == 0
		pos += int64(len(part))
		buffer = buffer[len(part):]
	}
	return absent, nil
}

// endOf returns the pos up to which a segment may reach.
func (l *log) endOf(index int) int64 {
	if index+1 < len(l.segments) {
		return l.segments[index+1].from.pos
	}
	return math.MaxInt64
}

// window reads a log through a pooled buffer, so that a scan of many small frames needs few reads of the files. It keeps
// one contiguous range of bytes, and replaces that when a caller asks for bytes outside it.
type window struct {
	log    *log
	buffer *[]byte
	at     int64 // the pos at which the buffer begins
	end    int64 // it reads nothing from here on
	ahead  int   // the least that it reads at a time
	// absentTo is the end of the segment if the buffer begins after the end of its file, and otherwise 0.
	absentTo int64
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
		absent, err := w.log.readAt(ctx, pos, *w.buffer)
		if err != nil {
			return nil, err
		}
		w.absentTo = 0
		if absent {
			w.absentTo = min(w.end, w.log.endOf(w.log.segmentAt(pos)))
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
		if after := w.log.barren.skip(pos); after > pos {
			pos = after
			continue
		}
		data, err := w.from(ctx, pos, frameHeaderSize)
		if err != nil {
			return frame{}, false, err
		}
		if f, ok := decodeFrame(data, w.log.state.salt, pos); ok {
			return f, true, nil
		}
		if pos < w.absentTo {
			pos = w.absentTo
		} else if i := bytes.Index(data[1:], salt[:]); i >= 0 {
			pos += int64(1 + i)
		} else {
			after := pos + int64(len(data)-len(salt)+1)
			if len(data) > minProbe {
				w.log.barren = w.log.barren.with(pos, after)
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
// eight such steps no more than minProbe bytes are left, whose frames it checks one by one.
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
			from = l.placeAfter(&f)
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
		from = l.placeAfter(&f)
	}
}

// placeAfter returns the place after a frame, with a position no earlier than the log's start. Frames from before the start
// can turn up if the start was moved into a gap.
func (l *log) placeAfter(f *frame) cursor {
	if start := l.state.start.end; storage.Compare(f.end(), start) < 0 {
		return cursor{f.after().pos, start}
	}
	return f.after()
}

// searchPos finds the first frame that ends after a pos.
func (l *log) searchPos(ctx context.Context, pos int64) (boundary, error) {
	return l.searchIn(ctx, l.segmentAt(pos), pos, func(f *frame) bool { return f.after().pos > pos })
}

// searchIn is search from the beginning of a segment. It goes further back until an intact header precedes the
// result, because the position in a segment's header may be a guess.
func (l *log) searchIn(ctx context.Context, index int, limit int64, matches func(*frame) bool) (boundary, error) {
	for ; index > 0 && l.segments[index].from.pos > l.state.start.pos; index-- {
		from := l.segments[index].from
		if b, err := l.search(ctx, from, limit, matches); err != nil || b.before != from {
			return b, err
		}
		limit = from.pos
	}
	return l.search(ctx, l.state.start, limit, matches)
}

// searchSegment is search in the last segment whose starting position doesn't satisfy past.
func (l *log) searchSegment(ctx context.Context, past func(topic.Position) bool, matches func(*frame) bool) (boundary, error) {
	limit, later := l.tail.pos, l.segments[1:]
	i := sort.Search(len(later), func(i int) bool { return past(later[i].from.end) })
	if i < len(later) {
		limit = later[i].from.pos
	}
	return l.searchIn(ctx, i, limit, matches)
}

// searchOffset finds the first batch that contains the event at an offset, or that stands at or after that offset.
func (l *log) searchOffset(ctx context.Context, offset uint64) (boundary, error) {
	return l.searchSegment(ctx, func(p topic.Position) bool { return p.Offset >= offset },
		func(f *frame) bool { return f.offset >= offset || f.end().Offset > offset })
}

// searchEnd finds the first batch whose end satisfies past.
func (l *log) searchEnd(ctx context.Context, past func(topic.Position) bool) (boundary, error) {
	return l.searchSegment(ctx, past, func(f *frame) bool { return past(f.end()) })
}
