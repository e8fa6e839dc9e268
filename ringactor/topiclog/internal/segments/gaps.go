package segments

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"sort"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/storage"
)

// Reads find damage by themselves. The list of gaps only says what to mend and to report, so it may be incomplete.
const maxGaps = 256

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
func (l *log) damaged(ctx context.Context, pos int64) error {
	if known := l.gapWithin(pos, pos+1); known != nil {
		return gapError{known}
	}
	gap, _, err := l.gapAround(ctx, pos)
	if gap == nil {
		return cmp.Or(err, errFlickers)
	}
	return gapError{gap}
}

// gapWithin returns the first known gap that overlaps the range from one pos up to another, or nil.
func (l *log) gapWithin(from, to int64) *logpb.Gap {
	for _, g := range l.gaps {
		if g.From.Pos < to && from < g.To.Pos {
			return g
		}
	}
	return nil
}

// gapAround notes and returns the gap that contains a pos, if there is one. next is where that gap or frame ends.
func (l *log) gapAround(ctx context.Context, pos int64) (_ *logpb.Gap, next int64, _ error) {
	b, err := l.searchPos(ctx, pos)
	if err != nil {
		return nil, 0, err
	}
	w := l.newWindow(l.tail.pos, minProbe)
	defer w.close()
	to, after := l.tail, l.tail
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
	return l.noteGap(&logpb.Gap{From: b.before.place(), To: to.place(), Next: after.place(), Why: l.explain(ctx, b.before.pos, to.pos)}), to.pos, nil
}

// explain says for operators what is wrong at the beginning of a gap.
func (l *log) explain(ctx context.Context, from, to int64) string {
	i := l.segmentAt(from)
	s := &l.segments[i]
	n, err := l.readFile(ctx, s.name, s.offsetOf(from), make([]byte, 1))
	switch name := l.volume.describe(s.name); {
	case errors.Is(err, fs.ErrNotExist):
		return name + " is missing"
	case l.files.isBad(s.name, s.offsetOf(from), to-from):
		return fmt.Sprintf("%s gives an I/O error after byte %d", name, s.offsetOf(from))
	case n == 0 && i+1 < len(l.segments) && l.segments[i+1].number > s.number+1:
		return l.volume.describe(segmentName(l.prefix, s.number+1)) + " is missing"
	case n == 0:
		return name + " ends before these events"
	default:
		return fmt.Sprintf("%s has a wrong checksum at byte %d", name, s.offsetOf(from))
	}
}

// noteGap returns the gap as the list has it.
func (l *log) noteGap(gap *logpb.Gap) *logpb.Gap {
	for _, known := range l.gaps {
		if covers(known, gap) {
			return known
		}
	}
	gaps := slices.DeleteFunc(slices.Clone(l.gaps), func(g *logpb.Gap) bool { return g.From.Pos < gap.To.Pos && gap.From.Pos < g.To.Pos })
	if len(gaps) < maxGaps {
		i := sort.Search(len(gaps), func(i int) bool { return gaps[i].From.Pos > gap.From.Pos })
		l.setGaps(slices.Insert(gaps, i, gap))
	}
	return gap
}

func sameGap(a, b *logpb.Gap) bool { return proto.Equal(a, b) }

func (l *log) setGaps(gaps []*logpb.Gap) {
	if !slices.EqualFunc(l.gaps, gaps, sameGap) {
		l.gaps, l.gapsChanged = gaps, true
	}
}

// onNewBounds cuts the gaps, and all else that the log knows about places, to its bounds.
func (l *log) onNewBounds() {
	var kept []*logpb.Gap
	for _, g := range l.gaps {
		if g.To.Pos <= l.state.start.pos || g.From.Pos >= l.tail.pos {
			continue
		}
		g = proto.CloneOf(g)
		if g.From.Pos <= l.state.start.pos {
			g.From = l.state.start.place()
		}
		if g.Next.Pos > l.tail.pos {
			g.To, g.Next = l.tail.place(), l.tail.place()
		}
		kept = append(kept, g)
	}
	l.setGaps(kept)
	l.oldestMs = 0
	l.barren = l.barren.without(l.tail.pos, math.MaxInt64)
	l.pass.last = cursor{}
	l.served = nil
	l.cutLandmarks()
	l.cutLingering()
}

// Accept implements [Log].
func (l *log) Accept(accepted ...*logpb.Gap) {
	gaps := slices.Clone(l.gaps)
	for i, g := range gaps {
		if slices.ContainsFunc(accepted, func(a *logpb.Gap) bool { return covers(a, g) }) {
			gaps[i] = proto.CloneOf(g)
			gaps[i].Accepted = true
		}
	}
	l.setGaps(gaps)
}

// loadGaps looks at the gaps that were saved, and at some further places.
func (l *log) loadGaps(ctx context.Context, suspects []int64) error {
	memo, err := l.readMemo(ctx)
	l.gaps = slices.DeleteFunc(memo.Gaps, func(g *logpb.Gap) bool { return g.From == nil || g.To == nil || g.Next == nil })
	for _, g := range l.gaps {
		if err == nil {
			err = l.recheck(ctx, g)
		}
	}
	for _, pos := range suspects {
		if err == nil && pos >= l.state.start.pos && pos < l.tail.pos {
			_, _, err = l.gapAround(ctx, pos)
		}
	}
	return err
}

// recheck replaces a gap with what is left of it.
func (l *log) recheck(ctx context.Context, gap *logpb.Gap) error {
	before, changed := l.gaps, l.gapsChanged
	l.gaps = slices.DeleteFunc(slices.Clone(before), func(g *logpb.Gap) bool { return covers(gap, g) })
	_, err := l.verify(ctx, gap.From.Pos, gap.To.Pos, new(cursor))
	if gap.Accepted {
		l.Accept(gap)
	}
	after := l.gaps
	l.gaps, l.gapsChanged = before, changed
	l.setGaps(after)
	return err
}

// verify checks the frames that begin from one pos up to another, and returns where the last of them ends. last is
// the place after the previous intact frame, if that is known, and is kept up to date.
func (l *log) verify(ctx context.Context, pos, limit int64, last *cursor) (int64, error) {
	w := l.newWindow(l.tail.pos, int(min(limit-pos, 256<<10)))
	defer w.close()
	for pos = max(pos, l.state.start.pos); pos < min(limit, l.tail.pos); {
		f, ok, err := w.next(ctx, pos, pos+1)
		if ok {
			ok, err = w.hasBody(ctx, &f)
		}
		if ok {
			if pos == l.state.start.pos && f.offset == l.state.start.end.Offset {
				l.noteFrame(l.state.start, f.epoch)
			} else if pos == last.pos && pos > l.state.start.pos {
				l.noteFrame(*last, f.epoch)
			}
			*last = f.after()
			pos = last.pos
		} else if err == nil {
			_, pos, err = l.gapAround(ctx, pos)
		}
		if err != nil {
			return 0, err
		}
	}
	return pos, nil
}
