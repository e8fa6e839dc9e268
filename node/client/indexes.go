package client

import (
	"context"
	"net/url"
	"strconv"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
)

// Indexes describes the indexes of a kind.
// For its fields, see [inspection.Indexes].
type Indexes = inspection.Indexes

// Index is one version of an index, in all partitions together.
// For its fields, see [inspection.Index].
type Index = inspection.Index

// IndexState says whether an index answers queries, and if not, why.
type IndexState = inspection.IndexState

// The states of an index.
const (
	IndexReady          = inspection.IndexReady
	IndexRebuilding     = inspection.IndexRebuilding     // it answers meanwhile
	IndexCatchingUp     = inspection.IndexCatchingUp     // with stale keys; queries wait for that
	IndexFilling        = inspection.IndexFilling        // it is new, or has a new version
	IndexFailing        = inspection.IndexFailing        // its function fails on stored states
	IndexPartlyDeployed = inspection.IndexPartlyDeployed // the programs of some leaders lack it
	IndexUnused         = inspection.IndexUnused         // those of all do, so it is removed within an hour
	IndexRemoving       = inspection.IndexRemoving

	// Only a unique index has these two.
	IndexFailed  = inspection.IndexFailed  // keys have the same value
	IndexMissing = inspection.IndexMissing // the programs of all leaders lack it, so they refuse changes
)

// Indexes lists the indexes of the kind.
func (d Durable) Indexes(ctx context.Context) (*Indexes, error) {
	return Invoke(ctx, d.client, Operations.ListIndexes(), nil, nil, d.kind)
}

// IndexQuery selects entries of an index, like the options of a query in package ringactor.
//
// Its values are texts, which are read as the types that the index holds, or refused. Numbers and bools are as in JSON,
// times as in RFC 3339 or as a day, and null is nil. Use strconv.Quote for any string that comes from outside.
type IndexQuery struct {
	Equal                         []string // the first values
	AtLeast, Above, AtMost, Below []string // bounds for the values after those
	StartsWith                    string   // a prefix of the string after those, without quotes
	Descending                    bool

	After string // the Next of the page before
	Limit int    // default 100, and at most 1,000
}

func (q IndexQuery) conditions() url.Values {
	query := url.Values{"equal": q.Equal, "at_least": q.AtLeast, "above": q.Above, "at_most": q.AtMost, "below": q.Below}
	if q.StartsWith != "" {
		query.Set("starts_with", q.StartsWith)
	}
	return query
}

// IndexEntries is a page of a query.
// For its fields, see [inspection.IndexEntries].
type IndexEntries = inspection.IndexEntries

// IndexEntry is an entry of an index, with the state of its key.
// For its fields, see [inspection.IndexEntry].
type IndexEntry = inspection.IndexEntry

func errNoIndex() error { return &Error{Code: CodeInvalid, Message: "the name of the index is empty"} }

// Query returns a page of the newest version of an index. It fails with CodeNotFound if no leader's program
// has the index, and with CodeUnavailable while that is not ready.
func (d Durable) Query(ctx context.Context, index string, q IndexQuery) (*IndexEntries, error) {
	if index == "" {
		return nil, errNoIndex()
	}
	query := q.conditions()
	query.Set("descending", strconv.FormatBool(q.Descending))
	query.Set("after", q.After)
	query.Set("limit", strconv.Itoa(q.Limit))
	return Invoke(ctx, d.client, Operations.QueryIndex(), nil, query, d.kind, index)
}

// Count returns the number of entries on all pages of a query.
func (d Durable) Count(ctx context.Context, index string, q IndexQuery) (uint64, error) {
	if index == "" {
		return 0, errNoIndex()
	}
	answer, err := Invoke(ctx, d.client, Operations.CountIndex(), nil, q.conditions(), d.kind, index)
	if err != nil {
		return 0, err
	}
	return answer.Count, nil
}

// IndexVerified is a page of a verification.
// For its fields, see [inspection.IndexVerified].
type IndexVerified = inspection.IndexVerified

// IndexFault is a key whose entries don't fit its state, or on whose state the function of the index fails.
// For its fields, see [inspection.IndexFault].
type IndexFault = inspection.IndexFault

// VerifyIndex lets the leaders compute the entries of the next keys again, and compare them with the stored
// ones. It changes nothing. after is the Next of the page before.
func (d Durable) VerifyIndex(ctx context.Context, index, after string) (*IndexVerified, error) {
	if index == "" {
		return nil, errNoIndex()
	}
	return Invoke(ctx, d.client, Operations.VerifyIndex(), nil, url.Values{"after": {after}}, d.kind, index)
}

// RebuildIndex lets the leaders replace all entries of an index in the background. The index goes on
// answering, and [Durable.Indexes] shows the progress. It is safe to repeat.
func (d Durable) RebuildIndex(ctx context.Context, index string) error {
	if index == "" {
		return errNoIndex()
	}
	return errorOf(Invoke(ctx, d.client, Operations.RebuildIndex(), nil, nil, d.kind, index))
}
