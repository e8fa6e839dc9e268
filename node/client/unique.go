package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
)

// UniqueIndex is a unique index, in all partitions together.
// For its fields, see [inspection.UniqueIndex].
type UniqueIndex = inspection.UniqueIndex

// UniqueFault is a key whose state doesn't agree with a unique index.
// For its fields, see [inspection.UniqueFault].
type UniqueFault = inspection.UniqueFault

// askUnique sends a request about a unique index.
func askUnique[T any](ctx context.Context, d Durable, method, index, action string, query url.Values) (*T, error) {
	if index == "" {
		return nil, errNoIndex()
	}
	return answerTo[T](ctx, d.client, call{method: method, path: d.path + "/uniques/" + segment(index) + action, query: query, write: method != http.MethodGet})
}

// Lookup returns the key that has a value in a unique index, or "" if none has. While the index is not ready, it
// fails with CodeUnavailable instead of finding none.
func (d Durable) Lookup(ctx context.Context, index, value string) (key string, _ error) {
	owner, err := askUnique[struct {
		Key string `json:"key"`
	}](ctx, d, http.MethodGet, index, "/owner", url.Values{"value": {value}})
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
	return askUnique[Duplicates](ctx, d, http.MethodGet, index, "/duplicates", url.Values{"after": {after}, "limit": {strconv.Itoa(limit)}})
}

// UniqueCheck is a page of the comparison of a unique index with the states.
// For its fields, see [inspection.UniqueCheck].
type UniqueCheck = inspection.UniqueCheck

// VerifyUnique checks for the next values that their owners have them, and after those for the next keys that they own
// their values. It changes nothing, but locks each key for a moment. after is the Next of the page before.
func (d Durable) VerifyUnique(ctx context.Context, index, after string) (*UniqueCheck, error) {
	return askUnique[UniqueCheck](ctx, d, http.MethodGet, index, "/verify", url.Values{"after": {after}})
}

// RebuildUnique is [Durable.VerifyUnique], but also corrects the index. Duplicates remain. It is safe to repeat.
func (d Durable) RebuildUnique(ctx context.Context, index, after string) (*UniqueCheck, error) {
	return askUnique[UniqueCheck](ctx, d, http.MethodPost, index, "/rebuild", url.Values{"after": {after}})
}

// DropUnique removes a unique index that is IndexMissing, as after a rollback. Its values are released in the
// background. It fails with CodeRefused while the program of a leader has the index.
func (d Durable) DropUnique(ctx context.Context, index string) error {
	if index == "" {
		return errNoIndex()
	}
	return d.client.do(ctx, call{method: http.MethodDelete, path: d.path + "/uniques/" + segment(index), write: true}, nil)
}
