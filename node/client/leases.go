package client

import (
	"context"
	"math"
	"net/url"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

// Lease describes a lease.
type Lease struct {
	ID        uint64 `json:"id"`
	TTLMillis int64  `json:"ttl_ms"`
	Name      string `json:"name,omitempty"`
	Owner     string `json:"owner,omitempty"` // the principal of the admin API that it was granted to
	// RemainingMillis is the time that was left when the lease was last found silent. It is 0 while
	// its keep-alives are punctual.
	RemainingMillis int64 `json:"remaining_ms,omitempty"`
	KeyCount        int   `json:"key_count"`
	ClaimCount      int   `json:"claim_count"`
	// Keys and Claims have up to 1,000 each. They are empty in a list.
	Keys   []string `json:"keys,omitempty" jsonschema:"maxItems=1000"`
	Claims []Claim  `json:"claims,omitempty"`
}

// LeaseList is one page of the leases, by id.
type LeaseList struct {
	Leases []Lease `json:"leases"`
	More   bool    `json:"more"`
}

// Leases has the requests of operators and scripts for leases. A program that holds a lease uses
// [Client.Coordination], which keeps it alive. A lease that has ended is CodeLeaseEnded.
type Leases struct{ client *Client }

// Leases returns the requests for leases.
func (c *Client) Leases() Leases { return Leases{c} }

// List returns the first leases with an id above after.
func (l Leases) List(ctx context.Context, after uint64) (*LeaseList, error) {
	return Invoke(ctx, l.client, Operations.ListLeases(), nil, url.Values{"after": {decimal(after)}})
}

// Get returns a lease with its keys and claims.
func (l Leases) Get(ctx context.Context, id uint64) (*Lease, error) {
	return Invoke(ctx, l.client, Operations.GetLease(), nil, nil, decimal(id))
}

// Grant starts a lease that nothing keeps alive, and returns its id. The time to live is from 1 s
// to 24 h. If a node doesn't answer, the next one is asked, so a second lease may expire unused.
func (l Leases) Grant(ctx context.Context, ttl time.Duration, name string) (uint64, error) {
	if err := coordwire.CheckText(name); err != nil {
		return 0, &Error{Code: CodeInvalid, Message: err.Error()}
	}
	if ttl < 0 || ttl.Milliseconds() > math.MaxUint32 {
		return 0, &Error{Code: CodeInvalid, Message: "the time to live is " + ttl.String() + ", want 1s to 24h"}
	}
	body := coordwire.Grant{TTLMillis: uint32(ttl.Milliseconds()), Name: name}
	r := prepare(Operations.GrantLease(), &body, nil)
	r.repeatable = true
	granted, err := r.send(ctx, l.client)
	if err != nil {
		return 0, err
	}
	return granted.ID, nil
}

// KeepAlive renews a lease once, and returns its time to live, which counts from before the call.
// Calls at the same time share a request.
func (l Leases) KeepAlive(ctx context.Context, id uint64) (time.Duration, error) {
	return l.client.renew(ctx, id)
}

// Revoke ends a lease, deletes its keys, and passes its locks on. Its holder learns that at its next
// keep-alive.
func (l Leases) Revoke(ctx context.Context, id uint64) error {
	return errorOf(Invoke(ctx, l.client, Operations.RevokeLease(), nil, nil, decimal(id)))
}

func decimal(n uint64) string { return strconv.FormatUint(n, 10) }
