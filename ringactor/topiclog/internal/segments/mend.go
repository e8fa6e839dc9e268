package segments

import (
	"bytes"
	"context"
	"math"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// A batch has the same size in every copy, and a gap keeps the room of its batches. So another copy can say where its
// batches belong, as soon as both copies know one common place.

// Question implements [Log].
func (l *log) Question(ctx context.Context, gap *logpb.Gap) (question *logpb.Mend, _ error) {
	err := l.use(func() error {
		if gap != l.filling {
			if err := l.recheckGap(ctx, gap); err != nil {
				return err
			}
		}
		l.filling = nil
		if left := l.gapWithin(gap.From.Pos, gap.To.Pos); left != nil {
			question = l.ask(left, left.Next, l.tail.place())
		}
		return nil
	})
	return question, err
}

// ask returns the question for a gap, with some anchors that don't lie before its end.
func (l *log) ask(gap *logpb.Gap, anchors ...*logpb.Place) *logpb.Mend {
	if gap.From.Position() != l.state.start.end || l.state.isStartExact {
		anchors = append(anchors, gap.From)
	}
	return &logpb.Mend{Gap: gap, Anchors: anchors}
}

// recheckGap finds out whether a gap's files are back, or its blocks have recovered. It reads through a large gap only
// if its first frame has returned, and leaves the rest to the scrub.
func (l *log) recheckGap(ctx context.Context, gap *logpb.Gap) error {
	l.files.bad = nil
	for i := l.segmentAt(gap.From.Pos); i <= l.segmentAt(gap.To.Pos-1); i++ {
		if err := l.revisit(ctx, i); err != nil {
			return err
		}
	}
	pos := max(gap.From.Pos, l.state.start.pos)
	l.barren = l.barren.without(pos, pos+1)
	w := l.newWindow(l.tail.pos, frameHeaderSize)
	defer w.close()
	f, isBack, err := w.next(ctx, pos, pos+1)
	if isBack {
		isBack, err = w.hasBody(ctx, &f)
	}
	if err != nil {
		return err
	}
	if isBack {
		l.onNewFrames(pos, gap.To.Pos)
	}
	return l.recheck(ctx, gap)
}

// Narrow implements [Log].
func (l *log) Narrow(question *logpb.Mend) (narrower []*logpb.Mend) {
	gap := question.Gap
	for _, c := range slices.Backward(l.state.epochEnds) {
		if gap.From.Pos < c.pos && c.pos <= gap.To.Pos {
			end := c.place()
			narrower = append(narrower, l.ask(&logpb.Gap{From: gap.From, To: end, Next: end}, end))
		}
	}
	return narrower
}

// maxServed is the number of copies that can fetch large gaps at once without a search for each patch.
const maxServed = 4

// servedPatch is the end of a patch for another copy, whose next question most likely begins there.
type servedPatch struct {
	// next identifies the history of the asking copy: it is the end of the batch after the gap.
	next  cursor
	end   cursor
	shift int64
}

// findGap returns where another copy's gap begins in this one. The other results are those of align.
func (l *log) findGap(ctx context.Context, question *logpb.Mend) (at cursor, shift int64, ok bool, _ error) {
	from, next := cursorOf(question.Gap.GetFrom()), cursorOf(question.Gap.GetNext())
	for i, s := range l.served {
		if s.next == next && from == (cursor{s.end.pos + s.shift, s.end.end}) {
			l.served = slices.Delete(l.served, i, i+1)
			return s.end, s.shift, true, nil
		}
	}
	shift, ok, err := l.align(ctx, question)
	if !ok {
		return at, 0, false, err
	}
	b, err := l.searchAfter(ctx, from.end)
	return b.before, shift, err == nil, err
}

func (l *log) noteServed(question *logpb.Mend, patch *logpb.Patch, shift int64) {
	if len(patch.Batches) > 0 {
		end := endOfPatch(patch)
		end.pos -= shift
		l.served = append(l.served, servedPatch{cursorOf(question.Gap.Next), end, shift})
		l.served = l.served[max(0, len(l.served)-maxServed):]
	}
}

// endOfPatch returns the place after a patch in the asking copy.
func endOfPatch(patch *logpb.Patch) cursor {
	end := cursor{pos: patch.Pos}
	for _, b := range patch.Batches {
		end = cursor{end.pos + int64(FrameSize(b)), b.End()}
	}
	return end
}

// Patch implements [Log].
func (l *log) Patch(ctx context.Context, question *logpb.Mend, maxBytes int) (*logpb.Patch, error) {
	patch, from, to := &logpb.Patch{}, question.Gap.GetFrom().Position(), question.Gap.GetTo().Position()
	return patch, l.use(func() error {
		at, shift, ok, err := l.findGap(ctx, question)
		if !ok {
			return err
		}
		for err == nil && at.pos < l.tail.pos && at.pos+shift < question.Gap.GetTo().GetPos() {
			if patch.Batches, _, err = l.read(ctx, at.pos, int(min(int64(maxBytes), question.Gap.To.Pos-shift-at.pos))); len(patch.Batches) > 0 {
				patch.Batches = slices.DeleteFunc(patch.Batches, func(b *logpb.Batch) bool { return storage.Compare(b.End(), to) > 0 })
				patch.Pos, patch.Adjoins = at.pos+shift, at.end == from
				l.noteServed(question, patch, shift)
				return nil
			}
			if err == nil {
				err = l.damaged(ctx, at.pos)
			}
			if own := GapOf(err); own != nil {
				ownFrom, ownTo := own.Offsets()
				at, err, patch.Accepted = cursorOf(own.To), nil, own.Accepted && ownFrom <= from.Offset && to.Offset <= ownTo
			}
		}
		return err
	})
}

// align returns what to add to a pos of this copy to get that of the asking one. ok is false unless both have the
// same history up to the gap's end, as far as this one goes. A common epoch at or after the gap proves that.
func (l *log) align(ctx context.Context, question *logpb.Mend) (shift int64, ok bool, _ error) {
	var isPlaced, isRelated bool
	for _, anchor := range question.Anchors {
		at := anchor.Position()
		b, err := l.searchAfter(ctx, at)
		if err != nil {
			return 0, false, err
		}
		if anchor.GetPos() >= question.Gap.GetTo().GetPos() {
			isRelated = isRelated || b.before.end.Epoch == at.Epoch || b.next.epoch == at.Epoch
		}
		switch {
		case b.before.end == at && (at != l.state.start.end || !b.hasGap()):
			shift, isPlaced = anchor.GetPos()-b.before.pos, true
		case b.next.count > 0 && b.next.before().end == at, at == l.tail.end:
			shift, isPlaced = anchor.GetPos()-b.next.pos, true
		}
		if isPlaced && isRelated {
			return shift, true, nil
		}
	}
	return 0, false, nil
}

// Fill implements [Log].
func (l *log) Fill(ctx context.Context, gap *logpb.Gap, patch *logpb.Patch) (filled bool, _ error) {
	err := l.change(ctx, func() error {
		end, ok := l.fits(gap, patch)
		if !ok {
			return nil
		}
		if err := l.leaveJournal(ctx); err != nil {
			return err
		}
		if err := l.prepareFor(ctx, topic.Position{Offset: patch.Batches[0].Offset}, patch.Batches); err != nil {
			return err
		}
		if patch.Adjoins && patch.Pos > gap.From.Pos {
			if err := l.moveStart(ctx, cursor{patch.Pos, l.state.start.end}, true); err != nil {
				return err
			}
		}
		l.onNewFrames(patch.Pos, end)
		// Even a write that fails halfway may have mended something, which the next question finds.
		err := l.overwrite(WithOtherCopy(ctx), patch.Pos, patch.Batches)
		if err != nil {
			return orFull(unlessLeftAlone(err))
		}
		if patch.Pos == gap.From.Pos && end < gap.To.Pos {
			l.shorten(gap, endOfPatch(patch))
		} else {
			err = l.recheck(ctx, gap)
		}
		filled = l.gapWithin(patch.Pos, end) == nil
		return err
	})
	return filled, err
}

// shorten lets a gap begin later, without searching for its ends again.
func (l *log) shorten(gap *logpb.Gap, from cursor) {
	l.filling = proto.CloneOf(gap)
	l.filling.From = from.place()
	gaps := slices.Clone(l.gaps)
	gaps[slices.IndexFunc(gaps, func(g *logpb.Gap) bool { return sameGap(g, gap) })] = l.filling
	l.setGaps(gaps)
}

// fits reports whether a gap is still as it was, and a patch lies within it. end is the pos after the patch.
func (l *log) fits(gap *logpb.Gap, patch *logpb.Patch) (end int64, ok bool) {
	if len(patch.Batches) == 0 || !slices.ContainsFunc(l.gaps, func(g *logpb.Gap) bool { return sameGap(g, gap) }) {
		return 0, false
	}
	end = endOfPatch(patch).pos
	from, to := cursorOf(gap.From), cursorOf(gap.To)
	first, last := patch.Batches[0], patch.Batches[len(patch.Batches)-1].End()
	switch {
	case patch.Pos < from.pos, patch.Pos > to.pos, end > to.pos, storage.Compare(first.End(), from.end) <= 0, storage.Compare(last, to.end) > 0:
		return 0, false
	case patch.Pos == from.pos && first.Offset != from.end.Offset, end == to.pos && last.Offset != to.end.Offset:
		return 0, false
	}
	return end, !patch.Adjoins || patch.Pos == from.pos || from.end == l.state.start.end
}

// FrameSize returns the room that a batch takes on the disk.
func FrameSize(b *logpb.Batch) int { return frameHeaderSize + len(b.Events) }

// overwrite durably stores batches from a pos on. They get runs of their own, because their former ones are unknown.
func (l *log) overwrite(ctx context.Context, pos int64, batches []*logpb.Batch) error {
	if err := l.rescueOlderSlot(ctx); err != nil {
		return err
	}
	l.lastTime, l.unsealed = math.MaxInt64, true // the next append begins a run too
	for lastTime := int64(math.MaxInt64); len(batches) > 0; {
		i := l.segmentAt(pos)
		s, at := &l.segments[i], pos
		var data []byte
		for ; len(batches) > 0 && pos < l.endOf(i); batches = batches[1:] {
			if batches[0].Time < lastTime {
				l.state.run++
			}
			data = l.state.appendFrame(data, batches[0], pos, l.state.run, 0)
			pos, lastTime = at+int64(len(data)), batches[0].Time
		}
		if err := l.restoreSegment(ctx, s); err != nil {
			return err
		}
		if err := l.writeDurably(ctx, s.name, s.offsetOf(at), data); err != nil {
			return err
		}
		if err := l.readBack(ctx, s.name, s.offsetOf(at), data); err != nil {
			return err
		}
	}
	return nil
}

// readBack checks that the disk has what was written.
func (l *log) readBack(ctx context.Context, name string, offset int64, want []byte) error {
	l.files.uncache(ctx, name, offset, int64(len(want)))
	got := make([]byte, len(want))
	if _, err := l.readFile(ctx, name, offset, got); err != nil || bytes.Equal(got, want) {
		return err
	}
	return leftAlone{errFlickers}
}
