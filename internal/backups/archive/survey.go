package archive

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
)

// Survey compares the index of a log with a listing of its folders.
type Survey struct {
	Losses []*LossError
	// Bytes has the size of the listed sections, by owner.
	Bytes map[string]int64
	// Unlisted has the objects that the index doesn't need, and Foreign the paths of those that aren't of our format.
	Unlisted []Object
	Foreign  []string
	// isInexact means that a listing has stood in for a page, which may have chosen either of two equal sections.
	isInexact bool
}

// Survey looks at the objects that end after an offset, in the folders of some owners. It reads only pages.
func (r *Reader) Survey(ctx context.Context, from uint64, owners []string) (*Survey, error) {
	s, stock := &Survey{Bytes: map[string]int64{}}, map[string]int64{}
	for _, owner := range owners {
		after := ""
		if from > 0 {
			after = namesAfter(from)
		}
		listed, err := r.Bucket.List(ctx, FolderOf(owner, r.Log), after)
		if err != nil {
			return nil, err
		}
		for _, o := range listed {
			stock[owner+"/"+o.Name] = o.Size
		}
	}
	at := Position{Offset: max(from, r.Index.Start)}
	reach := func(next Position) {
		if next.Offset > at.Offset {
			s.Losses = append(s.Losses, &LossError{Span: Span{From: at, End: next}, Cause: errNoSection})
		}
	}
	for e, err := range r.Entries(ctx, After(at.Offset)) {
		name := e.Object.Owner + "/" + e.Object.name()
		size, isPresent := stock[name]
		delete(stock, name)
		s.isInexact = s.isInexact || e.IsRelisted
		loss, isLost := errors.AsType[*LossError](err)
		switch {
		case err != nil && !isLost:
			return nil, err
		case !isLost && !e.isSection():
			continue
		case !isLost && slices.Contains(owners, e.Object.Owner) && (!isPresent || size != e.Object.Size):
			loss = &LossError{Span: e.Span, Owner: e.Object.Owner, Cause: errMissing}
		}
		reach(e.From)
		if loss != nil {
			s.Losses = append(s.Losses, loss)
		} else {
			s.Bytes[e.Object.Owner] += e.Object.Size
		}
		at = e.End
	}
	reach(r.Index.End)
	s.sortOut(r, stock)
	return s, nil
}

func (s *Survey) sortOut(r *Reader, stock map[string]int64) {
	for _, name := range slices.Sorted(maps.Keys(stock)) {
		var e Entry
		if e.UnmarshalText([]byte(name)) == nil && e.Span == e.Object.Span {
			s.Unlisted = append(s.Unlisted, e.Object)
		} else {
			owner, rest, _ := strings.Cut(name, "/")
			s.Foreign = append(s.Foreign, FolderOf(owner, r.Log)+rest)
		}
	}
}

// Verdict says what becomes of an object that no index lists.
type Verdict int

// The verdicts.
const (
	// Delete is for an object that nobody can need.
	Delete Verdict = iota
	// Wait is for one that a kept point may need, or that a later check can judge.
	Wait
	// Keep is for one that may have the only copy of some events. It is reported.
	Keep
)

// Kept describes a log's index in the oldest restore points that are kept.
type Kept struct {
	// Start is at most the start of the index in any of them, and Generation at most its generation.
	Start, Generation uint64
}

// Judge decides about one of Unlisted. kept is nil if nothing is known about the kept points.
//
// An object goes for one of two reasons: the retention or a trim had passed it before the oldest kept point, or intact
// sections that the points know have its offsets. That an index doesn't list it is no reason.
func (s *Survey) Judge(o *Object, x *Index, kept *Kept) Verdict {
	switch {
	case kept != nil && o.End.Offset <= kept.Start:
		return Delete
	case o.End.Offset > x.End.Offset && o.End.Offset > x.Start:
		return Keep
	case kept == nil || kept.Generation != x.Generation || o.End.Offset > x.Released:
		return Wait
	case o.From.Offset < x.Start && kept.Start < x.Start: // a kept point may list it
		return Wait
	case len(s.Losses) > 0 || len(x.Gaps) > 0 || s.isInexact:
		return Keep
	}
	return Delete
}

// Verify reads up to some extents between two offsets, and returns the first error.
func (r *Reader) Verify(ctx context.Context, from, to uint64, extents int) error {
	for at := max(from, r.Index.Start); at < min(to, r.Index.End.Offset) && extents > 0; extents-- {
		piece, err := r.At(ctx, at)
		if err != nil {
			return err
		}
		at = piece.End().Offset
	}
	return nil
}
