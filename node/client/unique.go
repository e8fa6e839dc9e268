package client

import (
	"context"
	"net/url"
	"strconv"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
)

// UniqueIndex is a unique index, in all partitions together.
// For its fields, see [inspection.UniqueIndex].
type UniqueIndex = inspection.UniqueIndex

// UniqueFault is a key whose state doesn't agree with a unique index.
// For its fields, see [inspection.UniqueFault].
type UniqueFault = inspection.UniqueFault

// askUnique sends a request about a unique index.
func askUnique[Out any](ctx context.Context, d Durable, op operation.Of[none, Out], index string, query url.Values) (nothing Out, _ error) {
	if index == "" {
		return nothing, errNoIndex()
	}
	return Invoke(ctx, d.client, op, nil, query, d.kind, index)
}

// Lookup returns the key that has a value in a unique index, or "" if none has. While the index is not ready, it
// fails with CodeUnavailable instead of finding none.
func (d Durable) Lookup(ctx context.Context, index, value string) (key string, _ error) {
	owner, err := askUnique(ctx, d, Operations.GetUniqueOwner(), index, url.Values{"value": {value}})
	if err != nil {
		return "", err
	}
	return owner.Key, nil
}

// Duplicates is a page of the keys that keep a unique index from becoming ready, in the order of their bytes.
// For its fields, see [inspection.Duplicates].
type Duplicates = inspection.Duplicates

// Duplicates returns those after a key: by default up to 100, and at most 1,000.
func (d Durable) Duplicates(ctx context.Context, index, after string, limit int) (*Duplicates, error) {
	return askUnique(ctx, d, Operations.ListDuplicates(), index, url.Values{"after": {after}, "limit": {strconv.Itoa(limit)}})
}

// UniqueCheck is a page of the comparison of a unique index with the states.
// For its fields, see [inspection.UniqueCheck].
type UniqueCheck = inspection.UniqueCheck

// VerifyUnique checks for the next values that their owners have them, and after those for the next keys that they own
// their values. It changes nothing, but locks each key for a moment. after is the Next of the page before.
func (d Durable) VerifyUnique(ctx context.Context, index, after string) (*UniqueCheck, error) {
	return askUnique(ctx, d, Operations.VerifyUnique(), index, url.Values{"after": {after}})
}

// RebuildUnique is [Durable.VerifyUnique], but also corrects the index. Duplicates remain. It is safe to repeat.
func (d Durable) RebuildUnique(ctx context.Context, index, after string) (*UniqueCheck, error) {
	return askUnique(ctx, d, Operations.RebuildUnique(), index, url.Values{"after": {after}})
}

// DropUnique removes a unique index that is IndexMissing, as after a rollback. Its values are released in the
// background. It fails with CodeRefused while the program of a leader has the index.
func (d Durable) DropUnique(ctx context.Context, index string) error {
	if index == "" {
		return errNoIndex()
	}
	return errorOf(Invoke(ctx, d.client, Operations.DropUnique(), nil, nil, d.kind, index))
}
