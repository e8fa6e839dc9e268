package kindclient

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

const (
	// MaxPageEntries is the maximum number of index entries in one page of a query.
	MaxPageEntries = 1000
	// MaxPageBytes is the size after which a page of an app's query ends, even if it has fewer entries than requested.
	MaxPageBytes = 16 << 20
	// firstRound is how many entries Find asks for at first. It is small because many callers only want a few entries.
	// Each further round of Find is four times as large.
	firstRound   = 64
	largestRound = 16 * MaxPageEntries
)

// Query asks for the entries of an index within a span. It is comparable.
type Query struct {
	Kind, Index string
	Version     uint32
	Span        indexes.Span
	Descending  bool
	// StateVersion is the version of the state's type that Span is meant for, or 0 for the leader's version. SkipFailed
	// asks for an answer even if the index lacks keys on which its function has failed.
	StateVersion uint32
	SkipFailed   bool
}

// Hit is an index entry that a query has found, with the state of its key.
type Hit = protocol.IndexHit

// Source gives a query access to the partitions that a kind has at one moment.
type Source struct {
	Partitions []uint32
	// Ask sends each partition its request, and returns their pages. It skips partitions whose request is nil.
	Ask func(requests []*protocol.QueryIndex) ([]*protocol.IndexPage, error)
}

// A Querier calls read with the partitions of a kind, and again if that has failed because of a split.
type Querier func(read func(Source) error) error

// Querier returns a querier for one query of the kind, for use by one goroutine. Only the first round of requests
// passes the node's check for overload, because a later refusal would waste the pages that were read already.
func (k Kind) Querier(ctx context.Context) Querier {
	isAdmitted := false
	return func(read func(Source) error) error {
		_, err := Retry(ctx, &k, func() (struct{}, error) {
			all := k.All()
			return struct{}{}, read(Source{all, func(requests []*protocol.QueryIndex) ([]*protocol.IndexPage, error) {
				round := func() ([]*protocol.IndexPage, error) {
					return gather(k, len(all), func(i int) (*protocol.IndexPage, error) { return k.readPage(ctx, all[i], requests[i]) })
				}
				if isAdmitted || len(all) == 1 { // with one partition, its leader checks for overload
					return round()
				}
				isAdmitted = true
				return k.whenAdmitted(ctx, requests[0].GetName(), round)
			}})
		})
		return err
	}
}

// whenAdmitted waits until this node's router lets a query go to all partitions, and then calls round, which asks them.
// It fails if the kind is overloaded.
func (k Kind) whenAdmitted(ctx context.Context, index string, round func() ([]*protocol.IndexPage, error)) ([]*protocol.IndexPage, error) {
	begin := &protocol.BeginQuery{Kind: k.Name, Index: index, Timeout: max(min(live.Remaining(ctx, timeout), timeout), time.Millisecond)}
	end := &protocol.EndQuery{Query: begin}
	address := actor.NewPID(actors.KindAddressPrefix+k.Name, "")
	defer k.system.Root.Send(address, end)
	answer, err := live.AskWithin(ctx, k.system, address, begin, timeout)
	if err != nil {
		return nil, fmt.Errorf("%w: the query has waited for earlier ones: %w", partition.ErrUnavailable, err)
	}
	if failed, ok := answer.(*partition.Failed); ok {
		return nil, failed.AsError()
	}
	pages, err := round()
	end.Succeeded = err == nil
	return pages, err
}

// gather calls ask for 0 to n-1 at the same time, and returns the first error.
func gather[T any](k Kind, n int, ask func(i int) (T, error)) ([]T, error) {
	waits := make([]func() (T, error), n)
	waits[0] = func() (T, error) { return ask(0) }
	for i := 1; i < n; i++ {
		waits[i] = live.Ahead(k.system, func() (T, error) { return ask(i) })
	}
	answers, faults := make([]T, n), make([]error, n)
	for i, wait := range waits {
		answers[i], faults[i] = wait()
	}
	return answers, cmp.Or(faults...)
}

// readPage reads one page of an index from a partition. It retries while the index is catching up.
func (k Kind) readPage(ctx context.Context, index uint32, m *protocol.QueryIndex) (*protocol.IndexPage, error) {
	if m == nil {
		return nil, nil
	}
	for waited := time.Duration(0); ; waited += splitPause {
		page, err := Read[*protocol.IndexPage](ctx, k, index, m)
		if ReasonOf(err) != protocol.ReasonIndexBehind || waited >= timeout || live.Remaining(ctx, timeout) < 5*splitPause || k.Sleep(ctx, splitPause) != nil {
			return page, err
		}
	}
}

// ReasonOf returns the reason of a request's failure, "" if it has none.
func ReasonOf(err error) string {
	if failed, ok := errors.AsType[*partition.Error](err); ok {
		return failed.Reason
	}
	return ""
}

// Indexes asks all partitions for their indexes.
func (k Kind) Indexes(ctx context.Context) ([]*protocol.IndexList, error) {
	return askAll(ctx, k, &protocol.ListIndexes{}, Read[*protocol.IndexList])
}

// RebuildIndex makes all partitions begin to compute the entries of an index again. It can be repeated.
func (k Kind) RebuildIndex(ctx context.Context, name string) error {
	_, err := askAll(ctx, k, &protocol.RebuildIndex{Name: name}, Change[proto.Message])
	return err
}

// askAll sends a request about indexes to all partitions, and to all again after a split.
func askAll[T any](ctx context.Context, k Kind, request proto.Message, ask func(context.Context, Kind, uint32, proto.Message) (T, error)) ([]T, error) {
	answers, err := Retry(ctx, &k, func() ([]T, error) {
		all := k.All()
		return gather(k, len(all), func(i int) (T, error) { return ask(ctx, k, all[i], request) })
	})
	return answers, err
}

// Progress estimates the percentage of the kind's keys that the fill or rebuild of an index has processed. It is 100
// only once all partitions have finished.
func Progress(lists []*protocol.IndexList, name string, version uint32) int {
	var keys, left uint64
	ended := true
	for _, list := range lists {
		keys += list.GetKeys()
		i := slices.IndexFunc(list.GetIndexes(), func(v *protocol.IndexView) bool {
			return v.GetName() == name && v.GetVersion() == version && !v.GetRemoving()
		})
		if i < 0 {
			left, ended = left+list.GetKeys(), false
		} else if v := list.GetIndexes()[i]; v.GetWalking() {
			left, ended = left+v.GetLeft(), false
		}
	}
	if ended {
		return 100
	}
	return int(min(100*(keys-left)/max(keys, 1), 99))
}

// WithProgress adds the percentage done to err if q has failed because existing keys are still being added to its index.
func (k Kind) WithProgress(ctx context.Context, q Query, err error) error {
	if ReasonOf(err) != protocol.ReasonIndexFilling {
		return err
	}
	lists, unknown := k.Indexes(ctx)
	if unknown != nil {
		return err
	}
	return &partition.Error{Code: partition.CodeUnavailable, Reason: protocol.ReasonIndexFilling,
		Message: fmt.Sprintf("index %q of kind %q is being filled, and is %d%% done: try again later", q.Index, q.Kind, min(Progress(lists, q.Index, q.Version), 99))}
}

func (q Query) request(want protocol.QueryIndex_Want) *protocol.QueryIndex {
	return &protocol.QueryIndex{
		Name: q.Index, Version: q.Version, From: []byte(q.Span.From), To: []byte(q.Span.To), Descending: q.Descending, Want: want,
		StateVersion: q.StateVersion, SkipFailed: q.SkipFailed,
	}
}

// After returns what is left of the query after a position.
func (q Query) After(position []byte) Query {
	q.Span = q.Span.After(string(position), q.Descending)
	return q
}

func (q Query) compare(a, b []byte) int {
	if q.Descending {
		return bytes.Compare(b, a)
	}
	return bytes.Compare(a, b)
}

// round asks each partition once, and returns the query's first entries, at most limit. last is the position after
// which the next round begins, nil at the end. A round keeps no state, so a split between two rounds doesn't matter.
func (querier Querier) round(q Query, want protocol.QueryIndex_Want, limit int) (hits []*Hit, last []byte, _ error) {
	var pages []*protocol.IndexPage
	err := querier(func(s Source) (err error) {
		n, m := len(s.Partitions), q.request(want)
		m.Limit, m.Bytes = uint32(min(limit, limit*3/2/n+6)), uint32(scanBytes/n) //nolint:gosec // both are small
		pages, err = s.Ask(slices.Repeat([]*protocol.QueryIndex{m}, n))
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	for _, page := range pages {
		hits = append(hits, page.GetHits()...)
		if end := page.GetLast(); len(end) > 0 && (last == nil || q.compare(end, last) < 0) {
			last = end
		}
	}
	if len(pages) > 1 { // beyond last, some partition's entries may be missing
		hits = slices.DeleteFunc(hits, func(h *Hit) bool { return last != nil && q.compare(h.GetPosition(), last) > 0 })
		slices.SortFunc(hits, func(a, b *Hit) int { return q.compare(a.GetPosition(), b.GetPosition()) })
	}
	if len(hits) > limit {
		hits, last = hits[:limit], hits[limit-1].GetPosition()
	}
	return hits, last, nil
}

// Find iterates over the entries of a query. An error ends it.
func (querier Querier) Find(q Query) iter.Seq2[*Hit, error] {
	return func(yield func(*Hit, error) bool) {
		for q, limit := q, firstRound; ; limit = min(4*limit, largestRound) {
			hits, last, err := querier.round(q, protocol.QueryIndex_WANT_STATES, limit)
			if err != nil {
				yield(nil, err)
			}
			for _, hit := range hits {
				if !yield(hit, nil) {
					return
				}
			}
			if last == nil {
				return
			}
			q = q.After(last)
		}
	}
}

// Page returns the first entries of a query, and the position after which the next page begins. That is nil
// at the end.
func (querier Querier) Page(q Query, want protocol.QueryIndex_Want, limit, maxBytes int) (all []*Hit, last []byte, _ error) {
	for size := 0; ; q = q.After(last) {
		hits, end, err := querier.round(q, want, limit-len(all))
		if err != nil {
			return nil, nil, err
		}
		for _, hit := range hits {
			size += hit.SizeVT()
		}
		if all, last = append(all, hits...), end; last == nil || len(all) == limit || size >= maxBytes {
			return all, last, nil
		}
	}
}

// Count returns the number of entries of a query.
func (querier Querier) Count(q Query) (count uint64, err error) {
	q.Descending = false
	err = querier(func(s Source) error {
		count = 0 // a retry after a split counts all partitions again
		requests := slices.Repeat([]*protocol.QueryIndex{q.request(protocol.QueryIndex_WANT_COUNT)}, len(s.Partitions))
		for open := len(requests); open > 0; {
			pages, err := s.Ask(requests)
			if err != nil {
				return err
			}
			open = 0
			for i, page := range pages {
				count, requests[i] = count+page.GetCount(), nil
				if last := page.GetLast(); len(last) > 0 {
					requests[i] = q.After(last).request(protocol.QueryIndex_WANT_COUNT)
					open++
				}
			}
		}
		return nil
	})
	return count, err
}

// AsOnePartition answers an index request as if the whole kind were one partition, so that a client
// needn't know about partitions.
func (querier Querier) AsOnePartition(q Query, m *protocol.QueryIndex) (page *protocol.IndexPage, err error) {
	page = &protocol.IndexPage{}
	if m.GetWant() == protocol.QueryIndex_WANT_COUNT {
		page.Count, err = querier.Count(q)
	} else {
		page.Hits, page.Last, err = querier.round(q, protocol.QueryIndex_WANT_STATES, int(min(max(m.GetLimit(), 1), largestRound)))
	}
	return page, err
}

// QueryOf converts a request for one page of an index back to a [Query].
func QueryOf(kind string, m *protocol.QueryIndex) Query {
	return Query{
		Kind: kind, Index: m.GetName(), Version: m.GetVersion(), Span: indexes.Span{From: string(m.GetFrom()), To: string(m.GetTo())},
		Descending: m.GetDescending(), StateVersion: m.GetStateVersion(), SkipFailed: m.GetSkipFailed(),
	}
}

// OnePartition returns a querier that gets all pages from read, as if the kind had a single partition.
func OnePartition(read func(*protocol.QueryIndex) (*protocol.IndexPage, error)) Querier {
	source := Source{Partitions: []uint32{0}, Ask: func(requests []*protocol.QueryIndex) ([]*protocol.IndexPage, error) {
		page, err := read(requests[0])
		return []*protocol.IndexPage{page}, err
	}}
	return func(use func(Source) error) error { return use(source) }
}
