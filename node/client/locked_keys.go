package client

import (
	"context"
	"net/url"
	"strconv"

	"github.com/hupe1980/rivven-cluster/actors/inspection"
	"github.com/hupe1980/rivven-cluster/node/internal/api/operation"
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
	return Invoke(ctx, d.client, Operations.ListLockedKeys(), nil, url.Values{"in_doubt": {strconv.FormatBool(o.InDoubt)}, "after": {o.After}, "limit": {strconv.Itoa(o.Limit)}}, d.kind)
}

// Commit lets a transaction that is in doubt at a key take effect there, and at the keys before that one. It fails with
// CodeInvalid if the transaction is not in doubt at the key, and with CodeNotFound if it has ended.
func (d Durable) Commit(ctx context.Context, key, transaction string) error {
	return d.decide(ctx, Operations.CommitTransaction(), key, transaction)
}

// Abort is like [Durable.Commit], but leaves those keys as they were.
func (d Durable) Abort(ctx context.Context, key, transaction string) error {
	return d.decide(ctx, Operations.AbortTransaction(), key, transaction)
}

func (d Durable) decide(ctx context.Context, op operation.Of[none, none], key, transaction string) error {
	query := url.Values{"key": {key}, "transaction": {transaction}}
	return errorOf(Invoke(ctx, d.client, op, nil, query, d.kind))
}
