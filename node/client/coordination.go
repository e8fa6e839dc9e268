package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

// Coordination returns transactions, watches, leases, locks, semaphores and elections, as an app
// gets them from its node. An error of a request matches both one of package coord and a [Code].
// A token that is refused is coord.ErrInvalid.
func (c *Client) Coordination() *coord.Client { return coord.New(backend{c}, coordapi.RealTime{}) }

// backend implements coordapi.Backend with HTTP.
type backend struct{ *Client }

func (b backend) Get(ctx context.Context, key string) (coord.Entry, error) {
	entry, err := b.GetConfig(ctx, key)
	if err != nil {
		return coord.Entry{}, coordError(err)
	}
	return coord.Entry(*entry), nil
}

func (b backend) List(ctx context.Context, prefix, after string, limit int) (coordapi.Page[coord.Entry], error) {
	list, err := b.ListConfig(ctx, ListOptions{Prefix: prefix, After: after, Limit: limit})
	if err != nil {
		return coordapi.Page[coord.Entry]{}, coordError(err)
	}
	page := coordapi.Page[coord.Entry]{More: list.More, Revision: list.Revision, Cluster: list.Cluster}
	for _, entry := range list.Entries {
		page.Entries = append(page.Entries, coord.Entry(entry))
	}
	return page, nil
}

func (b backend) Changes(ctx context.Context, r coordapi.ChangesRequest) (coordapi.Changes[coord.Update], error) {
	query := url.Values{"prefix": {r.Prefix}, "after": {decimal(r.After)}, "until": {decimal(r.Until)}}
	changes, err := prepare(Operations.GetChanges(), nil, query).waiting(r.Wait).send(ctx, b.Client)
	if err != nil {
		return coordapi.Changes[coord.Update]{}, coordError(err)
	}
	return changes.Decode()
}

func (b backend) Txn(ctx context.Context, t coord.Txn) (coordapi.TxnResult, error) {
	body, err := coordwire.EncodeTxn(t)
	if err != nil {
		return coordapi.TxnResult{}, coordError(&Error{Code: CodeInvalid, Message: err.Error()})
	}
	r := prepare(Operations.ApplyTxn(), &body, nil)
	r.shared.field = txnField
	result, err := r.send(ctx, b.Client)
	if err != nil {
		return coordapi.TxnResult{}, coordError(err)
	}
	return coordapi.TxnResult(*result), nil
}

func (b backend) Grant(ctx context.Context, r coordapi.GrantRequest) (uint64, error) {
	id, err := b.Leases().Grant(ctx, r.TTL, r.Name)
	return id, coordError(err)
}

func (b backend) KeepAlive(ctx context.Context, lease uint64) (time.Duration, error) {
	ttl, err := b.Leases().KeepAlive(ctx, lease)
	return ttl, coordError(err)
}

func (b backend) Revoke(ctx context.Context, lease uint64) error {
	r := prepare(Operations.RevokeLease(), nil, nil, decimal(lease))
	r.repeatable = true // its holder doesn't mind which attempt has ended the lease
	return coordError(errorOf(r.send(ctx, b.Client)))
}

func (b backend) Acquire(ctx context.Context, r coordapi.AcquireRequest) (uint64, error) {
	body := coordwire.Acquire{Lease: r.Lease, Number: r.Number, Limit: r.Limit, Value: coordwire.EncodeOptional(r.Value), Try: r.Try}
	acquired, err := prepare(Operations.AcquireLock(), &body, url.Values{}, r.Lock).waiting(r.Wait).send(ctx, b.Client)
	if err != nil {
		return 0, coordError(err)
	}
	return acquired.Token, nil
}

func (b backend) Release(ctx context.Context, c coordapi.ClaimID) error {
	query := url.Values{"lease": {decimal(c.Lease)}, "number": {decimal(c.Number)}}
	r := prepare(Operations.ReleaseLock(), nil, query, c.Lock)
	r.repeatable = true
	return coordError(errorOf(r.send(ctx, b.Client)))
}

func (b backend) Lock(ctx context.Context, r coordapi.LockRequest) (coordapi.LockInfo, error) {
	query := url.Values{"token": {decimal(r.Token)}}
	lock, err := prepare(Operations.GetLock(), nil, query, r.Name).waiting(r.Wait).send(ctx, b.Client)
	if err != nil {
		return coordapi.LockInfo{}, coordError(err)
	}
	return coordapi.LockInfo{Name: lock.Name, Limit: lock.Limit, Holders: claimsOf(lock.Holders), Waiters: claimsOf(lock.Waiters), Claims: lock.ClaimCount}, nil
}

func claimsOf(claims []Claim) (out []coordapi.Claim) {
	for _, c := range claims {
		out = append(out, coordapi.Claim{ClaimID: coordapi.ClaimID{Lock: c.Lock, Lease: c.Lease, Number: c.Number}, Value: c.Value, Token: c.Token})
	}
	return out
}

// waiting returns the call as one that the node may hold back for d.
func (r prepared[Out]) waiting(d time.Duration) prepared[Out] {
	if r.wait = d; d > 0 {
		r.isPoll = true
		r.query.Set("wait_ms", strconv.FormatInt(d.Milliseconds(), 10))
	}
	return r
}

// coordFailure is an *Error that also matches an error of package coord.
type coordFailure struct {
	failure *Error
	sort    error
}

func (e *coordFailure) Error() string   { return e.failure.Error() }
func (e *coordFailure) Unwrap() []error { return []error{e.sort, e.failure} }

func coordError(err error) error {
	failure, ok := errors.AsType[*Error](err)
	if !ok {
		return err
	}
	return &coordFailure{failure: failure, sort: sortOf(failure)}
}

func sortOf(e *Error) error {
	switch {
	case e.Code == CodeConditionFailed && e.Condition != nil:
		return &coord.ConditionError{Index: *e.Condition, Message: e.Message}
	case errors.Is(e, errUnknownRoute):
		return coordapi.ErrUnsupported
	case e.Code.isTemporary(), e.Code == CodeTimeout:
		return coordapi.ErrUnavailable
	}
	for _, known := range coordwire.Codes {
		if known.Code == string(e.Code) {
			return known.Error
		}
	}
	if e.Status >= http.StatusInternalServerError {
		return coordapi.ErrUnknownOutcome
	}
	return coordapi.ErrInvalid
}
