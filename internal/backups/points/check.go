package points

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

// IsLoss reports whether an error says that the bucket has lost something, and not just that a request failed.
func IsLoss(err error) bool { return errors.Is(err, ErrMissing) || errors.Is(err, ErrDamaged) }

// Kept returns the lineage that ends with a point. That point has the size 0 if its manifest is gone.
func Kept(ctx context.Context, b bucket.Bucket, series string, newest Name) ([]Point, error) {
	manifests, err := Manifests(ctx, b, series, newest.Oldest)
	if err != nil {
		return nil, err
	}
	last := Point{Series: series, Name: newest}
	if i, found := search(manifests, newest.Ticket); found {
		last = manifests[i]
	}
	return Lineage(append(before(manifests, newest.Ticket), last)), nil
}

// Gaps returns the tickets of points that should be in a lineage, and whose manifests are gone.
func Gaps(kept []Point) (gaps Spans) {
	if len(kept) == 0 {
		return nil
	}
	from := max(kept[len(kept)-1].Oldest, 1)
	for _, p := range kept {
		if from <= p.Previous {
			gaps = append(gaps, Span{from, p.Previous})
		}
		from = p.Ticket + 1
	}
	return gaps
}

// Checker compares all that points need with the checksums in their manifests. These cover the stored
// bytes, so it needs no key. It makes one request at a time.
//
// It remembers the extents of the last point. An extent that two points need is also needed by all
// between them, so it is read once if the points are checked in their order, or in reverse.
type Checker struct {
	Bucket bucket.Bucket

	known map[Extent]error // nil for an extent that is intact
}

// Verdict is the result of checking a point.
type Verdict struct {
	// Loss says why the point can't be restored, and is nil if it is intact.
	Loss error
	// NewLoss says that it has lost an extent that the point which was checked before it doesn't need.
	NewLoss bool
}

// Check returns an error only if it can't tell whether the point is intact.
func (c *Checker) Check(ctx context.Context, p Point) (v Verdict, _ error) {
	r, err := Open(ctx, c.Bucket, p)
	if IsLoss(err) {
		return Verdict{Loss: err}, nil
	}
	if err != nil {
		return v, err
	}
	known, unread := map[Extent]error{}, map[string][]Extent{}
	r.extents(func(e Extent) {
		if loss, ok := c.known[e]; ok {
			known[e] = loss
		} else {
			unread[e.Object] = append(unread[e.Object], e)
		}
	})
	for _, object := range slices.Sorted(maps.Keys(unread)) {
		name, extents := p.Series+dataFolder+object, unread[object]
		slices.SortFunc(extents, func(a, b Extent) int { return cmp.Compare(a.Offset, b.Offset) })
		for len(extents) > 0 {
			run := adjacent(extents)
			first, last := run[0], run[len(run)-1]
			data, err := get(ctx, c.Bucket, name, first.Offset, last.end()-first.Offset)
			if err != nil && !IsLoss(err) {
				return v, err
			}
			for _, e := range run {
				n := min(e.Length, int64(len(data)))
				known[e], data = cmp.Or(err, e.verify(name, data[:n])), data[n:]
				v.NewLoss = v.NewLoss || known[e] != nil
			}
			extents = extents[len(run):]
		}
	}
	c.known = known
	_, ofLogs := c.LossInLogs(r.Manifest)
	v.Loss = cmp.Or(c.LossIn(r.Manifest), ofLogs)
	return v, nil
}

// adjacent returns the first extents that one request can read.
func adjacent(extents []Extent) []Extent {
	n := 1
	for n < len(extents) && extents[n].Offset == extents[n-1].end() {
		n++
	}
	return extents[:n]
}

// LossIn returns the first loss of the point that was checked last which the chains of a manifest share, or nil.
func (c *Checker) LossIn(m *Manifest) (loss error) {
	m.chainExtents(func(e Extent) { loss = cmp.Or(loss, c.known[e]) })
	return loss
}

// LossInLogs is [Checker.LossIn] for the logs of topics. It also returns all objects that are affected.
func (c *Checker) LossInLogs(m *Manifest) (objects []string, first error) {
	for _, l := range withNext(m.Logs) {
		for i, e := range l.Extents {
			loss := c.known[e.Extent]
			if loss == nil {
				continue
			}
			if first == nil {
				first = fmt.Errorf("%v: %w", l.Key, l.lossAt(i, loss))
			}
			objects = append(objects, e.Object)
		}
	}
	slices.Sort(objects)
	return slices.Compact(objects), first
}

// probes is the number of objects that Probe tries.
const probes = 4

// Probe reads one byte from each of a few objects of the point's chains, and returns the first error. It always
// tries the oldest, because the rules of a bucket go by age. The point's random token picks the others.
func (r *Reader) Probe(ctx context.Context) error { return r.probe(ctx, r.chainExtents) }

// ProbeLogs is [Reader.Probe] for the logs of topics.
func (r *Reader) ProbeLogs(ctx context.Context) error { return r.probe(ctx, r.logExtents) }

func (r *Reader) probe(ctx context.Context, extents func(visit func(Extent))) error {
	ends := map[string]int64{}
	extents(func(e Extent) { ends[e.Object] = max(ends[e.Object], e.end()) })
	objects := slices.Sorted(maps.Keys(ends))
	for i := range min(probes, len(objects)) {
		object := objects[0]
		if i > 0 {
			object = objects[1+(r.Point.Token+uint64(i))%uint64(len(objects)-1)]
		}
		name := r.Point.Series + dataFolder + object
		data, err := get(ctx, r.bucket, name, ends[object]-1, 1)
		if err != nil {
			return err
		}
		if len(data) == 0 {
			return fmt.Errorf("%s: %w: it is too short", name, ErrDamaged)
		}
	}
	return nil
}
