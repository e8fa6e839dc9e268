package segments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
)

// This file finds out which segments a log has and where they begin, even if its head or their headers are lost.
// A file that has frames but can't be placed is an error, so that nothing overwrites it.

// load reads the header of each segment. It returns places at which a missing file may have left a gap, and
// whether the last segment is another than the state names.
func (sl *segmentList) load(ctx context.Context) (suspects []int64, isStale bool, err error) {
	s := sl.state
	if isStale, err = sl.findLater(ctx); err != nil {
		return nil, false, err
	}
	for number, afterMissing := s.first, false; number <= s.last; number++ {
		next, exists, err := sl.loadOne(ctx, number)
		switch {
		case err != nil:
			return nil, false, err
		case !exists && number == s.first:
			next.from = s.start
			sl.standIn.name = next.name
			if sl.standIn.size, err = sl.files.sizeOrZero(ctx, next.name); err != nil {
				return nil, false, err
			}
			sl.all = append(sl.all, next)
		case !exists:
		case number == s.first && next.from.pos > s.start.pos, number > s.first && next.from.pos < sl.active().from.pos:
			return nil, false, sl.files.unplaceable(next.name)
		default:
			sl.all = append(sl.all, next)
			if afterMissing {
				suspects = append(suspects, next.from.pos-1)
			}
		}
		afterMissing, isStale = !exists, isStale || number == s.last && (!exists || next.from.pos > s.synced)
	}
	if s.first == 0 && len(sl.all) > 1 { // the head is there even if it has lost its frames
		var size int64
		if size, err = sl.files.size(ctx, sl.files.headName); size < sl.all[0].offsetOf(sl.endOf(0)) {
			suspects = append(suspects, sl.endOf(0)-1)
		}
	}
	return suspects, isStale, err
}

func (lf *logFiles) unplaceable(name string) error {
	return leftAlone{fmt.Errorf("%s doesn't fit the other files of its log, so all are left as they are: put back the files that belong together, "+
		"or move %s* away so that the log is copied from another replica", lf.volume.describe(name), lf.volume.describe(lf.prefix))}
}

// readSegmentHeader returns the beginning of a segment's file, or nil if that is missing.
func (lf *logFiles) readSegmentHeader(ctx context.Context, number uint64) ([]byte, error) {
	data := make([]byte, segmentHeaderSize+frameHeaderSize)
	if _, err := lf.readFile(ctx, segmentName(lf.prefix, number), 0, data); err != nil {
		return nil, unlessMissing(err)
	}
	return data, nil
}

// loadOne treats a file without any frame like a missing one, if its header is damaged.
func (sl *segmentList) loadOne(ctx context.Context, number uint64) (_ segment, exists bool, _ error) {
	if number == 0 {
		return sl.headSegment(), true, nil
	}
	s := segment{number: number, name: segmentName(sl.files.prefix, number), skip: segmentHeaderSize}
	data, err := sl.files.readSegmentHeader(ctx, number)
	if data == nil {
		return s, false, err
	}
	if h, ok := decodeSegmentHeader(data); ok {
		s.from = h.from
		if h.salt != sl.state.salt || h.number != number {
			return s, false, sl.files.unplaceable(s.name)
		}
		return s, true, nil
	}
	guesses := []int64{int64(le.Uint64(data[24:])), sl.state.start.pos}
	if len(sl.all) > 0 {
		size, err := sl.files.size(ctx, sl.active().name)
		if unlessMissing(err) != nil {
			return s, false, err
		}
		guesses = append(guesses, sl.active().from.pos+size-sl.active().skip)
	}
	first, err := sl.place(ctx, &s, guesses)
	if isLeftAlone(err) && errors.Is(err, syscall.EIO) && number < sl.state.last { // the gap has both of its ends
		return s, false, nil
	}
	if first == nil {
		return s, false, err
	}
	return s, true, unlessLeftAlone(sl.restore(ctx, &s))
}

// place finds where a segment begins, and returns its first intact header, or nil if the file has no frames. A frame's
// checksum covers its pos, so it confirms a guess. If the log's salt is unknown, place finds that too.
func (sl *segmentList) place(ctx context.Context, s *segment, guesses []int64) (*frame, error) {
	size, err := sl.files.size(ctx, s.name)
	if err != nil {
		return nil, unlessMissing(err)
	}
	following, err := sl.files.readSegmentHeader(ctx, s.number+1)
	if err != nil {
		return nil, err
	}
	h, _ := decodeSegmentHeader(following)
	guesses = append(guesses, h.from.pos-size+s.skip, sl.state.synced-size+s.skip)
	data, mayHaveFrames := make([]byte, maxProbe+frameHeaderSize), false
	sl.files.unreadable = nil
	for offset := s.skip; offset < size; offset += maxProbe {
		n, err := sl.files.readFile(ctx, s.name, offset, data)
		if err != nil {
			return nil, err
		}
		for i := range min(maxProbe, n-frameHeaderSize+1) {
			salt := le.Uint64(data[i:])
			if salt == 0 || salt != cmp.Or(sl.state.salt, salt) {
				continue
			}
			mayHaveFrames = true
			for _, pos := range guesses {
				if f, ok := decodeFrame(data[i:], salt, pos+offset+int64(i)-s.skip); ok && pos >= 0 {
					sl.state.salt, s.from = salt, cursor{pos, f.before().end}
					return &f, nil
				}
			}
		}
	}
	if mayHaveFrames {
		return nil, sl.files.unplaceable(s.name)
	}
	if sl.files.unreadable != nil {
		return nil, leftAlone{sl.files.unreadable}
	}
	return nil, nil
}

// restore gives a segment its file and its header, unless it has them. It never overwrites an intact header.
func (sl *segmentList) restore(ctx context.Context, s *segment) error {
	if s.number == 0 {
		return nil
	}
	data, err := sl.files.readSegmentHeader(ctx, s.number)
	if err != nil {
		return err
	}
	if h, ok := decodeSegmentHeader(data); ok {
		if h.salt != sl.state.salt || h.number != s.number || h.from.pos != s.from.pos {
			return sl.files.unplaceable(s.name)
		}
		return nil
	}
	if s.name == sl.standIn.name {
		if size, err := sl.files.sizeOrZero(ctx, s.name); err != nil || size != sl.standIn.size {
			return cmp.Or(err, sl.files.unplaceable(s.name))
		}
	}
	if err := sl.files.Create(ctx, s.name); err != nil {
		return err
	}
	err = sl.files.writeDurably(ctx, s.name, 0, encodeSegmentHeader(sl.state.salt, s.number, s.from))
	if err == nil && s.name == sl.standIn.name {
		sl.standIn = standIn{}
	}
	return err
}

// listSegments returns the numbers of the log's segment files in order.
func (lf *logFiles) listSegments(ctx context.Context) (numbers []uint64, _ error) {
	names, err := lf.list(ctx)
	for _, name := range names {
		_, suffix, _ := parseName(name)
		if number, err := strconv.ParseUint(strings.TrimSuffix(suffix, segmentSuffix), 10, 32); err == nil && number > 0 {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers, err
}

// findLater extends a state that is older than the segments, as after a restore from two different moments.
func (sl *segmentList) findLater(ctx context.Context) (found bool, _ error) {
	s := sl.state
	if s.high > s.last { // they are left over
		return false, nil
	}
	hasFrames := func(number uint64) (bool, error) {
		data, err := sl.files.readSegmentHeader(ctx, number)
		h, ok := decodeSegmentHeader(data)
		return ok && h.salt == s.salt && le.Uint64(data[segmentHeaderSize:]) == s.salt, err
	}
	goesOn, err := hasFrames(s.last + 1)
	if err != nil {
		return false, err
	}
	if !goesOn {
		if last, err := sl.files.readSegmentHeader(ctx, s.last); last != nil || err != nil {
			return false, err
		}
	}
	numbers, err := sl.files.listSegments(ctx)
	for i := len(numbers) - 1; i >= 0 && numbers[i] > s.last && err == nil; i-- {
		if found, err = hasFrames(numbers[i]); found {
			s.last, s.high = numbers[i], numbers[i]
		}
	}
	return found, err
}

// rebuild makes up the state of a log that has lost it, unless no frame is left. The log's start is unknown, so it is
// put at offset 0, and whatever precedes the first frame is a gap. The other replicas fill that gap, or move the start.
func (sl *segmentList) rebuild(ctx context.Context, newID topic.ID) error {
	if sl.files.unreadable != nil {
		return sl.files.unreadable
	}
	numbers, err := sl.files.listSegments(ctx)
	if err != nil {
		return err
	}
	s := sl.state
	for _, number := range numbers {
		data, err := sl.files.readSegmentHeader(ctx, number)
		if err != nil {
			return err
		}
		if h, ok := decodeSegmentHeader(data); ok {
			s.salt = h.salt
		}
		s.low, s.first, s.last, s.high = numbers[0]-1, numbers[0]-1, number, number
	}
	head := sl.headSegment()
	first, err := sl.place(ctx, &head, []int64{0})
	if err != nil || first == nil && len(numbers) == 0 {
		return err
	}
	if first != nil {
		s.low, s.first, s.base, s.start = 0, 0, head.from.pos, cursor{pos: head.from.pos}
		if first.pos == s.base && first.offset > 0 { // the log was reset to this place
			s.start = first.before()
			if first.count == 0 {
				s.start = first.after()
			}
		}
	}
	s.id, s.synced, s.check = newID, s.start.pos, s.start
	return sl.files.Create(ctx, sl.files.headName)
}
