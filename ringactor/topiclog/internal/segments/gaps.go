package segments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sort"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/buffers"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Reads find damage by themselves. The list of gaps only says what to mend and to report, so it may be incomplete.
const maxGaps = 256

// gapList keeps the gaps that were found, and has the reads that must tell a gap from the end of the log. The gaps are
// in order, don't overlap, and lie within the log's bounds.
type gapList struct {
	files    *logFiles
	head     *head
	segments *segmentList
	frames   *frameList

	// all and its gaps never change, because a Status shares them. A change replaces the slice, and sets isChanged
	// until it is saved.
	all       []*logpb.Gap
	isChanged bool
}

// hasNew reports whether the list may have a gap that isn't saved yet.
func (gl *gapList) hasNew() bool { return gl.isChanged && len(gl.all) > 0 }

// errFlickers is no ErrDamaged, so that the replica fails and opens its log again.
var errFlickers = errors.New("the disk has returned different bytes for the same place")

type gapError struct{ gap *logpb.Gap }

func (e gapError) Unwrap() error { return storage.ErrDamaged }

func (e gapError) Error() string {
	from, to := e.gap.Offsets()
	return fmt.Sprintf("%v from offset %d up to %d: %s", storage.ErrDamaged, from, to, e.gap.Why)
}

// GapOf returns the gap that has caused an error, or nil.
func GapOf(err error) *logpb.Gap {
	e, _ := errors.AsType[gapError](err)
	return e.gap
}

func (c cursor) place() *logpb.Place { return &logpb.Place{Mark: logpb.MarkOf(c.end), Pos: c.pos} }

func cursorOf(p *logpb.Place) cursor { return cursor{p.GetPos(), p.Position()} }

func covers(outer, inner *logpb.Gap) bool {
	return outer.From.Pos <= inner.From.Pos && inner.To.Pos <= outer.To.Pos
}

// damaged returns the error for a pos at which no intact frame was found.
func (gl *gapList) damaged(ctx context.Context, pos int64) error {
	if known := gl.within(pos, pos+1); known != nil {
		return gapError{known}
	}
	gap, _, err := gl.around(ctx, pos)
	if gap == nil {
		return cmp.Or(err, errFlickers)
	}
	return gapError{gap}
}

// within returns the first known gap that overlaps the range from one pos up to another, or nil.
func (gl *gapList) within(from, to int64) *logpb.Gap {
	for _, g := range gl.all {
		if g.From.Pos < to && from < g.To.Pos {
			return g
		}
	}
	return nil
}

// around notes and returns the gap that contains a pos, if there is one. next is where that gap or frame ends.
func (gl *gapList) around(ctx context.Context, pos int64) (_ *logpb.Gap, next int64, _ error) {
	b, err := gl.frames.searchPos(ctx, pos)
	if err != nil {
		return nil, 0, err
	}
	w := gl.frames.newWindow(gl.frames.tail.pos, minProbe)
	defer w.close()
	to, after := gl.frames.tail, gl.frames.tail
	for at := b.before; ; {
		f, ok, err := w.next(ctx, at.pos, w.end)
		intact := false
		if ok {
			intact, err = w.hasBody(ctx, &f)
		}
		if err != nil {
			return nil, 0, err
		}
		if intact {
			to, after = at, f.after()
			if f.pos != at.pos {
				to = f.before()
			}
		}
		at = f.after()
		if intact || !ok {
			break
		}
	}
	if to.pos == b.before.pos {
		return nil, after.pos, nil
	}
	why := gl.explain(ctx, b.before.pos, to.pos)
	return gl.note(&logpb.Gap{From: b.before.place(), To: to.place(), Next: after.place(), Why: why}), to.pos, nil
}

// explain says for operators what is wrong at the beginning of a gap.
func (gl *gapList) explain(ctx context.Context, from, to int64) string {
	i := gl.segments.indexAt(from)
	s := &gl.segments.all[i]
	n, err := gl.files.readFile(ctx, s.name, s.offsetOf(from), make([]byte, 1))
	switch name := gl.files.volume.describe(s.name); {
	case errors.Is(err, fs.ErrNotExist):
		return name + " is missing"
	case gl.files.isBad(s.name, s.offsetOf(from), to-from):
		return fmt.Sprintf("%s gives an I/O error after byte %d", name, s.offsetOf(from))
	case n == 0 && i+1 < len(gl.segments.all) && gl.segments.all[i+1].number > s.number+1:
		return gl.files.volume.describe(segmentName(gl.files.prefix, s.number+1)) + " is missing"
	case n == 0:
		return name + " ends before these events"
	default:
		return fmt.Sprintf("%s has a wrong checksum at byte %d", name, s.offsetOf(from))
	}
}

// note returns the gap as the list has it.
func (gl *gapList) note(gap *logpb.Gap) *logpb.Gap {
	for _, known := range gl.all {
		if covers(known, gap) {
			return known
		}
	}
	gaps := slices.DeleteFunc(slices.Clone(gl.all), func(g *logpb.Gap) bool { return g.From.Pos < gap.To.Pos && gap.From.Pos < g.To.Pos })
	if len(gaps) < maxGaps {
		i := sort.Search(len(gaps), func(i int) bool { return gaps[i].From.Pos > gap.From.Pos })
		gl.set(slices.Insert(gaps, i, gap))
	}
	return gap
}

func sameGap(a, b *logpb.Gap) bool { return proto.Equal(a, b) }

func (gl *gapList) set(gaps []*logpb.Gap) {
	if !slices.EqualFunc(gl.all, gaps, sameGap) {
		gl.all = gaps
		gl.isChanged = true
	}
}

// cutToBounds keeps the gaps within new bounds.
func (gl *gapList) cutToBounds() {
	var kept []*logpb.Gap
	for _, g := range gl.all {
		if g.To.Pos <= gl.head.start.pos || g.From.Pos >= gl.frames.tail.pos {
			continue
		}
		g = proto.CloneOf(g)
		if g.From.Pos <= gl.head.start.pos {
			g.From = gl.head.start.place()
		}
		if g.Next.Pos > gl.frames.tail.pos {
			g.To, g.Next = gl.frames.tail.place(), gl.frames.tail.place()
		}
		kept = append(kept, g)
	}
	gl.set(kept)
}

// accept marks the gaps that lie within some others.
func (gl *gapList) accept(accepted ...*logpb.Gap) {
	gaps := slices.Clone(gl.all)
	for i, g := range gaps {
		if slices.ContainsFunc(accepted, func(a *logpb.Gap) bool { return covers(a, g) }) {
			gaps[i] = proto.CloneOf(g)
			gaps[i].Accepted = true
		}
	}
	gl.set(gaps)
}

// has reports whether a gap is in the list just as it is.
func (gl *gapList) has(gap *logpb.Gap) bool {
	return slices.ContainsFunc(gl.all, func(g *logpb.Gap) bool { return sameGap(g, gap) })
}

// replace puts a gap in the place of one that the list has.
func (gl *gapList) replace(old, gap *logpb.Gap) {
	gaps := slices.Clone(gl.all)
	gaps[slices.IndexFunc(gaps, func(g *logpb.Gap) bool { return sameGap(g, old) })] = gap
	gl.set(gaps)
}

// bytes is the room that the gaps keep.
func (gl *gapList) bytes() (bytes int64) {
	for _, g := range gl.all {
		bytes += g.To.Pos - g.From.Pos
	}
	return bytes
}

// load looks at the gaps that were saved, and at some further places.
func (gl *gapList) load(ctx context.Context, suspects []int64) error {
	memo, err := gl.head.readMemo(ctx)
	gl.all = slices.DeleteFunc(memo.Gaps, func(g *logpb.Gap) bool { return g.From == nil || g.To == nil || g.Next == nil })
	for _, g := range gl.all {
		if err == nil {
			err = gl.recheck(ctx, g)
		}
	}
	for _, pos := range suspects {
		if err == nil && pos >= gl.head.start.pos && pos < gl.frames.tail.pos {
			_, _, err = gl.around(ctx, pos)
		}
	}
	return err
}

// recheck replaces a gap with what is left of it.
func (gl *gapList) recheck(ctx context.Context, gap *logpb.Gap) error {
	before, changed := gl.all, gl.isChanged
	gl.all = slices.DeleteFunc(slices.Clone(before), func(g *logpb.Gap) bool { return covers(gap, g) })
	_, err := gl.verify(ctx, gap.From.Pos, gap.To.Pos, new(cursor))
	if gap.Accepted {
		gl.accept(gap)
	}
	after := gl.all
	gl.all, gl.isChanged = before, changed
	gl.set(after)
	return err
}

// verify checks the frames that begin from one pos up to another, and returns where the last of them ends. last is
// the place after the previous intact frame, if that is known, and is kept up to date.
func (gl *gapList) verify(ctx context.Context, pos, limit int64, last *cursor) (int64, error) {
	w := gl.frames.newWindow(gl.frames.tail.pos, int(min(limit-pos, 256<<10)))
	defer w.close()
	for pos = max(pos, gl.head.start.pos); pos < min(limit, gl.frames.tail.pos); {
		f, ok, err := w.next(ctx, pos, pos+1)
		if ok {
			ok, err = w.hasBody(ctx, &f)
		}
		if ok {
			if pos == gl.head.start.pos && f.offset == gl.head.start.end.Offset {
				gl.head.noteFrame(gl.head.start, f.epoch)
			} else if pos == last.pos && pos > gl.head.start.pos {
				gl.head.noteFrame(*last, f.epoch)
			}
			*last = f.after()
			pos = last.pos
		} else if err == nil {
			_, pos, err = gl.around(ctx, pos)
		}
		if err != nil {
			return 0, err
		}
	}
	return pos, nil
}

// save stores the list in the memo if it has changed.
func (gl *gapList) save(ctx context.Context) error {
	if !gl.isChanged {
		return nil
	}
	memo, err := gl.head.readMemo(ctx)
	if err != nil {
		return err
	}
	old := gl.head.memo
	memo.Gaps = gl.all
	gl.isChanged = false
	if err := gl.head.writeMemo(ctx, memo); err != nil {
		return err
	}
	// Without room, the stamps matter more than gaps that a scrub finds again.
	if gl.head.memo.size == 0 && memo.Stamps != nil {
		gl.head.memo = old
	}
	return gl.head.save(ctx)
}

// revisit finds out whether a gap's files are back, or its blocks have recovered. It reads through a large gap only
// if its first frame has returned, and leaves the rest to the scrub.
func (gl *gapList) revisit(ctx context.Context, gap *logpb.Gap) error {
	gl.files.forgetAll()
	for i := gl.segments.indexAt(gap.From.Pos); i <= gl.segments.indexAt(gap.To.Pos-1); i++ {
		if err := gl.frames.revisit(ctx, i); err != nil {
			return err
		}
	}
	pos := max(gap.From.Pos, gl.head.start.pos)
	gl.frames.searchAgain(pos, pos+1)
	w := gl.frames.newWindow(gl.frames.tail.pos, frameHeaderSize)
	defer w.close()
	f, isBack, err := w.next(ctx, pos, pos+1)
	if isBack {
		isBack, err = w.hasBody(ctx, &f)
	}
	if err != nil {
		return err
	}
	if isBack {
		gl.frames.onNewFrames(pos, gap.To.Pos)
	}
	return gl.recheck(ctx, gap)
}

// readUntil returns consecutive batches, of which one is wanted unless they reach the end of the log. It passes over
// the gaps that don't matter.
func (gl *gapList) readUntil(
	ctx context.Context, offset uint64, maxBytes int, memory *buffers.Set,
	isWanted func(*logpb.Batch) bool, matters func(*logpb.Gap) bool,
) ([]*logpb.Batch, error) {
	pos, err := gl.frames.locate(ctx, offset)
	for err == nil {
		var batches []*logpb.Batch
		batches, pos, err = gl.frames.read(ctx, pos, min(max(maxBytes, 0), maxRead), memory)
		if err != nil || pos >= gl.frames.tail.pos || slices.ContainsFunc(batches, isWanted) {
			return batches, err
		}
		err = gl.damaged(ctx, pos)
		if gap := GapOf(err); gap != nil && !matters(gap) {
			pos, err = gap.To.Pos, nil
		}
	}
	return nil, err
}

// epochEnd fails if a gap hides where the epoch has ended.
func (gl *gapList) epochEnd(ctx context.Context, epoch uint64) (topic.Position, error) {
	if epoch >= gl.frames.tail.end.Epoch {
		return gl.frames.tail.end, nil
	}
	if start := gl.head.readableStart().end; epoch < start.Epoch {
		return start, nil
	}
	b, err := gl.frames.searchEnd(ctx, func(p topic.Position) bool { return p.Epoch > epoch })
	isKnown := b.before.end.Epoch == epoch && slices.Contains(gl.head.epochEnds, b.before)
	if err == nil && b.hasGap() && !isKnown {
		err = gl.damaged(ctx, b.before.pos)
	}
	return b.before.end, err
}
