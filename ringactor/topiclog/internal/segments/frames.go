package segments

import (
	"cmp"
	"context"
	"math"
	"sync"
	"time"
)

// frameList finds and reads a log's frames, and never writes to its segments, except for a copy. The frames follow each
// other from state.start to the tail. One that is lost keeps its room, as a gap, and only the last segment can have
// frames that aren't synced.
//
// Apart from the tail, its fields only save work. Whoever changes frames or bounds calls onNewFrames or onBoundsMoved.
type frameList struct {
	files    *logFiles
	state    *state
	segments *segmentList

	// tail is after the last frame, and beforeTail before it, if that place is known.
	tail, beforeTail cursor
	// places has the places of recent reads under the token.
	places *placeCache
	token  uint64
	// barren has long ranges of pos without any header. Each search would otherwise read through a large gap again.
	barren spans
	// oldestMs is the time of the first event, or 0 if it has to be looked up.
	oldestMs int64
	// cuts counts the truncations. A part that remembers a place can tell by it whether that place still holds.
	cuts uint64
}

var scratch = sync.Pool{New: func() any { return new([]byte) }}

// liveBytes is the size of the log's frames.
func (fl *frameList) liveBytes() int64 { return fl.tail.pos - fl.state.start.pos }

// moveTail makes the frames end at a place. before is the place before the last frame, or else the same one.
func (fl *frameList) moveTail(to, before cursor) {
	fl.tail = to
	fl.beforeTail = before
}

// notePlace remembers where a read of an offset begins.
func (fl *frameList) notePlace(offset uint64, pos int64) { fl.places.put(fl.token, offset, pos) }

func (fl *frameList) forgetPlaces() { fl.token = fl.places.newToken() }

// onBoundsMoved forgets what may not hold after the start or the tail has been cut.
func (fl *frameList) onBoundsMoved() {
	fl.forgetOldest()
	fl.searchAgain(fl.tail.pos, math.MaxInt64)
	fl.cuts++
}

func (fl *frameList) forgetOldest() { fl.oldestMs = 0 }

// oldestTime returns the time of the first event, or 0 if there is none.
func (fl *frameList) oldestTime(ctx context.Context) (int64, error) {
	if fl.oldestMs == 0 && fl.tail.end.Offset > fl.state.readableStart().end.Offset {
		b, err := fl.searchTime(ctx, fl.state.readableStart(), time.Time{})
		if err != nil {
			return 0, err
		}
		fl.oldestMs = b.next.time
	}
	return fl.oldestMs, nil
}

// forgetDamage makes the next reads try again where earlier ones have found nothing.
func (fl *frameList) forgetDamage() {
	fl.barren = nil
	fl.files.forgetAll()
}

// noteBarren remembers that no header lies from one pos up to another.
func (fl *frameList) noteBarren(from, to int64) { fl.barren = fl.barren.with(from, to) }

// searchAgain makes the next search look at a range, even if an earlier one has found no header there.
func (fl *frameList) searchAgain(from, to int64) { fl.barren = fl.barren.without(from, to) }

// onNewFrames is called when frames may have appeared from one pos up to another.
func (fl *frameList) onNewFrames(from, to int64) {
	fl.searchAgain(from, to)
	fl.forgetOldest()
	fl.forgetPlaces()
}

// copyTo writes the bytes from a pos up to the tail into a segment.
func (fl *frameList) copyTo(ctx context.Context, pos int64, to *segment) error {
	w := fl.newWindow(fl.tail.pos, 1<<20)
	defer w.close()
	for pos < fl.tail.pos {
		fl.files.unreadable = nil
		data, err := w.from(ctx, pos, 1)
		if err := cmp.Or(err, fl.files.unreadable); err != nil {
			return err
		}
		if err := fl.files.Write(ctx, to.name, to.offsetOf(pos), data); err != nil {
			return err
		}
		pos += int64(len(data))
	}
	return nil
}
