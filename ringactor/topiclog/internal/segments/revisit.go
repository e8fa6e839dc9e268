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

// revisit looks again at the file of a segment, and for those that are missing between it and the next.
func (fl *frameList) revisit(ctx context.Context, index int) error {
	if index+1 == len(fl.segments.all) {
		return nil
	}
	isPlaced, err := fl.segments.revisitFile(ctx, index)
	if isPlaced {
		fl.onNewFrames(fl.segments.all[index].from.pos, fl.segments.endOf(0))
	}
	if err != nil {
		return err
	}
	isFound, err := fl.segments.findMissing(ctx, index)
	if isFound {
		fl.onNewFrames(fl.segments.all[index+1].from.pos, fl.segments.endOf(index+1))
	}
	return err
}

// findMissing adds the first segment that has turned up after the one with an index, which mustn't be the last.
func (sl *segmentList) findMissing(ctx context.Context, index int) (isFound bool, _ error) {
	s, next := sl.all[index], sl.all[index+1]
	for number := s.number + 1; number < next.number; number++ {
		from, ok, err := sl.beginningOf(ctx, number)
		if err != nil {
			return false, err
		}
		if ok && s.from.pos <= from.pos && from.pos <= next.from.pos {
			found := segment{number, segmentName(sl.files.prefix, number), from, segmentHeaderSize}
			sl.all = slices.Insert(sl.all, index+1, found)
			return true, nil
		}
	}
	return false, nil
}

// revisitFile reports whether it has learned where the first segment really begins.
func (sl *segmentList) revisitFile(ctx context.Context, index int) (isPlaced bool, _ error) {
	s := &sl.all[index]
	size, err := sl.files.sizeOrZero(ctx, s.name) // this also closes a file that has been replaced
	if err != nil || s.number == 0 || s.number != sl.state.first {
		return false, err
	}
	from, ok, err := sl.beginningOf(ctx, s.number)
	if err == nil && !ok && s.name == sl.standIn.name && size != sl.standIn.size {
		var first *frame
		found := *s
		if first, err = sl.place(ctx, &found, []int64{s.from.pos}); first == nil && err == nil {
			sl.standIn.size = size
		}
		from, ok = found.from, first != nil
	}
	isPlaced = ok && from.pos <= sl.state.start.pos && (from.pos != s.from.pos || s.name == sl.standIn.name)
	if isPlaced {
		s.from = from
		sl.standIn = standIn{}
	}
	return isPlaced, unlessLeftAlone(err)
}

// beginningOf returns where a segment begins, if its file has an intact header and belongs to this log.
func (sl *segmentList) beginningOf(ctx context.Context, number uint64) (_ cursor, ok bool, _ error) {
	data, err := sl.files.readSegmentHeader(ctx, number)
	h, ok := decodeSegmentHeader(data)
	return h.from, ok && h.salt == sl.state.salt && h.number == number, err
}
