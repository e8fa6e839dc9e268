// Package coordapi is what package coord needs from a cluster. A node implements it with its actors,
// and the Go client with HTTP.
package coordapi

import (
	"context"
	"time"
)

// MaxWait is the longest that a request may wait for a change.
const MaxWait = time.Minute

// MaxKeepAlives is the number of leases that one request may keep alive.
const MaxKeepAlives = 10_000

// Backend has one method for each request. All are safe for concurrent use, and reads are
// linearizable. Their errors match those of this package, or that of ctx. A write that fails had
// no effect, unless its error matches [ErrUnknownOutcome].
//
// The type parameters are the types of package coord with the same names. That package imports this one,
// and declares them itself so that go doc shows their fields.
type Backend[Entry, Update, Txn any] interface {
	// Get returns a key, or ErrNotFound.
	Get(ctx context.Context, key string) (Entry, error)
	// List returns the first keys with a prefix that are greater than after. A limit of 0 means as
	// many as fit in one answer. Two pages may have different revisions.
	List(ctx context.Context, prefix, after string, limit int) (Page[Entry], error)
	// Changes returns what has happened to keys after a revision, or ErrHistoryLost.
	Changes(ctx context.Context, r ChangesRequest) (Changes[Update], error)
	// Txn applies a transaction at most once. A false condition is a *ConditionError.
	Txn(ctx context.Context, t Txn) (TxnResult, error)

	// Grant starts a lease, and returns its id. No id is used twice, not even after a restore.
	Grant(ctx context.Context, r GrantRequest) (uint64, error)
	// KeepAlive returns the time to live. The lease doesn't expire before that has passed, counted
	// from before the call. It may be repeated after any error but ErrLeaseEnded.
	KeepAlive(ctx context.Context, lease uint64) (time.Duration, error)
	// Revoke ends a lease with its keys and claims, or returns ErrLeaseEnded.
	Revoke(ctx context.Context, lease uint64) error

	// Acquire puts a claim in the queue of its lock, unless it is there. It returns the token once
	// the claim is granted, and 0 if it still waits, which may be before r.Wait has passed. Repeating
	// the request keeps the place. The claim stays when ctx ends. Errors: ErrLocked, ErrLeaseEnded,
	// ErrClaimReleased.
	Acquire(ctx context.Context, r AcquireRequest) (token uint64, err error)
	// Release removes a claim that holds or waits. It is no error if there is none.
	Release(ctx context.Context, c ClaimID) error
	// Lock describes a lock. One that nobody claims has no holders.
	Lock(ctx context.Context, r LockRequest) (LockInfo, error)
}

// Service is the backend of a node, with what operators need.
type Service[Entry, Update, Txn any] interface {
	Backend[Entry, Update, Txn]
	// KeepAliveAll is KeepAlive for up to [MaxKeepAlives] leases. The time of one that has ended is 0.
	KeepAliveAll(ctx context.Context, leases []uint64) ([]time.Duration, error)
	// Lease describes a lease with up to 1,000 of its keys and claims, or returns ErrLeaseEnded.
	Lease(ctx context.Context, id uint64) (LeaseInfo, error)
	// Leases returns the first leases with an id above after, without their keys and claims.
	Leases(ctx context.Context, after uint64, limit int) (leases []LeaseInfo, more bool, err error)
	// Locks returns the first locks with a prefix whose names are greater than after. Each has up to
	// 16 of its claims.
	Locks(ctx context.Context, prefix, after string, limit int) (locks []LockInfo, more bool, err error)
	// RaiseTokens makes all later tokens higher than floor, which must be below 2⁵³ - 2⁴⁸. It returns
	// the floor that is then in effect.
	RaiseTokens(ctx context.Context, floor uint64) (uint64, error)
}

// Page is a part of the keys at one revision.
type Page[Entry any] struct {
	Entries  []Entry
	More     bool
	Revision uint64
	Cluster  string // the id of the cluster, which a restore changes
}

// ChangesRequest asks for the changes of the keys with a prefix.
type ChangesRequest struct {
	Prefix string
	After  uint64 // revision
	// Wait is how long to wait if there is no change yet.
	Wait time.Duration
	// Until, unless it is 0, also ends the wait as soon as the answer reaches this revision.
	Until uint64
}

// Changes answers a ChangesRequest.
type Changes[Update any] struct {
	Updates []Update
	// Revision is the After of the next request. Updates has all changes up to it.
	Revision uint64
	Cluster  string // as in Page
}

// ConditionType says what a condition compares.
type ConditionType uint8

// The types of conditions.
const (
	IfRevision ConditionType = iota + 1 // the key has Revision; 0 if it doesn't exist
	IfValue                             // the key exists and has Value
	IfExists                            // the key exists
	IfHeld                              // the lock named Key has a holder with Token
)

// OpType says what an operation does.
type OpType uint8

// The types of operations.
const (
	OpPut          OpType = iota + 1 // sets the key to Value; it ends with Lease unless that is 0
	OpDelete                         // deletes the key if it exists
	OpDeletePrefix                   // deletes all keys that begin with Key, which must not be empty
)

// TxnResult is the result of a transaction whose conditions were true.
type TxnResult struct {
	Revision uint64 // of all its changes
	Deleted  int    // keys
}

// GrantRequest describes a new lease.
type GrantRequest struct {
	TTL   time.Duration // whole milliseconds, from 1 s to 24 h
	Name  string        // for operators; optional
	Owner string        // the principal of the admin API that asks; optional
}

// LeaseInfo describes a lease.
type LeaseInfo struct {
	ID          uint64
	TTL         time.Duration
	Name, Owner string
	// Remaining is the time that was left when the lease was last found silent. It is 0 while its
	// keep-alives are punctual.
	Remaining            time.Duration
	KeyCount, ClaimCount int
	Keys                 []string
	Claims               []Claim
}

// ClaimID names a lease's place in the queue of a lock.
type ClaimID struct {
	Lock  string // with the rules of a key, but locks and keys are apart
	Lease uint64
	// Number tells the claims of a lease apart. Once a number is released, no new claim of the lease
	// may have it or a lower one, so a delayed request can't bring a claim back. 0 is always allowed.
	Number uint64
}

// AcquireRequest asks for a lock.
type AcquireRequest struct {
	ClaimID
	// Limit is how many may hold the lock at a time; 0 means 1. All claims must have the same.
	Limit int
	Value []byte // that others see, such as the address of a candidate
	// Try makes it an ErrLocked if the claim would have to wait.
	Try  bool
	Wait time.Duration
}

// Claim is a holder of a lock, or a waiter.
type Claim struct {
	ClaimID
	Value []byte
	Token uint64 // 0 while it waits
}

// LockRequest asks for the claims of a lock.
type LockRequest struct {
	Name string
	// The answer waits for up to Wait while the first holder has this token, or while there is no
	// holder if it is 0.
	Token uint64
	Wait  time.Duration
}

// LockInfo describes a lock.
type LockInfo struct {
	Name    string
	Limit   int
	Holders []Claim // in the order of their tokens
	Waiters []Claim // in the order of the queue; with the holders at most 1,000
	Claims  int     // all holders and waiters
}
