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

// loadSegments reads the header of each segment. It returns places at which a missing file may have left a gap, and
// whether the last segment is another than the state names.
func (l *log) loadSegments(ctx context.Context) (suspects []int64, isStale bool, err error) {
	s := &l.state
	if isStale, err = l.findLaterSegments(ctx); err != nil {
		return nil, false, err
	}
	for number, afterMissing := s.first, false; number <= s.last; number++ {
		next, exists, err := l.loadSegment(ctx, number)
		switch {
		case err != nil:
			return nil, false, err
		case !exists && number == s.first:
			next.from = s.start
			l.standIn.name = next.name
			if l.standIn.size, err = l.sizeOrZero(ctx, next.name); err != nil {
				return nil, false, err
			}
			l.segments = append(l.segments, next)
		case !exists:
		case number == s.first && next.from.pos > s.start.pos, number > s.first && next.from.pos < l.active().from.pos:
			return nil, false, l.unplaceable(next.name)
		default:
			l.segments = append(l.segments, next)
			if afterMissing {
				suspects = append(suspects, next.from.pos-1)
			}
		}
		afterMissing, isStale = !exists, isStale || number == s.last && (!exists || next.from.pos > s.synced)
	}
	if l.standIn.size > maxProbe && len(l.segments) > 1 { // it has just been searched
		l.barren = l.barren.with(s.start.pos, max(s.start.pos, l.endOf(0)))
	}
	if s.first == 0 && len(l.segments) > 1 { // the head is there even if it has lost its frames
		var size int64
		if size, err = l.files.size(ctx, l.head); size < l.segments[0].offsetOf(l.endOf(0)) {
			suspects = append(suspects, l.endOf(0)-1)
		}
	}
	return suspects, isStale, err
}

func (l *log) unplaceable(name string) error {
	return leftAlone{fmt.Errorf("%s doesn't fit the other files of its log, so all are left as they are: put back the files that belong together, "+
		"or move %s* away so that the log is copied from another replica", l.volume.describe(name), l.volume.describe(l.prefix))}
}

// readHeader returns the beginning of a segment's file, or nil if that is missing.
func (l *log) readHeader(ctx context.Context, number uint64) ([]byte, error) {
	data := make([]byte, segmentHeaderSize+frameHeaderSize)
	if _, err := l.readFile(ctx, segmentName(l.prefix, number), 0, data); err != nil {
		return nil, unlessMissing(err)
	}
	return data, nil
}

// loadSegment treats a file without any frame like a missing one, if its header is damaged.
func (l *log) loadSegment(ctx context.Context, number uint64) (_ segment, exists bool, _ error) {
	if number == 0 {
		return l.headSegment(), true, nil
	}
	s := segment{number: number, name: segmentName(l.prefix, number), skip: segmentHeaderSize}
	data, err := l.readHeader(ctx, number)
	if data == nil {
		return s, false, err
	}
	if h, ok := decodeSegmentHeader(data); ok {
		s.from = h.from
		if h.salt != l.state.salt || h.number != number {
			return s, false, l.unplaceable(s.name)
		}
		return s, true, nil
	}
	guesses := []int64{int64(le.Uint64(data[24:])), l.state.start.pos}
	if len(l.segments) > 0 {
		size, err := l.files.size(ctx, l.active().name)
		if unlessMissing(err) != nil {
			return s, false, err
		}
		guesses = append(guesses, l.active().from.pos+size-l.active().skip)
	}
	first, err := l.place(ctx, &s, guesses)
	if isLeftAlone(err) && errors.Is(err, syscall.EIO) && number < l.state.last { // the gap has both of its ends
		return s, false, nil
	}
	if first == nil {
		return s, false, err
	}
	return s, true, unlessLeftAlone(l.restoreSegment(ctx, &s))
}

// place finds where a segment begins, and returns its first intact header, or nil if the file has no frames. A frame's
// checksum covers its pos, so it confirms a guess. If the log's salt is unknown, place finds that too.
func (l *log) place(ctx context.Context, s *segment, guesses []int64) (*frame, error) {
	size, err := l.files.size(ctx, s.name)
	if err != nil {
		return nil, unlessMissing(err)
	}
	following, err := l.readHeader(ctx, s.number+1)
	if err != nil {
		return nil, err
	}
	h, _ := decodeSegmentHeader(following)
	guesses = append(guesses, h.from.pos-size+s.skip, l.state.synced-size+s.skip)
	data, mayHaveFrames := make([]byte, maxProbe+frameHeaderSize), false
	l.unreadable = nil
	for offset := s.skip; offset < size; offset += maxProbe {
		n, err := l.readFile(ctx, s.name, offset, data)
		if err != nil {
			return nil, err
		}
		for i := range min(maxProbe, n-frameHeaderSize+1) {
			salt := le.Uint64(data[i:])
			if salt == 0 || salt != cmp.Or(l.state.salt, salt) {
				continue
			}
			mayHaveFrames = true
			for _, pos := range guesses {
				if f, ok := decodeFrame(data[i:], salt, pos+offset+int64(i)-s.skip); ok && pos >= 0 {
					l.state.salt, s.from = salt, cursor{pos, f.before().end}
					return &f, nil
				}
			}
		}
	}
	if mayHaveFrames {
		return nil, l.unplaceable(s.name)
	}
	if l.unreadable != nil {
		return nil, leftAlone{l.unreadable}
	}
	return nil, nil
}

// restoreSegment gives a segment its file and its header, unless it has them. It never overwrites an intact header.
func (l *log) restoreSegment(ctx context.Context, s *segment) error {
	if s.number == 0 {
		return nil
	}
	data, err := l.readHeader(ctx, s.number)
	if err != nil {
		return err
	}
	if h, ok := decodeSegmentHeader(data); ok {
		if h.salt != l.state.salt || h.number != s.number || h.from.pos != s.from.pos {
			return l.unplaceable(s.name)
		}
		return nil
	}
	if s.name == l.standIn.name {
		if size, err := l.sizeOrZero(ctx, s.name); err != nil || size != l.standIn.size {
			return cmp.Or(err, l.unplaceable(s.name))
		}
	}
	if err := l.files.Create(ctx, s.name); err != nil {
		return err
	}
	err = l.writeDurably(ctx, s.name, 0, encodeSegmentHeader(l.state.salt, s.number, s.from))
	if err == nil && s.name == l.standIn.name {
		l.standIn = standIn{}
	}
	return err
}

// listSegments returns the numbers of the log's segment files in order.
func (l *log) listSegments(ctx context.Context) (numbers []uint64, _ error) {
	names, err := l.files.list(ctx)
	for _, name := range names {
		_, suffix, _ := parseName(name)
		if number, err := strconv.ParseUint(strings.TrimSuffix(suffix, segmentSuffix), 10, 32); err == nil && number > 0 {
			numbers = append(numbers, number)
		}
	}
	slices.Sort(numbers)
	return numbers, err
}

// findLaterSegments extends a state that is older than the segments, as after a restore from two different moments.
func (l *log) findLaterSegments(ctx context.Context) (found bool, _ error) {
	s := &l.state
	if s.high > s.last { // they are left over
		return false, nil
	}
	hasFrames := func(number uint64) (bool, error) {
		data, err := l.readHeader(ctx, number)
		h, ok := decodeSegmentHeader(data)
		return ok && h.salt == s.salt && le.Uint64(data[segmentHeaderSize:]) == s.salt, err
	}
	goesOn, err := hasFrames(s.last + 1)
	if err != nil {
		return false, err
	}
	if !goesOn {
		if last, err := l.readHeader(ctx, s.last); last != nil || err != nil {
			return false, err
		}
	}
	numbers, err := l.listSegments(ctx)
	for i := len(numbers) - 1; i >= 0 && numbers[i] > s.last && err == nil; i-- {
		if found, err = hasFrames(numbers[i]); found {
			s.last, s.high = numbers[i], numbers[i]
		}
	}
	return found, err
}

// rebuild makes up the state of a log that has lost it, unless no frame is left. The log's start is unknown, so it is
// put at offset 0, and whatever precedes the first frame is a gap. The other replicas fill that gap, or move the start.
func (l *log) rebuild(ctx context.Context, newID topic.ID) error {
	if l.unreadable != nil {
		return l.unreadable
	}
	numbers, err := l.listSegments(ctx)
	if err != nil {
		return err
	}
	s := &l.state
	for _, number := range numbers {
		data, err := l.readHeader(ctx, number)
		if err != nil {
			return err
		}
		if h, ok := decodeSegmentHeader(data); ok {
			s.salt = h.salt
		}
		s.low, s.first, s.last, s.high = numbers[0]-1, numbers[0]-1, number, number
	}
	head := l.headSegment()
	first, err := l.place(ctx, &head, []int64{0})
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
	return l.files.Create(ctx, l.head)
}
