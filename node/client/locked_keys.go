package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
)

// KeyLock says that a key has run its turn of a transaction, and waits for the decision.
// For its fields, see [inspection.KeyLock].
type KeyLock = inspection.KeyLock

// LockMember is a key of a transaction, with its kind.
// For its fields, see [inspection.LockMember].
type LockMember = inspection.LockMember

// KeyLocks is a page of locked keys, in the order of their bytes.
// For its fields, see [inspection.KeyLocks].
type KeyLocks = inspection.KeyLocks

// KeyLockOptions are the options of [Durable.Locks].
type KeyLockOptions struct {
	InDoubt bool   // only those that are
	After   string // the last key of the page before
	Limit   int    // default 100, at most 1,000
}

// Locks returns a page of the keys that transactions have locked.
func (d Durable) Locks(ctx context.Context, o KeyLockOptions) (*KeyLocks, error) {
	return get[KeyLocks](ctx, d.client, d.path+"/locks", url.Values{"in_doubt": {strconv.FormatBool(o.InDoubt)}, "after": {o.After}, "limit": {strconv.Itoa(o.Limit)}})
}

// Commit lets a transaction that is in doubt at a key take effect there, and at the keys before that one. It fails with
// CodeInvalid if the transaction is not in doubt at the key, and with CodeNotFound if it has ended.
func (d Durable) Commit(ctx context.Context, key, transaction string) error {
	return d.decide(ctx, "commit", key, transaction)
}

// Abort is like [Durable.Commit], but leaves those keys as they were.
func (d Durable) Abort(ctx context.Context, key, transaction string) error {
	return d.decide(ctx, "abort", key, transaction)
}

func (d Durable) decide(ctx context.Context, action, key, transaction string) error {
	query := url.Values{"key": {key}, "transaction": {transaction}}
	return d.client.do(ctx, call{method: http.MethodPost, path: d.path + "/locks/" + action, query: query, write: true}, nil)
}
