package segments

import (
	"context"
	"slices"
)

// An operator may put a file back while its log is open. This file finds such a file, so that it is used and not overwritten.

// standIn describes a first segment that was missing or had no frames when the log was opened. Its pos is only a guess,
// which must never be written into a file that has turned up since.
type standIn struct {
	name string
	size int64
}

func (l *log) sizeOrZero(ctx context.Context, name string) (int64, error) {
	size, err := l.files.size(ctx, name)
	if err != nil {
		return 0, unlessMissing(err)
	}
	return size, nil
}

// revisit looks again at the file of a segment, and for those that are missing between it and the next.
func (l *log) revisit(ctx context.Context, index int) error {
	if index+1 == len(l.segments) {
		return nil
	}
	if err := l.revisitFile(ctx, &l.segments[index]); err != nil {
		return err
	}
	s, next := l.segments[index], l.segments[index+1]
	for number := s.number + 1; number < next.number; number++ {
		from, ok, err := l.beginningOf(ctx, number)
		if err != nil {
			return err
		}
		if ok && s.from.pos <= from.pos && from.pos <= next.from.pos {
			l.segments = slices.Insert(l.segments, index+1, segment{number, segmentName(l.prefix, number), from, segmentHeaderSize})
			l.onNewFrames(from.pos, next.from.pos)
			break
		}
	}
	return nil
}

func (l *log) revisitFile(ctx context.Context, s *segment) error {
	size, err := l.sizeOrZero(ctx, s.name) // this also closes a file that has been replaced
	if err != nil || s.number == 0 || s.number != l.state.first {
		return err
	}
	from, ok, err := l.beginningOf(ctx, s.number)
	if err == nil && !ok && s.name == l.standIn.name && size != l.standIn.size {
		var first *frame
		found := *s
		if first, err = l.place(ctx, &found, []int64{s.from.pos}); first == nil && err == nil {
			l.standIn.size = size
		}
		from, ok = found.from, first != nil
	}
	if ok && from.pos <= l.state.start.pos && (from.pos != s.from.pos || s.name == l.standIn.name) {
		s.from, l.standIn = from, standIn{}
		l.onNewFrames(from.pos, l.endOf(0))
	}
	return unlessLeftAlone(err)
}

// beginningOf returns where a segment begins, if its file has an intact header and belongs to this log.
func (l *log) beginningOf(ctx context.Context, number uint64) (_ cursor, ok bool, _ error) {
	data, err := l.readHeader(ctx, number)
	h, ok := decodeSegmentHeader(data)
	return h.from, ok && h.salt == l.state.salt && h.number == number, err
}

// onNewFrames is called when frames may have appeared from one pos up to another.
func (l *log) onNewFrames(from, to int64) {
	l.barren = l.barren.without(from, to)
	l.oldestMs = 0
	l.token = l.store.cache.newToken()
}
