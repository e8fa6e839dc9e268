package ringactor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// ErrIndexNotReady means that an index can't answer completely: it is being filled, a leader's program lacks
// it, or its function fails on a stored state. The text says which, and how far a fill has got. It is a case
// of [ErrUnavailable].
var ErrIndexNotReady = errors.New("the index is not ready")

// QueryOption is a part of a query. A query without any has all entries of its index.
type QueryOption struct{ apply func(*query) }

type query struct {
	conditions []indexes.Condition
	descending bool
	cursor     string
	skips      bool
}

func condition(operator indexes.Operator, values ...any) QueryOption {
	return QueryOption{func(q *query) {
		q.conditions = append(q.conditions, indexes.Condition{Operator: operator, Values: values})
	}}
}

// Equal selects the entries that begin with these values. A second Equal is about the values after them.
func Equal(values ...any) QueryOption { return condition(indexes.Equal, values...) }

// AtLeast is a lower bound for the value that follows those of [Equal]. Several values are compared like a
// tuple. Like all bounds, it selects only values of its own type, so no nil is below or above a number.
func AtLeast(values ...any) QueryOption { return condition(indexes.AtLeast, values...) }

// Above is like [AtLeast], without the bound itself.
func Above(values ...any) QueryOption { return condition(indexes.Above, values...) }

// AtMost is like [AtLeast], for an upper bound.
func AtMost(values ...any) QueryOption { return condition(indexes.AtMost, values...) }

// Below is like [AtMost], without the bound itself.
func Below(values ...any) QueryOption { return condition(indexes.Below, values...) }

// StartsWith selects the entries in which the value that follows those of [Equal] is a string with a prefix.
func StartsWith(prefix string) QueryOption { return condition(indexes.StartsWith, prefix) }

// Descending reverses the order of a query.
func Descending() QueryOption { return QueryOption{func(q *query) { q.descending = true }} }

// SkipUnreadable leaves out the keys whose state can't be read, or on which the function of the index fails.
// Without it, a query fails and names such a key, because its result would be incomplete.
func SkipUnreadable() QueryOption { return QueryOption{func(q *query) { q.skips = true }} }

// AfterCursor goes on after [Page.Next] or [Found.Cursor]. An empty cursor is the beginning. A cursor stays
// valid on all nodes and through splits. With another index, version, condition or direction than it was made
// for, the query fails with [ErrInvalid]. Whoever has a cursor can read the values and the key of its entry.
func AfterCursor(cursor string) QueryOption { return QueryOption{func(q *query) { q.cursor = cursor }} }

// Found is a key that a query has found, with the state for which it has the entry.
type Found[S any] struct {
	Key   string
	State *S

	query    *kindclient.Query
	position string
}

// Cursor returns the position after this entry, for [AfterCursor].
func (f Found[S]) Cursor() string {
	if f.query == nil {
		return ""
	}
	return f.query.Cursor([]byte(f.position))
}

// Page is a part of the result of a query.
type Page[S any] struct {
	Found []Found[S]
	// Next is the cursor for the next page, and empty after the last one. The next page may turn out empty.
	Next string
}

// Find iterates over the entries that a query selects, in their order.
//
//	for order, err := range byCustomer.Find(ctx, n, ringactor.Equal("ann"), ringactor.Descending()) {
//
// It sees every change that was answered before it began, but is no snapshot. A key whose entry moves
// meanwhile may appear at the old place, at the new one, at both or at neither. All other keys appear exactly once.
//
// It reads from all partitions, about 4 MiB at a time. An error ends it, such as [ErrIndexNotReady], or
// [ErrUnavailable] if a partition doesn't answer for 10 seconds; continue with [AfterCursor]. Only after
// [ErrUnreadable] does it go on.
func (x *DeclaredIndex[S]) Find(ctx context.Context, n Node, options ...QueryOption) iter.Seq2[Found[S], error] {
	return func(yield func(Found[S], error) bool) {
		r, err := x.begin(ctx, n, options)
		if err != nil {
			yield(Found[S]{}, err)
			return
		}
		for hit, err := range r.querier.Find(r.rest) {
			var found Found[S]
			if err == nil {
				found, err = x.found(r, hit)
			}
			if r.skips(err) {
				continue
			}
			if !yield(found, explainQuery(err)) || endsIteration(err) {
				return
			}
		}
	}
}

// Page returns the first entries of [DeclaredIndex.Find]. size is 1 to 1,000. A page ends early once it has
// 16 MiB, so only an empty Next says that it was the last.
//
//	page, err := byCustomer.Page(ctx, n, 50, ringactor.Equal("ann"), ringactor.AfterCursor(last.Next))
func (x *DeclaredIndex[S]) Page(ctx context.Context, n Node, size int, options ...QueryOption) (Page[S], error) {
	if size < 1 || size > kindclient.MaxPageEntries {
		return Page[S]{}, protocol.Invalid("the page has the size %d, want 1 to %d", size, kindclient.MaxPageEntries)
	}
	r, err := x.begin(ctx, n, options)
	if err != nil {
		return Page[S]{}, err
	}
	hits, last, err := r.querier.Page(r.rest, protocol.QueryIndex_WANT_STATES, size, kindclient.MaxPageBytes)
	if err != nil {
		return Page[S]{}, explainQuery(err)
	}
	page := Page[S]{Found: make([]Found[S], 0, len(hits)), Next: r.whole.Cursor(last)}
	for _, hit := range hits {
		if found, err := x.found(r, hit); err == nil {
			page.Found = append(page.Found, found)
		} else if !r.skips(err) {
			return Page[S]{}, err
		}
	}
	return page, nil
}

// Count returns the number of entries that [DeclaredIndex.Find] would. It reads no states, but its time
// still grows with the result.
func (x *DeclaredIndex[S]) Count(ctx context.Context, n Node, options ...QueryOption) (int, error) {
	r, err := x.begin(ctx, n, options)
	if err != nil {
		return 0, err
	}
	count, err := r.querier.Count(r.rest)
	if err != nil {
		return 0, explainQuery(err)
	}
	return int(count), nil //nolint:gosec // a count
}

// runningQuery is a query with the way to its partitions.
type runningQuery struct {
	whole, rest kindclient.Query // rest is what follows the cursor
	querier     kindclient.Querier
}

func (x *DeclaredIndex[S]) begin(ctx context.Context, n Node, options []QueryOption) (*runningQuery, error) {
	var q query
	for _, option := range options {
		if option.apply != nil {
			option.apply(&q)
		}
	}
	def := x.definition
	span, err := indexes.SpanOf(q.conditions)
	if err = cmp.Or(def.Fault, err); err != nil {
		return nil, protocol.Invalid("index %.100q: %v", def.Name, err)
	}
	r := &runningQuery{whole: kindclient.Query{Kind: x.kind, Index: def.Name, Version: def.Version, Span: span, Descending: q.descending}}
	r.whole.StateVersion, r.whole.SkipFailed = x.declared.StateVersion(), q.skips
	if r.rest, err = r.whole.Continue(q.cursor); err != nil {
		return nil, err
	}
	r.querier, err = backendOf(n).reader().Querier(ctx, r.whole)
	return r, err
}

func (r *runningQuery) skips(err error) bool {
	return r.whole.SkipFailed && errors.Is(err, ErrUnreadable)
}

func explainQuery(err error) error {
	switch kindclient.ReasonOf(err) {
	case protocol.ReasonIndexUnknown, protocol.ReasonIndexFilling, protocol.ReasonIndexBehind, protocol.ReasonIndexFailing:
		return fmt.Errorf("%w: %w", ErrIndexNotReady, err)
	}
	return err
}

func (x *DeclaredIndex[S]) found(r *runningQuery, hit *kindclient.Hit) (Found[S], error) {
	position := string(hit.GetPosition())
	found := Found[S]{Key: indexes.KeyAt(position), query: &r.whole, position: position}
	state, err := x.decode(hit.GetState())
	if err != nil {
		return found, unreadable(found.Key, err)
	}
	found.State = state
	return found, nil
}
