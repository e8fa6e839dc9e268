package segments

import (
	"context"
	"math"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// A batch has the same size in every copy, and a gap keeps the room of its batches. So another copy can say where its
// batches belong, as soon as both copies know one common place.

// Question implements [Log].
func (l *log) Question(ctx context.Context, gap *logpb.Gap) (question *logpb.Mend, _ error) {
	err := l.use(func() error {
		if err := l.recheck(ctx, gap); err != nil {
			return err
		}
		i := slices.IndexFunc(l.gaps, func(g *logpb.Gap) bool { return g.From.Pos < gap.To.Pos && gap.From.Pos < g.To.Pos })
		if i < 0 {
			return nil
		}
		gap = l.gaps[i]
		question = &logpb.Mend{Gap: gap, Anchors: []*logpb.Place{gap.Next, l.tail.place()}}
		if gap.From.Position() != l.state.start.end { // a start that was moved into the gap has kept its old pos
			question.Anchors = append(question.Anchors, gap.From)
		}
		return nil
	})
	return question, err
}

// Patch implements [Log].
func (l *log) Patch(ctx context.Context, question *logpb.Mend, maxBytes int) (*logpb.Patch, error) {
	patch, from, to := &logpb.Patch{}, question.Gap.GetFrom().Position(), question.Gap.GetTo().Position()
	return patch, l.use(func() error {
		shift, ok, err := l.align(ctx, question)
		if !ok {
			return err
		}
		b, err := l.searchAfter(ctx, from)
		for at := b.before; err == nil && at.pos < l.tail.pos && at.pos+shift < question.Gap.GetTo().GetPos(); {
			if patch.Batches, _, err = l.read(ctx, at.pos, int(min(int64(maxBytes), question.Gap.To.Pos-shift-at.pos))); len(patch.Batches) > 0 {
				patch.Batches = slices.DeleteFunc(patch.Batches, func(b *logpb.Batch) bool { return storage.Compare(b.End(), to) > 0 })
				patch.Pos, patch.Adjoins = at.pos+shift, at.end == from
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
		if err := l.prepareFor(ctx, topic.Position{Offset: patch.Batches[0].Offset}, patch.Batches); err != nil {
			return err
		}
		if patch.Adjoins && patch.Pos > gap.From.Pos {
			if err := l.moveStart(ctx, cursor{patch.Pos, l.state.start.end}); err != nil {
				return err
			}
		}
		if err := l.overwrite(ctx, patch.Pos, patch.Batches); err != nil {
			return orFull(err)
		}
		l.oldestMs, l.token = 0, l.store.cache.newToken()
		err := l.recheck(ctx, gap)
		filled = !slices.ContainsFunc(l.gaps, func(g *logpb.Gap) bool { return g.From.Pos < end && patch.Pos < g.To.Pos })
		return err
	})
	return filled, err
}

// fits reports whether a gap is still as it was, and a patch lies within it. end is the pos after the patch.
func (l *log) fits(gap *logpb.Gap, patch *logpb.Patch) (end int64, ok bool) {
	if len(patch.Batches) == 0 || !slices.ContainsFunc(l.gaps, func(g *logpb.Gap) bool { return sameGap(g, gap) }) {
		return 0, false
	}
	end = patch.Pos
	for _, b := range patch.Batches {
		end += int64(FrameSize(b))
	}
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
	}
	return nil
}
