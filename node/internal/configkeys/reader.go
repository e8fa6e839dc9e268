package configkeys

import (
	"context"
	"strings"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/backups/archive"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// HiddenPrefix begins the keys with the cluster's users. They contain hashes of tokens, so readers and histories leave
// them out.
const HiddenPrefix = actors.ReservedPrefix + "access/"

// afterHidden returns a key that doesn't exist, and follows all that are hidden together with a key.
func afterHidden(key string) string {
	if strings.HasPrefix(key, archive.KeyPrefix) {
		return actors.ReservedPrefix + "archive0"
	}
	return actors.ReservedPrefix + "access0"
}

// isHidden also covers the keys of the archives, some of which are secrets.
func isHidden(key string) bool {
	return strings.HasPrefix(key, HiddenPrefix) || strings.HasPrefix(key, archive.KeyPrefix)
}

// A Reader reads keys with a function that has the metadata group answer a query. Its methods return
// the errors of that function. With stale they read from the node's own replica.
type Reader func(context.Context, *consensus.Query) (*consensus.Answer, error)

// Get returns a key. The group refuses one that doesn't exist.
func (read Reader) Get(ctx context.Context, key string, stale bool) (coord.Entry, error) {
	if isHidden(key) {
		key = afterHidden(key)
	}
	answer, err := read(ctx, &consensus.Query{Request: consensus.Pack(&metadata.GetConfig{Key: key}), Stale: stale})
	if err != nil {
		return coord.Entry{}, err
	}
	e, err := consensus.Reply[*metadata.ConfigEntry](answer, nil)
	return entryOf(e), err
}

// List returns a page of keys, without the id of the cluster.
func (read Reader) List(ctx context.Context, q *metadata.ListConfig, stale bool) (coordapi.Page[coord.Entry], error) {
	answer, err := read(ctx, &consensus.Query{Request: consensus.Pack(q), Stale: stale})
	if err != nil {
		return coordapi.Page[coord.Entry]{}, err
	}
	list, err := consensus.Reply[*metadata.ConfigList](answer, nil)
	page := coordapi.Page[coord.Entry]{More: list.GetMore(), Revision: answer.GetIndex()}
	for _, e := range list.GetEntries() {
		if !isHidden(e.GetKey()) {
			page.Entries = append(page.Entries, entryOf(e))
		}
	}
	if page.More && len(page.Entries) == 0 { // callers continue after the last key of a page
		after := afterHidden(list.Entries[len(list.Entries)-1].GetKey())
		return read.List(ctx, &metadata.ListConfig{Prefix: q.GetPrefix(), After: after, Limit: q.GetLimit()}, stale)
	}
	return page, err
}

// All returns the keys with a prefix. Its pages may have different revisions.
func (read Reader) All(ctx context.Context, prefix string) (all []coord.Entry, _ error) {
	for q := (&metadata.ListConfig{Prefix: prefix}); ; q.After = all[len(all)-1].Key {
		page, err := read.List(ctx, q, false)
		all = append(all, page.Entries...)
		if err != nil || !page.More {
			return all, err
		}
	}
}

func entryOf(e *metadata.ConfigEntry) coord.Entry {
	return coord.Entry{Key: e.GetKey(), Value: e.GetValue(), Revision: e.GetRevision(), Lease: e.GetLease()}
}
