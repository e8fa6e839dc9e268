package segments

import (
	"context"
	"math"
	"slices"
	"sort"
)

// segmentList knows which file has which pos. It only reads the state, except where it makes up for a lost or an
// outdated one (inventory.go).
type segmentList struct {
	files *logFiles
	state *state

	// all is ordered by pos, and is never empty once the log is open. It begins with the segment state.first, at or
	// before the log's start.
	all     []segment
	standIn standIn
}

// segment reaches up to the next one. So it takes the place of a file that was missing when the log was opened.
type segment struct {
	number uint64
	name   string
	from   cursor
	skip   int64 // the bytes of the file before its first frame
}

// offsetOf returns where the file has a pos.
func (s *segment) offsetOf(pos int64) int64 { return s.skip + pos - s.from.pos }

func (sl *segmentList) active() *segment { return &sl.all[len(sl.all)-1] }

// indexAt returns the index of the segment that contains a pos.
func (sl *segmentList) indexAt(pos int64) int {
	return max(0, sort.Search(len(sl.all), func(i int) bool { return sl.all[i].from.pos > pos })-1)
}

// endOf returns the pos up to which a segment may reach.
func (sl *segmentList) endOf(index int) int64 {
	if index+1 < len(sl.all) {
		return sl.all[index+1].from.pos
	}
	return math.MaxInt64
}

// readAt fills a buffer with the bytes from a pos on. Bytes that the files have lost read as zeros, and so as damage.
// absent means that the segment's file ends before the pos.
func (sl *segmentList) readAt(ctx context.Context, pos int64, buffer []byte) (absent bool, _ error) {
	first := sl.indexAt(pos)
	for i := first; len(buffer) > 0; i++ {
		s, part := &sl.all[i], buffer[:min(int64(len(buffer)), sl.endOf(i)-pos)]
		n, err := sl.files.readFile(ctx, s.name, s.offsetOf(pos), part)
		if unlessMissing(err) != nil {
			return false, err
		}
		absent = absent || i == first && n == 0
		pos += int64(len(part))
		buffer = buffer[len(part):]
	}
	return absent, nil
}

// headSegment returns segment 0, which follows the slots. So a small log has only one file.
func (sl *segmentList) headSegment() segment {
	return segment{0, sl.files.headName, cursor{sl.state.base, sl.state.start.end}, headSize}
}

// create makes the file that follows the last segment. A crash may have left one of that name.
func (sl *segmentList) create(ctx context.Context, from cursor) (segment, error) {
	number := sl.state.last + 1
	s := segment{number, segmentName(sl.files.prefix, number), from, segmentHeaderSize}
	if err := sl.files.Create(ctx, s.name); err != nil {
		return s, err
	}
	if err := sl.files.Truncate(ctx, s.name, 0); err != nil {
		return s, err
	}
	return s, sl.files.Write(ctx, s.name, 0, encodeSegmentHeader(sl.state.salt, number, from))
}

func (sl *segmentList) add(next segment) { sl.all = append(sl.all, next) }

// keepUpTo forgets the segments after the one with a pos.
func (sl *segmentList) keepUpTo(pos int64) { sl.all = sl.all[:sl.indexAt(pos)+1] }

// keepFrom forgets the segments before the one with a pos.
func (sl *segmentList) keepFrom(pos int64) { sl.all = slices.Delete(sl.all, 0, sl.indexAt(pos)) }

// keepOnly replaces all segments with one.
func (sl *segmentList) keepOnly(s segment) { sl.all = []segment{s} }

// reset leaves only segment 0, where the state says that it begins.
func (sl *segmentList) reset() {
	sl.keepOnly(sl.headSegment())
	sl.standIn = standIn{}
}
