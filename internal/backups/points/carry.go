package points

import (
	"cmp"
	"context"
	"maps"
	"slices"
)

// CarryOver returns the chains that a point can continue after some groups were wiped. It leaves out the chains of those
// groups. The others must not keep an object with erased data from expiring, so it copies each of their extents that may share
// its object with a wiped group, or with a group that no longer exists. That needs no key.
//
// hasWiped must also know of the wiped groups whose chains the point has dropped.
func (r *Reader) CarryOver(ctx context.Context, w *Writer, isWiped func(group string) bool, hasWiped func(kind string) bool) (kept []*Chain, _ error) {
	moves := map[string][]move{} // by kind
	for _, c := range r.Chains {
		if isWiped(c.Group) {
			continue
		}
		kept = append(kept, c)
		kind := kindOf(c.Group)
		for _, extents := range [][]Extent{c.Snapshot.Extents, c.Log} {
			for i, e := range extents {
				if e.Only != onlyGroup && (e.Only != onlyKind || hasWiped(kind)) {
					moves[kind] = append(moves[kind], move{c.Group, &extents[i]})
				}
			}
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(moves)) {
		if err := r.copyExtents(ctx, w, moves[kind]); err != nil {
			return nil, err
		}
	}
	return kept, nil
}

// move is an extent in the chain of a group.
type move struct {
	group string
	*Extent
}

// copyExtents reads neighbours in an object with one request, and points each extent at its copy.
func (r *Reader) copyExtents(ctx context.Context, w *Writer, moves []move) error {
	slices.SortFunc(moves, func(a, b move) int { return cmp.Or(cmp.Compare(a.Object, b.Object), cmp.Compare(a.Offset, b.Offset)) })
	for len(moves) > 0 {
		first, n := *moves[0].Extent, 1
		for n < len(moves) && moves[n].Object == first.Object && moves[n].Offset == moves[n-1].end() {
			n++
		}
		name := r.Point.Series + dataFolder + first.Object
		data, err := get(ctx, r.bucket, name, first.Offset, moves[n-1].end()-first.Offset)
		if err != nil {
			return err
		}
		for _, m := range moves[:n] {
			packed := data[:min(m.Length, int64(len(data)))]
			if err := m.verify(name, packed); err != nil {
				return err
			}
			if *m.Extent, err = w.addPacked(ctx, m.group, packed, m.Plain); err != nil {
				return err
			}
			data = data[len(packed):]
		}
		moves = moves[n:]
	}
	return nil
}
