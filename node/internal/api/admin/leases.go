package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/fanout"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

const (
	maxPage = 1000
	// maxKnownOwners is twice the number of leases that a cluster can have.
	maxKnownOwners = 200_000
	// ownerReads is how many unknown leases of one request are read at a time.
	ownerReads = 32
)

func leaseEnded(id uint64) error {
	return coordapi.Errorf(coordapi.ErrLeaseEnded, "lease %d has ended, or never existed", id)
}

func (s coordHandlers) grantLease(_ http.ResponseWriter, r *http.Request, decode func(*coordwire.Grant) error) (*coordwire.Alive, error) {
	var in coordwire.Grant
	if err := decode(&in); err != nil {
		return nil, err
	}
	allowed := scopeOf(r)
	ttl := time.Duration(in.TTLMillis) * time.Millisecond
	id, err := s.service.Grant(r.Context(), coordapi.GrantRequest{TTL: ttl, Name: in.Name, Owner: allowed.principal.Name})
	if err != nil {
		return nil, err
	}
	if allowed.limited {
		s.owners.add(id, allowed.principal.Name)
	}
	auditDetail(r, func() string { return "lease " + strconv.FormatUint(id, 10) })
	return &coordwire.Alive{ID: id, TTLMillis: ttl.Milliseconds()}, nil
}

func (s coordHandlers) revokeLease(_ http.ResponseWriter, r *http.Request, id uint64) (none, error) {
	if err := s.service.Revoke(r.Context(), id); err != nil {
		return nil, err
	}
	return nil, nil
}

func (s coordHandlers) keepAlive(_ http.ResponseWriter, r *http.Request, id uint64) (*coordwire.Alive, error) {
	ttl, err := s.service.KeepAlive(r.Context(), id)
	if err != nil {
		return nil, err
	}
	return &coordwire.Alive{ID: id, TTLMillis: ttl.Milliseconds()}, nil
}

func (s coordHandlers) keepAllAlive(_ http.ResponseWriter, r *http.Request, decode func(*coordwire.KeepAlives) error) (*coordwire.KeptAlive, error) {
	var in coordwire.KeepAlives
	if err := decode(&in); err != nil {
		return nil, err
	}
	if len(in.Leases) == 0 || len(in.Leases) > coordwire.MaxKeepAlives {
		return nil, invalid("the request has %d leases, want 1 to %d", len(in.Leases), coordwire.MaxKeepAlives)
	}
	if err := s.hideForeign(r.Context(), scopeOf(r), in.Leases); err != nil {
		return nil, err
	}
	ttls, err := s.service.KeepAliveAll(r.Context(), in.Leases)
	if err != nil {
		return nil, err
	}
	out := coordwire.KeptAlive{TTLMillis: make([]int64, len(ttls))}
	for i, ttl := range ttls {
		out.TTLMillis[i] = ttl.Milliseconds()
	}
	return &out, nil
}

// hideForeign replaces the ids that the sender may not use by 0, which no lease has.
func (s coordHandlers) hideForeign(ctx context.Context, allowed scope, ids []uint64) error {
	if !allowed.limited {
		return nil
	}
	var unsure []int // the indexes of the leases that are not known to be the caller's own
	for i, id := range ids {
		if owner, known := s.owners.of(id); !known || owner != allowed.principal.Name {
			unsure = append(unsure, i)
		}
	}
	for i, err := range fanout.Wait(len(unsure), ownerReads, func(i int) error { return s.checkOwner(ctx, allowed, ids[unsure[i]]) }) {
		if errors.Is(err, coordapi.ErrLeaseEnded) {
			ids[unsure[i]] = 0
		} else if err != nil {
			return err
		}
	}
	return nil
}

// checkOwner hides the leases of other principals from a token that is limited to prefixes.
func (s coordHandlers) checkOwner(ctx context.Context, allowed scope, id uint64) error {
	if !allowed.limited {
		return nil
	}
	owner, known := s.owners.of(id)
	if !known {
		lease, err := s.service.Lease(ctx, id)
		if errors.Is(err, coordapi.ErrLeaseEnded) {
			return leaseEnded(id)
		}
		if err != nil {
			return coordapi.Errorf(coordapi.ErrUnavailable, "read the owner of lease %d: %v", id, err)
		}
		owner = lease.Owner
		s.owners.add(id, owner)
	}
	if owner != allowed.principal.Name {
		return leaseEnded(id)
	}
	return nil
}

// owners remembers the owners of leases. An owner never changes, and no id is used again.
type owners struct {
	mu   sync.Mutex
	byID map[uint64]string
}

func (o *owners) of(id uint64) (owner string, known bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	owner, known = o.byID[id]
	return owner, known
}

func (o *owners) add(id uint64, owner string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byID == nil || len(o.byID) == maxKnownOwners {
		o.byID = map[uint64]string{}
	}
	o.byID[id] = owner
}

func (s coordHandlers) getLease(_ http.ResponseWriter, r *http.Request, id uint64) (*client.Lease, error) {
	lease, err := s.service.Lease(r.Context(), id)
	if err != nil {
		return nil, err
	}
	out, allowed := leaseOf(lease), scopeOf(r) // an admin may have used the lease for other keys
	out.Keys = slices.DeleteFunc(slices.Clone(lease.Keys), func(key string) bool { return !allowed.contains(key) })
	out.Claims = slices.DeleteFunc(claimsOf(lease.Claims), func(c client.Claim) bool { return !allowed.contains(c.Lock) })
	return &out, nil
}

func (s coordHandlers) listLeases(_ http.ResponseWriter, r *http.Request) (*client.LeaseList, error) {
	q := parametersOf(r)
	after, limit := q.number("after", 64), int(min(q.number("limit", 64), maxPage))
	if q.err != nil {
		return nil, q.err
	}
	if limit == 0 {
		limit = maxPage
	}
	allowed, perRead := scopeOf(r), limit
	if allowed.limited {
		perRead = maxPage
	}
	out := client.LeaseList{Leases: []client.Lease{}, More: true}
	for out.More && len(out.Leases) == 0 {
		leases, more, err := s.service.Leases(r.Context(), after, perRead)
		if err != nil {
			return nil, err
		}
		for _, lease := range leases {
			if after = lease.ID; !allowed.limited || lease.Owner == allowed.principal.Name {
				out.Leases = append(out.Leases, leaseOf(lease))
			}
		}
		out.More = more || len(out.Leases) > limit
	}
	out.Leases = out.Leases[:min(len(out.Leases), limit)]
	return &out, nil
}

func leaseOf(l coordapi.LeaseInfo) client.Lease {
	return client.Lease{
		ID: l.ID, TTLMillis: l.TTL.Milliseconds(), Name: l.Name, Owner: l.Owner, RemainingMillis: l.Remaining.Milliseconds(),
		KeyCount: l.KeyCount, ClaimCount: l.ClaimCount,
	}
}

// withOwnLease gives a handler the lease in the path of the request, if the caller may use it.
func withOwnLease[Out any](s coordHandlers, serve func(w http.ResponseWriter, r *http.Request, id uint64) (Out, error)) answerer[Out] {
	return func(w http.ResponseWriter, r *http.Request) (nothing Out, _ error) {
		id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
		if err != nil {
			return nothing, invalid("the id of the lease is %.50q, want a number", r.PathValue("id"))
		}
		if err := s.checkOwner(r.Context(), scopeOf(r), id); err != nil {
			return nothing, err
		}
		return serve(w, r, id)
	}
}
