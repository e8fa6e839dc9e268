package points

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

// OldestKept returns the lowest ticket that stays with a new point, given the manifests before that. A
// point expires once its successor is older than keep, so the state of any moment within that time can be
// restored, and the newest point always stays. That includes points that are missing here, or are at an
// earlier destination.
func OldestKept(manifests []Point, next Name, keep time.Duration) uint64 {
	oldest := next.Oldest
	kept := Lineage(append(before(manifests, next.Ticket), Point{Name: next}))
	for i, p := range kept {
		if p.Skips && i > 0 { // the predecessor's own successor is gone, and was hardly younger
			p.Elapsed = kept[i-1].Elapsed
		}
		if next.Elapsed-p.Elapsed >= keep {
			oldest = p.Ticket
		}
	}
	return oldest
}

func before(manifests []Point, ticket uint64) []Point {
	return slices.DeleteFunc(slices.Clone(manifests), func(p Point) bool { return p.Ticket >= ticket })
}

// Sweep deletes all that is older than a point and that neither it nor the points that it keeps need.
// Call it only once every later attempt is sure to see that point. It may then run beside them.
//
// It returns the points for which its listings suggest a loss. A [Checker] can tell for sure.
func Sweep(ctx context.Context, b bucket.Bucket, newest Point, m *Manifest) (doubtful Spans, err error) {
	manifests, err := Manifests(ctx, b, newest.Series, 0)
	if err != nil {
		return nil, err
	}
	objects, err := b.List(ctx, newest.Series+dataFolder, "")
	if err != nil {
		return nil, err
	}
	manifests = before(manifests, newest.Ticket)
	kept := Lineage(append(slices.Clip(manifests), newest))
	stock := takeStock(kept, objects)
	stock.need(newest, m)
	for i, p := range kept[:len(kept)-1] {
		if i > 0 && p.Previous == kept[i-1].Ticket && !p.Skips {
			continue
		}
		switch first, err := Open(ctx, b, p); { // no predecessor says what it needs
		case IsLoss(err):
			stock.doubt(p)
			objects = nil // they all stay until the point has expired
		case err != nil:
			return nil, err
		default:
			stock.need(p, first.Manifest)
		}
	}
	if i, found := search(manifests, newest.Outlived()); found {
		complete, err := Open(ctx, b, manifests[i])
		if err != nil && !IsLoss(err) {
			return nil, err
		}
		if err == nil {
			complete.extents(func(e Extent) { stock.needed[e.Object] = true })
		}
	}
	var expired, unused []string
	for _, p := range manifests {
		if _, found := search(kept, p.Ticket); !found && p.Ticket != newest.Outlived() {
			expired = append(expired, p.path())
		}
	}
	for _, o := range objects {
		if ticket, ok := ticketOf(o.Name); ok && !stock.needed[o.Name] && !mayBeNeeded(kept, ticket) {
			unused = append(unused, newest.Series+dataFolder+o.Name)
		}
	}
	for _, names := range [][]string{expired, unused} { // no manifest outlasts its objects
		if len(names) > 0 && err == nil {
			err = b.Delete(ctx, names)
		}
	}
	return Gaps(kept).With(stock.doubtful...), err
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

// stock compares a listing of objects with what points need.
type stock struct {
	sizes    map[string]int64
	needed   map[string]bool
	doubtful []Span
}

// takeStock doubts the points that have no object of their own, because each adds to the metadata's chain.
func takeStock(kept []Point, objects []bucket.Object) *stock {
	s, tickets := &stock{sizes: make(map[string]int64, len(objects)), needed: map[string]bool{}}, map[uint64]bool{}
	for _, o := range objects {
		ticket, _ := ticketOf(o.Name)
		s.sizes[o.Name], tickets[ticket] = o.Size, true
	}
	for _, p := range kept {
		if !tickets[p.Ticket] {
			s.doubt(p)
		}
	}
	return s
}

func (s *stock) doubt(p Point) { s.doubtful = append(s.doubtful, p.Span()) }

func (s *stock) need(p Point, m *Manifest) {
	whole := true
	m.extents(func(e Extent) { s.needed[e.Object], whole = true, whole && s.sizes[e.Object] >= e.end() })
	if !whole {
		s.doubt(p)
	}
}
