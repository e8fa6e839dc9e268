package kindadmin

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/fronts/kindclient"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/state/indexes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// indexTally adds up what the partitions say of one version of an index.
type indexTally struct {
	inspection.Index

	// These count the partitions whose leader's program declares the index, that have added all existing keys to it,
	// that are going through their keys to fill or rebuild it, and that are removing it.
	declared, filled, walking, removing int
}

// Indexes lists the indexes that a partition stores or that its leader's program declares, by name and version.
func (k Kind) Indexes(ctx context.Context) (*inspection.Indexes, error) {
	out, _, err := k.sortedIndexes(ctx)
	if err != nil {
		return nil, err
	}
	out.Uniques, err = k.Uniques(ctx)
	return out, err
}

// sortedIndexes lists the kind's indexes, without the unique indexes. It also returns the highest version of the
// state's type in any leader's program.
func (k Kind) sortedIndexes(ctx context.Context) (_ *inspection.Indexes, stateVersion uint32, _ error) {
	lists, err := k.reach.Indexes(ctx)
	if err != nil {
		return nil, 0, err
	}
	out := &inspection.Indexes{Indexes: []inspection.Index{}}
	for _, list := range lists {
		stateVersion = max(stateVersion, list.GetStateVersion())
	}
	var tallies []indexTally
	for _, list := range lists {
		out.ExpireAfterMs = max(out.ExpireAfterMs, list.GetExpireAfterMs())
		for _, view := range list.GetIndexes() {
			added := indexTally{Index: inspection.Index{Name: view.GetName(), Version: view.GetVersion()}}
			i, found := slices.BinarySearchFunc(tallies, added, func(a, b indexTally) int {
				return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(a.Version, b.Version))
			})
			if !found {
				tallies = slices.Insert(tallies, i, added)
			}
			view.Declared = view.GetDeclared() && cmp.Or(list.GetStateVersion(), stateVersion) == stateVersion
			tallies[i].add(view)
		}
	}
	for _, x := range tallies {
		x.State, x.Percent = x.state(len(lists)), kindclient.Progress(lists, x.Name, x.Version)
		out.Indexes = append(out.Indexes, x.Index)
	}
	return out, stateVersion, nil
}

func (x *indexTally) add(view *protocol.IndexView) {
	if view.GetRemoving() {
		x.removing++
		return
	}
	x.StaleKeys, x.FailedKeys = x.StaleKeys+view.GetStale(), x.FailedKeys+view.GetFailed()
	if view.GetDeclared() {
		x.declared++
	}
	if view.GetFilled() {
		x.filled++
	}
	if view.GetWalking() {
		x.walking++
	}
}

// state sums up the partitions' reports as one state of the index, the one that matters most to an operator.
func (x *indexTally) state(partitions int) inspection.IndexState {
	switch {
	case x.declared == 0 && x.removing > 0:
		return inspection.IndexRemoving
	case x.declared == 0:
		return inspection.IndexUnused
	case x.declared < partitions:
		return inspection.IndexPartlyDeployed
	case x.FailedKeys > 0:
		return inspection.IndexFailing
	case x.filled < partitions:
		return inspection.IndexFilling
	case x.StaleKeys > 0:
		return inspection.IndexCatchingUp
	case x.walking > 0:
		return inspection.IndexRebuilding
	}
	return inspection.IndexReady
}

// isUndeclared reports whether the programs of all leaders lack an index.
func isUndeclared(x inspection.Index) bool {
	return x.State == inspection.IndexUnused || x.State == inspection.IndexRemoving
}

// IndexQuery is a query as an operator has typed it.
type IndexQuery struct {
	k          Kind
	name       string
	parameters url.Values
	descending bool
}

// Query prepares a query of an index, in the newest version that a leader's program declares. The URL parameters
// contain the conditions, and the cursor as "after".
func (k Kind) Query(name string, parameters url.Values, descending bool) IndexQuery {
	return IndexQuery{k, name, parameters, descending}
}

// newest returns the query for all entries of the index's newest version.
func (q IndexQuery) newest(ctx context.Context) (whole kindclient.Query, _ error) {
	all, stateVersion, err := q.k.sortedIndexes(ctx)
	if err != nil {
		return whole, err
	}
	whole = kindclient.Query{Kind: q.k.reach.Name, Index: q.name, Descending: q.descending}
	var names []string
	for _, x := range slices.DeleteFunc(all.Indexes, isUndeclared) {
		if names = append(names, x.Name); x.Name == q.name {
			whole.Version, whole.StateVersion = x.Version, stateVersion
		}
	}
	if whole.Version == 0 && q.k.checkUnique(ctx, q.name) == nil {
		return whole, invalid(`the index %q is unique, and so has no order: find the key of a value with "rivven-node indexes lookup"`, q.name)
	}
	if whole.Version == 0 {
		return whole, &partition.Error{Code: partition.CodeNotFound, Reason: protocol.ReasonIndexUnknown,
			Message: fmt.Sprintf("kind %s has no index %.100q; its indexes: %s", whole.Kind, q.name, cmp.Or(strings.Join(slices.Compact(names), ", "), "none"))}
	}
	return whole, nil
}

// open parses the query. It returns the whole query, and the part that is left after its cursor.
func (q IndexQuery) open(ctx context.Context) (whole, rest kindclient.Query, _ *bounds, err error) {
	if whole, err = q.newest(ctx); err != nil {
		return whole, rest, nil, err
	}
	b, cursor := q.newBounds(ctx, whole)
	if whole.Span, err = b.span(q.parameters); err != nil {
		return whole, rest, nil, q.k.reach.WithProgress(ctx, whole, err)
	}
	rest, err = whole.Continue(cursor)
	return whole, rest, b, err
}

// Entries returns the next page of index entries that match the query, with the states of their keys.
func (q IndexQuery) Entries(ctx context.Context, limit uint32) (*inspection.IndexEntries, error) {
	whole, rest, b, err := q.open(ctx)
	if err != nil {
		return nil, err
	}
	hits, last, err := b.querier.Page(rest, protocol.QueryIndex_WANT_JSON, int(pageLimit(limit)), pageBytes)
	if err != nil {
		return nil, q.k.reach.WithProgress(ctx, whole, err)
	}
	return &inspection.IndexEntries{Entries: listOf(hits, entryOf), Next: b.cursor(whole.Cursor(last))}, nil
}

func entryOf(hit *kindclient.Hit) inspection.IndexEntry {
	position := string(hit.GetPosition())
	return inspection.IndexEntry{Key: indexes.KeyAt(position), Values: indexes.ShownAt(position), State: payloadOf(hit.GetShown())}
}

// Count returns how many index entries match the query, regardless of its cursor.
func (q IndexQuery) Count(ctx context.Context) (*IndexCount, error) {
	whole, _, b, err := q.open(ctx)
	if err != nil {
		return nil, err
	}
	count, err := b.querier.Count(whole)
	if err != nil {
		return nil, q.k.reach.WithProgress(ctx, whole, err)
	}
	return &IndexCount{Count: count}, nil
}

// VerifyIndex checks the next page of keys, and reports those whose index entries don't match their states.
func (k Kind) VerifyIndex(ctx context.Context, name, cursor string) (*inspection.IndexVerified, error) {
	at, err := k.bookmarkOf(cursor)
	if err = cmp.Or(err, checkText("index", name)); err != nil {
		return nil, err
	}
	out := &inspection.IndexVerified{Faults: []inspection.IndexFault{}}
	for asked := 0; at != nil && asked < pageRequests && len(out.Faults) < defaultLimit; asked++ {
		step, err := askAt(ctx, &k, at, func(from *protocol.Bookmark) (*protocol.IndexVerified, error) {
			return kindclient.Read[*protocol.IndexVerified](ctx, k.reach, from.GetPartition(), &protocol.VerifyIndex{Name: name, After: from.GetKey()})
		})
		if err != nil {
			return nil, err
		}
		out.Keys += step.GetKeys()
		for _, fault := range step.GetFaults() {
			out.Faults = append(out.Faults, inspection.IndexFault{Key: fault.GetKey(), Problem: fault.GetProblem()})
		}
		var next *protocol.Bookmark
		if step.GetLast() != "" {
			next = &protocol.Bookmark{Key: step.GetLast()}
		}
		at = k.advance(at, next)
	}
	out.Next = cursorOf(at)
	return out, nil
}

// RebuildIndex makes all partitions begin to compute the entries of an index again. It can be repeated.
func (k Kind) RebuildIndex(ctx context.Context, name string) error {
	if err := checkText("index", name); err != nil {
		return err
	}
	return k.reach.RebuildIndex(ctx, name)
}

// expiryOf returns when a key expires unless it changes, nil if it doesn't.
func (k Kind) expiryOf(ctx context.Context, key string) (*time.Time, error) {
	list, err := readAt[*protocol.IndexList](ctx, &k, key, &protocol.ListIndexes{Key: key})
	if list.GetKeyExpiresMs() == 0 {
		return nil, err
	}
	return new(timeOf(list.GetKeyExpiresMs())), nil
}
