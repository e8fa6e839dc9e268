package admin

import (
	"context"
	"errors"
	"net/http"
	"strconv"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

func (s coordHandlers) listLocks(_ http.ResponseWriter, r *http.Request) (*client.LockList, error) {
	p, err := pageOf(r)
	if err == nil {
		err = scopeOf(r).check(p.prefix)
	}
	if err != nil {
		return nil, err
	}
	locks, more, err := s.service.Locks(r.Context(), p.prefix, p.after, int(min(p.limit, maxPage)))
	if err != nil {
		return nil, err
	}
	out := client.LockList{Locks: make([]client.Lock, len(locks)), More: more}
	for i, lock := range locks {
		out.Locks[i] = lockOf(lock)
	}
	return &out, nil
}

func (s coordHandlers) getLock(w http.ResponseWriter, r *http.Request) (*client.Lock, error) {
	q := parametersOf(r)
	request := coordapi.LockRequest{Name: r.PathValue("name"), Token: q.number("token", 64), Wait: q.wait()}
	if q.err != nil {
		return nil, q.err
	}
	if err := scopeOf(r).check(request.Name); err != nil {
		return nil, err
	}
	var lock coordapi.LockInfo
	if err := s.server().poll(w, r, request.Wait, func(ctx context.Context) (err error) {
		lock, err = s.service.Lock(ctx, request)
		return err
	}); err != nil {
		return nil, err
	}
	return new(lockOf(lock)), nil
}

func (s coordHandlers) acquire(w http.ResponseWriter, r *http.Request, decode func(*coordwire.Acquire) error) (*coordwire.Acquired, error) {
	var in coordwire.Acquire
	if err := decode(&in); err != nil {
		return nil, err
	}
	value, err := in.DecodeOptional()
	if err != nil {
		return nil, invalid("body: %v", err)
	}
	q := parametersOf(r)
	request := coordapi.AcquireRequest{
		ClaimID: coordapi.ClaimID{Lock: r.PathValue("name"), Lease: in.Lease, Number: in.Number},
		Limit:   in.Limit, Value: value, Try: in.Try, Wait: q.wait(),
	}
	switch {
	case q.err != nil:
		return nil, q.err
	case in.Lease == 0:
		return nil, invalid(`body lacks "lease": POST %s grants one`, leasesPath)
	case in.Try:
		request.Wait = 0
	}
	auditDetail(r, func() string { return "lease " + strconv.FormatUint(in.Lease, 10) })
	if err := scopeOf(r).check(request.Lock); err != nil {
		return nil, err
	}
	var out coordwire.Acquired
	err = s.server().poll(w, r, request.Wait, func(ctx context.Context) (err error) {
		if err = s.checkOwner(ctx, scopeOf(r), in.Lease); err == nil {
			out.Token, err = s.service.Acquire(ctx, request)
		}
		return err
	})
	if err != nil && !errors.Is(err, client.CodeShuttingDown) { // that code would deny that the claim may be queued
		return nil, err
	}
	return &out, nil
}

func (s coordHandlers) release(_ http.ResponseWriter, r *http.Request) (none, error) {
	q := parametersOf(r)
	claim := coordapi.ClaimID{Lock: r.PathValue("name"), Lease: q.required("lease", 64), Number: q.number("number", 64)}
	if q.err != nil {
		return nil, q.err
	}
	allowed := scopeOf(r)
	err := allowed.check(claim.Lock)
	if err == nil {
		err = s.checkOwner(r.Context(), allowed, claim.Lease)
	}
	if err == nil {
		err = s.service.Release(r.Context(), claim)
	}
	if err != nil && !errors.Is(err, coordapi.ErrLeaseEnded) { // such a lease has no claims
		return nil, err
	}
	return nil, nil
}

func lockOf(l coordapi.LockInfo) client.Lock {
	return client.Lock{Name: l.Name, Limit: l.Limit, Holders: claimsOf(l.Holders), Waiters: claimsOf(l.Waiters), ClaimCount: l.Claims}
}

func claimsOf(claims []coordapi.Claim) []client.Claim {
	out := make([]client.Claim, len(claims))
	for i, c := range claims {
		out[i] = client.Claim{Lock: c.Lock, Lease: c.Lease, Number: c.Number, Value: c.Value, Token: c.Token}
	}
	return out
}
