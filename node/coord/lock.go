package coord

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

// Lock is the grant of a lock, of a place in a semaphore, or of the leadership in an election. All
// three are a queue with a name, whose first claims hold it. It is safe for concurrent use.
type Lock struct {
	lease *Lease
	claim coordapi.ClaimID
	token uint64
	ctx   *holderContext
}

// Holder is who holds a lock or leads an election.
type Holder struct {
	Lease uint64
	Token uint64
	Value []byte // that was given to Campaign
}

// Lock waits for a lock until ctx or the lease ends, also while the cluster is unavailable. After
// an error it leaves the queue. A lock is not reentrant: a second call waits, even on this lease.
func (l *Lease) Lock(ctx context.Context, name string) (*Lock, error) {
	return l.acquire(ctx, name, coordapi.AcquireRequest{Limit: 1})
}

// TryLock is Lock, but fails with [ErrLocked] if somebody holds the lock.
func (l *Lease) TryLock(ctx context.Context, name string) (*Lock, error) {
	return l.acquire(ctx, name, coordapi.AcquireRequest{Limit: 1, Try: true})
}

// Acquire is Lock for a semaphore, which has up to limit holders, from 1 to 1,000. It fails with
// [ErrInvalid] while others hold it with another limit.
func (l *Lease) Acquire(ctx context.Context, name string, limit int) (*Lock, error) {
	if limit < 1 {
		return nil, coordapi.Errorf(ErrInvalid, "a semaphore can't have %d holders, want at least 1", limit)
	}
	return l.acquire(ctx, name, coordapi.AcquireRequest{Limit: limit})
}

// Campaign is Lock with a value of up to 1 KiB, such as an address, that others see with
// [Client.Leader] and [Client.Observe]. The leader resigns with [Lock.Unlock].
func (l *Lease) Campaign(ctx context.Context, name string, value []byte) (*Lock, error) {
	return l.acquire(ctx, name, coordapi.AcquireRequest{Limit: 1, Value: value})
}

func (l *Lease) acquire(ctx context.Context, name string, r coordapi.AcquireRequest) (*Lock, error) {
	ctx, done := l.whileAlive(ctx)
	defer done()
	r.ClaimID = coordapi.ClaimID{Lock: name, Lease: l.id, Number: l.claims.Add(1)}
	r.Wait = pollWait
	var token uint64
	var err error
	queued := false // perhaps
	for token == 0 && err == nil && l.ctx.Err() == nil {
		err = l.client.persist(ctx, func() (err error) {
			token, err = l.client.backend.Acquire(ctx, r)
			queued = queued || !isRefusal(err)
			return err
		})
		if errors.Is(err, coordapi.ErrClaimReleased) { // a later claim of this lease was faster
			r.Number, err = l.claims.Add(1), nil
		}
	}
	if errors.Is(err, ErrLeaseEnded) {
		l.end(err)
	}
	if l.ctx.Err() != nil { // also with a token: the grant may have been on its way for long
		return nil, context.Cause(l.ctx)
	}
	if err != nil {
		if queued {
			l.releaseLater(r.ClaimID)
		}
		return nil, err
	}
	return &Lock{lease: l, claim: r.ClaimID, token: token, ctx: l.newContext(l.ctx)}, nil
}

// isRefusal reports whether a request certainly has not added a claim.
func isRefusal(err error) bool {
	return slices.ContainsFunc([]error{ErrLocked, ErrInvalid, ErrLimit, ErrUnsupported}, func(refusal error) bool {
		return errors.Is(err, refusal)
	})
}

// whileAlive returns a context that also ends with the lease. context.AfterFunc would do that on a
// goroutine of its own, which a simulation can't schedule.
func (l *Lease) whileAlive(parent context.Context) (ctx context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(parent)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.waiting = append(l.waiting, &cancel)
	return ctx, func() {
		cancel(nil)
		l.mu.Lock()
		defer l.mu.Unlock()
		l.waiting = slices.DeleteFunc(l.waiting, func(other *context.CancelCauseFunc) bool { return other == &cancel })
	}
}

// releaseLater releases a claim in the background. A claim that stayed would block its lock for as
// long as the lease lives, so the lease ends if the cluster refuses.
func (l *Lease) releaseLater(claim coordapi.ClaimID) {
	c := l.client
	c.runtime.Go(func() {
		if err := c.persist(l.ctx, func() error { return c.backend.Release(l.ctx, claim) }); err != nil {
			l.end(coordapi.Errorf(ErrLeaseEnded, "lease %d can't release lock %q: %v", l.id, claim.Lock, err))
		}
	})
}

// Token returns the fencing token, which is higher than that of every earlier grant, and below 2⁵³.
func (k *Lock) Token() uint64 { return k.token }

// Context ends with [Lock.Unlock] and with [Lease.Context].
func (k *Lock) Context() context.Context { return k.ctx }

// Held is the condition that this grant still holds the lock.
func (k *Lock) Held() Condition { return Held(k.claim.Lock, k.token) }

// Unlock ends the context, and passes the lock on. It may be called again. After an error it keeps
// trying in the background, until the lease ends.
func (k *Lock) Unlock(ctx context.Context) error {
	k.ctx.cancel(nil)
	err := k.lease.client.backend.Release(ctx, k.claim)
	if err != nil {
		k.lease.releaseLater(k.claim)
	}
	return err
}

// Leader returns the leader of an election or the holder of a lock, or [ErrNotFound]. Of a
// semaphore it returns the oldest holder.
func (c *Client) Leader(ctx context.Context, name string) (Holder, error) {
	info, err := c.backend.Lock(ctx, coordapi.LockRequest{Name: name})
	if err == nil && len(info.Holders) == 0 {
		err = coordapi.Errorf(ErrNotFound, "nobody holds %q", name)
	}
	return firstHolder(info), err
}

// Observe returns the present leader of an election, and then each new one. While there is none,
// the token is 0. It may skip a leader that is replaced at once, and waits while the cluster is
// unavailable. The last value is an error, usually that of ctx.
func (c *Client) Observe(ctx context.Context, name string) iter.Seq2[Holder, error] {
	return func(yield func(Holder, error) bool) {
		for r := (coordapi.LockRequest{Name: name}); ; r.Wait = pollWait {
			var info coordapi.LockInfo
			if err := c.persist(ctx, func() (err error) {
				info, err = c.backend.Lock(ctx, r)
				return err
			}); err != nil {
				yield(Holder{}, err)
				return
			}
			leader := firstHolder(info)
			if (r.Wait == 0 || leader.Token != r.Token) && !yield(leader, nil) {
				return
			}
			r.Token = leader.Token
		}
	}
}

func firstHolder(info coordapi.LockInfo) Holder {
	if len(info.Holders) == 0 {
		return Holder{}
	}
	first := info.Holders[0]
	return Holder{Lease: first.Lease, Token: first.Token, Value: first.Value}
}
