package segments

import (
	"context"
	"slices"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// patcher answers the questions of other copies. It gives only batches of a history that both copies share.
type patcher struct {
	state  *state
	frames *frameList
	gaps   *gapList

	// served says where the last patches have ended. That holds while frameList.cuts is servedAt.
	served   []servedPatch
	servedAt uint64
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
func (pt *patcher) findGap(ctx context.Context, question *logpb.Mend) (at cursor, shift int64, ok bool, _ error) {
	if pt.servedAt != pt.frames.cuts {
		pt.served = nil
		pt.servedAt = pt.frames.cuts
	}
	from, next := cursorOf(question.Gap.GetFrom()), cursorOf(question.Gap.GetNext())
	for i, s := range pt.served {
		if s.next == next && from == (cursor{s.end.pos + s.shift, s.end.end}) {
			pt.served = slices.Delete(pt.served, i, i+1)
			return s.end, s.shift, true, nil
		}
	}
	shift, ok, err := pt.align(ctx, question)
	if !ok {
		return at, 0, false, err
	}
	b, err := pt.frames.searchAfter(ctx, from.end)
	return b.before, shift, err == nil, err
}

func (pt *patcher) noteServed(question *logpb.Mend, patch *logpb.Patch, shift int64) {
	if len(patch.Batches) > 0 {
		end := endOfPatch(patch)
		end.pos -= shift
		pt.served = append(pt.served, servedPatch{cursorOf(question.Gap.Next), end, shift})
		pt.served = pt.served[max(0, len(pt.served)-maxServed):]
	}
}

// answer fills a patch with the first intact batches that this copy has of another one's gap.
func (pt *patcher) answer(ctx context.Context, question *logpb.Mend, maxBytes int, patch *logpb.Patch) error {
	at, shift, ok, err := pt.findGap(ctx, question)
	if !ok {
		return err
	}
	from, to := question.Gap.GetFrom().Position(), question.Gap.GetTo().Position()
	end := question.Gap.GetTo().GetPos() - shift
	isBeyond := func(b *logpb.Batch) bool { return storage.Compare(b.End(), to) > 0 }
	for err == nil && at.pos < pt.frames.tail.pos && at.pos < end {
		patch.Batches, _, err = pt.frames.read(ctx, at.pos, int(min(int64(maxBytes), end-at.pos)), nil)
		if len(patch.Batches) > 0 {
			patch.Batches = slices.DeleteFunc(patch.Batches, isBeyond)
			patch.Pos = at.pos + shift
			patch.Adjoins = at.end == from
			pt.noteServed(question, patch, shift)
			return nil
		}
		if err == nil {
			err = pt.gaps.damaged(ctx, at.pos)
		}
		if own := GapOf(err); own != nil {
			ownFrom, ownTo := own.Offsets()
			patch.Accepted = own.Accepted && ownFrom <= from.Offset && to.Offset <= ownTo
			at, err = cursorOf(own.To), nil
		}
	}
	return err
}

// align returns what to add to a pos of this copy to get that of the asking one. ok is false unless both have the
// same history up to the gap's end, as far as this one goes. A common epoch at or after the gap proves that.
func (pt *patcher) align(ctx context.Context, question *logpb.Mend) (shift int64, ok bool, _ error) {
	var isPlaced, isRelated bool
	for _, anchor := range question.Anchors {
		at := anchor.Position()
		b, err := pt.frames.searchAfter(ctx, at)
		if err != nil {
			return 0, false, err
		}
		if anchor.GetPos() >= question.Gap.GetTo().GetPos() {
			isRelated = isRelated || b.before.end.Epoch == at.Epoch || b.next.epoch == at.Epoch
		}
		switch {
		case b.before.end == at && (at != pt.state.start.end || !b.hasGap()):
			shift, isPlaced = anchor.GetPos()-b.before.pos, true
		case b.next.count > 0 && b.next.before().end == at, at == pt.frames.tail.end:
			shift, isPlaced = anchor.GetPos()-b.next.pos, true
		}
		if isPlaced && isRelated {
			return shift, true, nil
		}
	}
	return 0, false, nil
}
