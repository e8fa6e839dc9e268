package client

import (
	"context"
	"encoding/json"

	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordwire"
)

// Lock describes a lock, a semaphore or an election.
type Lock struct {
	Name       string  `json:"name"`
	Limit      int     `json:"limit"`       // of holders; 0 if there are none
	Holders    []Claim `json:"holders"`     // in the order of their tokens
	Waiters    []Claim `json:"waiters"`     // in the order of the queue
	ClaimCount int     `json:"claim_count"` // all holders and waiters, also those that are left out
}

// LockList is one page of the locks that somebody holds, by name.
type LockList struct {
	Locks []Lock `json:"locks"`
	More  bool   `json:"more"`
}

// Claim is a holder of a lock, or a waiter. Its JSON has the same value fields as ConfigEntry.
type Claim struct {
	Lock   string
	Lease  uint64
	Number uint64 // tells the claims of a lease apart
	Value  []byte // of a candidate
	Token  uint64 // 0 while it waits
}

// MarshalJSON writes the value as text or as base64.
func (c Claim) MarshalJSON() ([]byte, error) {
	return json.Marshal(coordwire.Claim{Lock: c.Lock, Lease: c.Lease, Number: c.Number, Value: coordwire.EncodeOptional(c.Value), Token: c.Token})
}

// UnmarshalJSON reads the value from either field.
func (c *Claim) UnmarshalJSON(b []byte) error {
	var in coordwire.Claim
	if err := json.Unmarshal(b, &in); err != nil {
		return err
	}
	value, err := in.DecodeOptional()
	*c = Claim{Lock: in.Lock, Lease: in.Lease, Number: in.Number, Value: value, Token: in.Token}
	return err
}

// Locks has the requests of operators for locks, semaphores and elections. A program that takes
// part in them uses [Client.Coordination].
type Locks struct{ client *Client }

// Locks returns the requests for locks.
func (c *Client) Locks() Locks { return Locks{c} }

// List returns one page of the locks, each with up to 16 claims. It doesn't support o.Stale.
func (l Locks) List(ctx context.Context, o ListOptions) (*LockList, error) {
	return Invoke(ctx, l.client, Operations.ListLocks(), nil, o.query())
}

// Get returns a lock with up to 1,000 claims. One that nobody claims has no holders.
func (l Locks) Get(ctx context.Context, name string) (*Lock, error) {
	return Invoke(ctx, l.client, Operations.GetLock(), nil, nil, name)
}

// RaiseTokens makes all later fencing tokens higher than floor, and returns the floor that is then
// in effect. It is needed after a restore on a machine whose clock is behind.
func (l Locks) RaiseTokens(ctx context.Context, floor uint64) (uint64, error) {
	raised, err := Invoke(ctx, l.client, Operations.RaiseTokens(), &coordwire.Floor{Floor: floor}, nil)
	if err != nil {
		return 0, err
	}
	return raised.Floor, nil
}
