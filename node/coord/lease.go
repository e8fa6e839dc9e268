package coord

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/node/internal/locks/coordapi"
)

// keepAlivesPerTTL leaves time for a second attempt, and keeps a lease from counting as silent,
// which it does after half of its time to live.
const keepAlivesPerTTL = 3

// Lease shows that its holder is alive. Its keys and locks end with it. It is safe for concurrent
// use.
type Lease struct {
	client *Client
	id     uint64
	ttl    time.Duration
	ctx    *holderContext
	// deadline is when the lease may expire, by the runtime's clock.
	deadline atomic.Int64
	claims   atomic.Uint64 // the last number of a claim

	mu      sync.Mutex
	waiting []*context.CancelCauseFunc // of the calls that wait for a lock
}

// Lease starts a lease, and keeps it alive in the background until [Lease.Close]. ctx limits only
// this call. The time to live is from 1 s to 24 h; it should be well above the time that an
// election takes. The name tells operators who holds the lease, and may be empty.
func (c *Client) Lease(ctx context.Context, ttl time.Duration, name string) (*Lease, error) {
	ttl = ttl.Truncate(time.Millisecond)
	sent := c.runtime.Now()
	id, err := c.backend.Grant(ctx, coordapi.GrantRequest{TTL: ttl, Name: name})
	if err == nil && c.runtime.Now()-sent > ttl/keepAlivesPerTTL { // the grant has waited for a leader
		sent = c.runtime.Now()
		_, err = c.backend.KeepAlive(ctx, id)
	}
	if err != nil {
		return nil, err
	}
	l := &Lease{client: c, id: id, ttl: ttl}
	l.deadline.Store(int64(sent + ttl))
	l.ctx = l.newContext(context.WithoutCancel(ctx))
	c.runtime.Go(l.keepAlive)
	return l, nil
}

// ID returns the id of the lease, which is below 2⁵³.
func (l *Lease) ID() uint64 { return l.id }

// Context ends before the lease can expire, when it is closed, and at the first keep-alive after
// somebody else has revoked it. Its cause matches [ErrLeaseEnded]. Its method Err reads the clock,
// so it is right even at the first moment after a pause of the process.
func (l *Lease) Context() context.Context { return l.ctx }

// Put sets a key that is deleted when the lease ends, and returns the revision of the write.
func (l *Lease) Put(ctx context.Context, key string, value []byte) (uint64, error) {
	return l.client.write(ctx, PutWithLease(key, value, l.id))
}

// Close ends the lease with its context, keys and locks. After an error the lease expires by itself.
func (l *Lease) Close(ctx context.Context) error {
	l.end(coordapi.Errorf(ErrLeaseEnded, "lease %d was closed", l.id))
	if err := l.client.backend.Revoke(ctx, l.id); !errors.Is(err, ErrLeaseEnded) {
		return err
	}
	return nil
}

// Remaining returns how long [Lease.Context] lasts without another keep-alive. It says nothing once
// that has ended.
func (l *Lease) Remaining() time.Duration {
	return time.Duration(l.deadline.Load()) - l.client.runtime.Now()
}

// keepAlive runs until the lease has ended. None of its waits goes beyond the deadline.
func (l *Lease) keepAlive() {
	runtime, interval := l.client.runtime, l.ttl/keepAlivesPerTTL
	pause := l.Remaining() - (l.ttl - interval)
	for {
		if err := runtime.Sleep(l.ctx, min(pause, l.Remaining())); err != nil || l.ctx.Err() != nil {
			l.end(coordapi.Errorf(ErrLeaseEnded, "lease %d is no longer kept alive: %v", l.id, err))
			return
		}
		sent := runtime.Now()
		// The lease's own context may have the span of a trace, which would never end.
		ctx, cancel := runtime.WithTimeout(context.Background(), min(interval, l.Remaining()))
		_, err := l.client.backend.KeepAlive(ctx, l.id)
		cancel()
		switch {
		case errors.Is(err, ErrLeaseEnded):
			l.end(err)
		case err != nil:
			pause = max(retries.Min, l.ttl/100)
		case l.ctx.Err() == nil:
			l.deadline.Store(int64(sent + l.ttl))
			pause = sent + interval - runtime.Now()
		}
	}
}

// end ends the contexts of the lease and its locks, and the calls that wait. The first cause counts.
func (l *Lease) end(cause error) {
	l.ctx.cancel(cause)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, cancel := range l.waiting {
		(*cancel)(cause)
	}
	l.waiting = nil
}
