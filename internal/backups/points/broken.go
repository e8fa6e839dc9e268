package points

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/hupe1980/rivven-cluster/internal/backups/bucket"
)

// Stored format: a marker is an object in this folder whose name has a span. It lets commands know of
// broken points when the cluster is gone.
const (
	brokenFolder = "/broken/"
	markerName   = "v1-%012d-%012d"
	markerText   = "The restore points with the numbers in this name can't be restored.\n"
)

// Span is a range of tickets that includes both ends. Its JSON is a stored format.
type Span struct {
	From    uint64 `json:"from"`
	Through uint64 `json:"through"`
}

// Span returns the ticket of a point with those of the failed attempts before it, so that the spans of
// successive points touch.
func (n Name) Span() Span { return Span{n.Previous + 1, n.Ticket} }

// Spans is a set of tickets, as ascending spans that don't touch. Its methods leave it unchanged.
type Spans []Span

// Has reports whether the set contains a ticket.
func (s Spans) Has(ticket uint64) bool {
	return slices.ContainsFunc(s, func(one Span) bool { return one.From <= ticket && ticket <= one.Through })
}

// With returns the set with further tickets.
func (s Spans) With(more ...Span) (out Spans) {
	all := slices.Concat(s, more)
	slices.SortFunc(all, func(a, b Span) int { return cmp.Compare(a.From, b.From) })
	for _, next := range all {
		switch last := len(out) - 1; {
		case next.From > next.Through:
		case last >= 0 && next.From <= out[last].Through+1:
			out[last].Through = max(out[last].Through, next.Through)
		default:
			out = append(out, next)
		}
	}
	return out
}

// Without returns the set without some tickets.
func (s Spans) Without(less ...Span) Spans {
	for _, gone := range less {
		var rest Spans
		for _, one := range s {
			if one.From < gone.From {
				rest = append(rest, Span{one.From, min(one.Through, gone.From-1)})
			}
			if one.Through > gone.Through {
				rest = append(rest, Span{max(one.From, gone.Through+1), one.Through})
			}
		}
		s = rest
	}
	return s
}

// Since returns the set without the tickets below one.
func (s Spans) Since(ticket uint64) Spans { return s.Without(Span{0, max(ticket, 1) - 1}) }

// AtMost joins the oldest spans, with the tickets between them, until n spans are left.
func (s Spans) AtMost(n int) Spans {
	if len(s) <= n {
		return s
	}
	return s.With(Span{s[0].From, s[len(s)-n].Through})
}

// String returns a text such as "3 to 7, 12".
func (s Spans) String() string {
	texts := make([]string, len(s))
	for i, one := range s {
		texts[i] = strconv.FormatUint(one.From, 10)
		if one.Through > one.From {
			texts[i] += fmt.Sprint(" to ", one.Through)
		}
	}
	return strings.Join(texts, ", ")
}

func (s Span) marker() string { return fmt.Sprintf(markerName, s.From, s.Through) }

func markers(ctx context.Context, b bucket.Bucket, series string) (all []Span, _ error) {
	objects, err := b.List(ctx, series+brokenFolder, "")
	for _, o := range objects {
		var s Span
		if _, err := fmt.Sscanf(o.Name, markerName, &s.From, &s.Through); err == nil && s.marker() == o.Name {
			all = append(all, s)
		}
	}
	return all, err
}

// Marked returns the points of a series that its cluster has found broken.
func Marked(ctx context.Context, b bucket.Bucket, series string) (Spans, error) {
	all, err := markers(ctx, b, series)
	return Spans(nil).With(all...), err
}

// Mark writes the markers of broken points. It returns the names of all other markers, which the caller
// deletes if it knows that no other point is broken.
func Mark(ctx context.Context, b bucket.Bucket, series string, broken Spans) (others []string, _ error) {
	present, err := markers(ctx, b, series)
	if err != nil {
		return nil, err
	}
	for _, s := range broken {
		if slices.Contains(present, s) {
			continue
		}
		if err := b.Put(ctx, series+brokenFolder+s.marker(), []byte(markerText)); err != nil {
			return nil, err
		}
	}
	for _, s := range present {
		if !slices.Contains(broken, s) {
			others = append(others, series+brokenFolder+s.marker())
		}
	}
	return others, nil
}
