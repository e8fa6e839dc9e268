package archive

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

// A listing also shows sections that no index has accepted. After an accepted loss, such a section may have other events
// at the same offsets. But two logs that contain a batch with the same end are equal up to it. So a chain that is followed
// backwards from a position of the log has only events of that log:
//
//	A: 1/0 to 1/100    B: 1/100 to 1/180    C: 1/100 to 7/200    D: 7/200 to 7/300       (epoch/offset)
//
// From 7/300 it finds D, C and A. Going forwards from 1/0, it could not tell C from B, whose last events were lost.

// Relist returns the sections of any known cluster that lead up to a position, as far back as an offset or a break.
func (r *Reader) Relist(ctx context.Context, from uint64, end Position) (chain []Entry, _ error) {
	var all []Object
	byEnd, ring := map[Position]int{}, r.Keys()
	for _, owner := range ring.Owners() {
		listed, err := r.Bucket.List(ctx, FolderOf(owner, r.Log), namesAfter(from))
		if err != nil {
			return nil, err
		}
		for _, l := range listed {
			o, ok := parseObject(owner, l.Name)
			if ok && o.Level == 0 && o.Token != 0 && o.Size == l.Size && o.From.Offset < end.Offset && ring.Find(o.Key) != nil {
				byEnd[o.End] = len(all)
				all = append(all, o)
			}
		}
	}
	for at := end; at.Offset > from; {
		var e Entry
		var err error
		if i, isExact := byEnd[at]; isExact {
			e = entryOf(all[i])
		} else {
			e, err = r.sectionAround(ctx, all, at)
		}
		if errors.Is(err, errNoSection) {
			break
		}
		if err != nil {
			return nil, err
		}
		e.IsRelisted = true
		chain, at = append(chain, e), e.From
	}
	slices.Reverse(chain)
	return chain, nil
}

// sectionAround returns a section in which a batch ends at a position, cut at there.
func (r *Reader) sectionAround(ctx context.Context, all []Object, at Position) (Entry, error) {
	for i := range all {
		e := entryOf(all[i])
		if at.Offset <= e.From.Offset || at.Offset >= e.End.Offset {
			continue
		}
		alone := Reader{Bucket: r.Bucket, Log: r.Log, Keys: r.Keys, Index: &Index{End: e.End, Entries: []Entry{e}}}
		piece, err := alone.At(ctx, at.Offset)
		if _, isLost := errors.AsType[*LossError](err); err != nil && !isLost {
			return Entry{}, err
		}
		if err == nil && piece.From == at {
			e.End = at
			return e, nil
		}
	}
	return Entry{}, errNoSection
}

// relistPage stands in for a page that is lost, or for a bridge. What it doesn't find becomes another bridge, which keeps
// the count of the bytes right.
func (r *Reader) relistPage(ctx context.Context, s Span) ([]Entry, error) {
	chain, err := r.Relist(ctx, max(s.From.Offset, r.Index.Start), s.End)
	if err != nil || len(chain) == 0 {
		return nil, cmp.Or(err, errMissing)
	}
	if chain[0].From.Offset <= s.From.Offset {
		return chain, nil
	}
	s.End = chain[0].From
	for i := range chain {
		s.Bytes = max(s.Bytes-chain[i].Bytes, 0)
	}
	return slices.Insert(chain, 0, entryOf(Object{Span: s})), nil
}
