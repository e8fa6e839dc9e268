package points

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

// OldestKept returns the ticket of the oldest point that stays with a new one, given the manifests before
// that. A point expires once its successor is older than keep, so the state of any moment within that
// time can be restored, and the newest point always stays.
func OldestKept(manifests []Point, next Name, keep time.Duration) uint64 {
	kept := Lineage(append(before(manifests, next.Ticket), Point{Name: next}))
	for len(kept) > 1 && next.Elapsed-kept[1].Elapsed >= keep {
		kept = kept[1:]
	}
	return kept[0].Ticket
}

func before(manifests []Point, ticket uint64) []Point {
	return slices.DeleteFunc(slices.Clone(manifests), func(p Point) bool { return p.Ticket >= ticket })
}

// Sweep deletes all that is older than a point and that neither it nor the points that it keeps need.
// Call it only once every later attempt is sure to see that point. It may then run beside them.
//
// If the point itself lacks an object, the error wraps [ErrMissing] and incomplete is set. The next point
// must then begin all chains again.
func Sweep(ctx context.Context, b bucket.Bucket, newest Point, m *Manifest) (incomplete bool, err error) {
	manifests, err := Manifests(ctx, b, newest.Series, 0)
	if err != nil {
		return false, err
	}
	objects, err := b.List(ctx, newest.Series+dataFolder, "")
	if err != nil {
		return false, err
	}
	if err := checkPresent(newest.Series, m, objects); err != nil {
		return true, err
	}
	manifests = before(manifests, newest.Ticket)
	kept := Lineage(append(slices.Clip(manifests), newest))
	needed := map[string]bool{}
	need := func(e Extent) { needed[e.Object] = true }
	if m.extents(need); len(kept) > 1 {
		oldest, err := Open(ctx, b, kept[0])
		if err != nil {
			return false, err
		}
		oldest.extents(need)
	}
	var expired, unused []string
	for _, p := range manifests {
		if _, found := search(kept, p.Ticket); !found {
			expired = append(expired, p.path())
		}
	}
	for _, o := range objects {
		if ticket, ok := ticketOf(o.Name); ok && !needed[o.Name] && !mayBeNeeded(kept, ticket) {
			unused = append(unused, newest.Series+dataFolder+o.Name)
		}
	}
	for _, names := range [][]string{expired, unused} { // no manifest outlasts its objects
		if len(names) > 0 && err == nil {
			err = b.Delete(ctx, names)
		}
	}
	return false, err
}

func search(kept []Point, ticket uint64) (int, bool) {
	return slices.BinarySearchFunc(kept, ticket, func(p Point, ticket uint64) int { return cmp.Compare(p.Ticket, ticket) })
}

// mayBeNeeded reports whether objects with a ticket may belong to a point after the oldest one. They
// don't if the ticket lies between a point and its predecessor, where it is of an attempt that has failed.
func mayBeNeeded(kept []Point, ticket uint64) bool {
	i, found := search(kept, ticket)
	return i > 0 && (found || i == len(kept) || ticket <= kept[i].Previous)
}

// checkPresent finds the objects that something else has deleted, such as a rule of the bucket.
func checkPresent(series string, m *Manifest, objects []bucket.Object) (err error) {
	sizes := make(map[string]int64, len(objects))
	for _, o := range objects {
		sizes[o.Name] = o.Size
	}
	m.extents(func(e Extent) {
		if err == nil && sizes[e.Object] < e.Offset+e.Length {
			err = fmt.Errorf("%s: %w or too short, so the points that need it can't be restored", series+dataFolder+e.Object, ErrMissing)
		}
	})
	return err
}
