package segments

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// A batch has the same size in every copy, and a gap keeps the room of its batches. So another copy can say where its
// batches belong, as soon as both copies know one common place.

// mender asks other copies for the batches of a gap, and writes their answers. It writes only within a gap that is
// still as it was when the question was made.
type mender struct {
	head      *head
	frames    *frameList
	gaps      *gapList
	appender  *appender
	truncator *truncator

	// filling is what the last patch has left of its gap. The next question needn't look at that again.
	filling *logpb.Gap
}

// question looks at a gap again, and returns nil if it is gone.
func (md *mender) question(ctx context.Context, gap *logpb.Gap) (*logpb.Mend, error) {
	if gap != md.filling {
		if err := md.gaps.revisit(ctx, gap); err != nil {
			return nil, err
		}
	}
	md.filling = nil
	left := md.gaps.within(gap.From.Pos, gap.To.Pos)
	if left == nil {
		return nil, nil
	}
	return md.ask(left, left.Next, md.frames.tail.place()), nil
}

// ask returns the question for a gap, with some anchors that don't lie before its end.
func (md *mender) ask(gap *logpb.Gap, anchors ...*logpb.Place) *logpb.Mend {
	if gap.From.Position() != md.head.start.end || md.head.isStartExact {
		anchors = append(anchors, gap.From)
	}
	return &logpb.Mend{Gap: gap, Anchors: anchors}
}

// narrow returns a question for each epoch that has ended in the gap, the latest first.
func (md *mender) narrow(question *logpb.Mend) (narrower []*logpb.Mend) {
	gap := question.Gap
	for _, c := range slices.Backward(md.head.epochEnds) {
		if gap.From.Pos < c.pos && c.pos <= gap.To.Pos {
			end := c.place()
			narrower = append(narrower, md.ask(&logpb.Gap{From: gap.From, To: end, Next: end}, end))
		}
	}
	return narrower
}

// endOfPatch returns the place after a patch in the asking copy.
func endOfPatch(patch *logpb.Patch) cursor {
	end := cursor{pos: patch.Pos}
	for _, b := range patch.Batches {
		end = cursor{end.pos + int64(FrameSize(b)), b.End()}
	}
	return end
}

// fill writes a patch into a gap, and reports whether it could read the batches back.
func (md *mender) fill(ctx context.Context, gap *logpb.Gap, patch *logpb.Patch) (filled bool, _ error) {
	end, ok := md.fits(gap, patch)
	if !ok {
		return false, nil
	}
	if err := md.appender.leaveJournal(ctx); err != nil {
		return false, err
	}
	if err := md.appender.prepareFor(ctx, topic.Position{Offset: patch.Batches[0].Offset}, patch.Batches); err != nil {
		return false, err
	}
	if patch.Adjoins && patch.Pos > gap.From.Pos {
		if err := md.truncator.moveStart(ctx, cursor{patch.Pos, md.head.start.end}, true); err != nil {
			return false, err
		}
	}
	md.frames.onNewFrames(patch.Pos, end)
	// Even a write that fails halfway may have mended something, which the next question finds.
	err := md.appender.overwrite(WithOtherCopy(ctx), patch.Pos, patch.Batches)
	if err != nil {
		return false, orFull(unlessLeftAlone(err))
	}
	if patch.Pos == gap.From.Pos && end < gap.To.Pos {
		md.shorten(gap, endOfPatch(patch))
	} else {
		err = md.gaps.recheck(ctx, gap)
	}
	return md.gaps.within(patch.Pos, end) == nil, err
}

// shorten lets a gap begin later, without searching for its ends again.
func (md *mender) shorten(gap *logpb.Gap, from cursor) {
	md.filling = proto.CloneOf(gap)
	md.filling.From = from.place()
	md.gaps.replace(gap, md.filling)
}

// fits reports whether a gap is still as it was, and a patch lies within it. end is the pos after the patch.
func (md *mender) fits(gap *logpb.Gap, patch *logpb.Patch) (end int64, ok bool) {
	if len(patch.Batches) == 0 || !md.gaps.has(gap) {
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
	return end, !patch.Adjoins || patch.Pos == from.pos || from.end == md.head.start.end
}
