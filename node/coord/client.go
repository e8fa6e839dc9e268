package coord

import (
	"context"
	"errors"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

// The errors of this package, for errors.Is. They also match the errors with their names in packages ringactor,
// partition and consensus.
var (
	// ErrNotFound means that a key doesn't exist, or that an election has no leader.
	ErrNotFound = coordapi.ErrNotFound
	// ErrConditionFailed means that a transaction changed nothing. The error is a *[ConditionError].
	ErrConditionFailed = coordapi.ErrConditionFailed
	// ErrLeaseEnded means that a lease has expired, was closed or revoked, or never existed. For its
	// holder it also means that no keep-alive was confirmed in time.
	ErrLeaseEnded = coordapi.ErrLeaseEnded
	// ErrLocked means that [Lease.TryLock] would have had to wait.
	ErrLocked = coordapi.ErrLocked
	// ErrHistoryLost means that a watch can't continue without a gap. List the keys again.
	ErrHistoryLost = coordapi.ErrHistoryLost
	// ErrInvalid means that the request is malformed or too large.
	ErrInvalid = coordapi.ErrInvalid
	// ErrLimit means that the cluster is at one of its limits, or a node at its budget.
	ErrLimit = coordapi.ErrLimit
	// ErrUnsupported means that a node of the cluster has to be upgraded first.
	ErrUnsupported = coordapi.ErrUnsupported
	// ErrUnavailable means that the request had no effect, and may succeed later.
	ErrUnavailable = coordapi.ErrUnavailable
	// ErrUnknownOutcome means that a write may or may not take effect. Read before writing again.
	ErrUnknownOutcome = coordapi.ErrUnknownOutcome
)

// pollWait is how long one request waits for a change.
const pollWait = 20 * time.Second

// retries are the pauses before a request is repeated.
var retries = backoff.Policy{Min: 50 * time.Millisecond, Max: time.Second}

type backend interface {
	coordapi.Backend[Entry, Update, Txn]
}

// Client reaches the keys, leases and locks of a cluster. It is safe for concurrent use.
type Client struct {
	backend   backend
	runtime   coordapi.Runtime
	handedOut *revisions
}

// New is for the node and the client of the HTTP API. Call their method Coordination instead.
func New(backend backend, runtime coordapi.Runtime) *Client {
	return &Client{backend: backend, runtime: runtime, handedOut: &revisions{}}
}

// persist repeats a request that is safe to repeat, until it gets a definite answer or ctx ends.
func (c *Client) persist(ctx context.Context, request func() error) error {
	for delay := retries.Min; ; delay = retries.After(delay) {
		err := request()
		if !errors.Is(err, ErrUnavailable) && !errors.Is(err, ErrUnknownOutcome) {
			return err
		}
		if ended := c.runtime.Sleep(ctx, delay); ended != nil {
			if errors.Is(err, ended) {
				return err
			}
			return errors.Join(ended, err)
		}
	}
}
