package coordinator

import (
	"cmp"
	"context"

	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

var _ coordapi.Service[coord.Entry, coord.Update, coord.Txn] = (*Service)(nil)

// Lease implements coordapi.Service.
func (s *Service) Lease(ctx context.Context, id uint64) (coordapi.LeaseInfo, error) {
	view, err := query[*metadata.LeaseView](ctx, s, &metadata.GetLease{Id: id})
	return leaseOf(view), err
}

// Leases implements coordapi.Service.
func (s *Service) Leases(ctx context.Context, after uint64, limit int) (leases []coordapi.LeaseInfo, more bool, err error) {
	list, err := query[*metadata.LeaseList](ctx, s, &metadata.ListLeases{After: after, Limit: pageLimit(limit)})
	for _, view := range list.GetLeases() {
		leases = append(leases, leaseOf(view))
	}
	return leases, list.GetMore(), err
}

// Locks implements coordapi.Service.
func (s *Service) Locks(ctx context.Context, prefix, after string, limit int) (locks []coordapi.LockInfo, more bool, err error) {
	if err := cmp.Or(checkBound(prefix), checkBound(after)); err != nil {
		return nil, false, err
	}
	list, err := query[*metadata.LockList](ctx, s, &metadata.ListLocks{Prefix: prefix, After: after, Limit: pageLimit(limit)})
	for _, view := range list.GetLocks() {
		locks = append(locks, lockOf(view))
	}
	return locks, list.GetMore(), err
}

// RaiseTokens implements coordapi.Service.
func (s *Service) RaiseTokens(ctx context.Context, floor uint64) (uint64, error) {
	record, err := apply[*metadata.Coordination](ctx, s, &metadata.RaiseTokens{Floor: floor}, true)
	return record.GetLast(), err
}

func leaseOf(view *metadata.LeaseView) coordapi.LeaseInfo {
	l := view.GetLease()
	info := coordapi.LeaseInfo{
		ID: l.GetId(), TTL: milliseconds(l.GetTtlMs()), Name: l.GetName(), Owner: l.GetOwner(), Remaining: milliseconds(l.GetRemainingMs()),
		KeyCount: int(view.GetKeyCount()), ClaimCount: int(view.GetClaimCount()), Keys: view.GetKeys(),
	}
	for _, c := range view.GetClaims() {
		info.Claims = append(info.Claims, claimOf(c))
	}
	return info
}

func lockOf(view *metadata.LockView) coordapi.LockInfo {
	info := coordapi.LockInfo{Name: view.GetName(), Claims: int(view.GetClaimCount())}
	for _, c := range view.GetClaims() {
		info.Limit = int(c.GetLimit())
		if c.GetToken() != 0 {
			info.Holders = append(info.Holders, claimOf(c))
		} else {
			info.Waiters = append(info.Waiters, claimOf(c))
		}
	}
	return info
}

func claimOf(c *metadata.Claim) coordapi.Claim {
	id := coordapi.ClaimID{Lock: c.GetLock(), Lease: c.GetLease(), Number: c.GetNumber()}
	return coordapi.Claim{ClaimID: id, Value: c.GetValue(), Token: c.GetToken()}
}
