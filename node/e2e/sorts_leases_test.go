//go:build long

package e2e

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
)

// lease returns a lease that is kept alive until the test ends, and is never revoked.
func (c *appCluster) lease(ctx context.Context, ttl time.Duration, name string) (*coord.Lease, error) {
	lease, err := c.api.Coordination().Lease(ctx, ttl, name)
	if err == nil {
		c.t.Cleanup(func() { _ = lease.Close(c.t.Context()) }) // that context has ended, so nothing is sent
	}
	return lease, err
}

// writeLease stores a lease with a key and a lock. The item's own key says what they are.
func writeLease(ctx context.Context, c *appCluster, i item) error {
	lease, err := c.lease(ctx, 24*time.Hour, i.key)
	if err != nil {
		return err
	}
	lock, err := lease.Campaign(ctx, i.key, fmt.Append(nil, i.value))
	if err != nil {
		return err
	}
	list, err := c.api.ListConfig(ctx, client.ListOptions{Prefix: i.key})
	if err != nil {
		return err
	}
	_, err = c.api.Coordination().Txn(ctx, coord.Txn{If: []coord.Condition{lock.Held()}, Then: []coord.Op{
		coord.Put(i.key, fmt.Appendln(nil, list.Cluster, lease.ID(), lock.Token())),
		coord.PutWithLease(i.key+"/leased", nil, lease.ID()),
	}})
	return err
}

// checkLease wants the lease, its key and its lock to be there. After a restore all three must be
// gone, and the lock must be granted with a higher token.
func checkLease(ctx context.Context, c *appCluster, i item) error {
	list, err := c.api.ListConfig(ctx, client.ListOptions{Prefix: i.key})
	if err != nil || len(list.Entries) == 0 {
		return errors.Join(errors.New("its record is missing"), err)
	}
	var cluster string
	var id, token uint64
	if _, err := fmt.Sscan(string(list.Entries[0].Value), &cluster, &id, &token); err != nil {
		return err
	}
	api := c.api.Coordination()
	_, alive := c.api.Leases().KeepAlive(ctx, id)
	_, held := api.Txn(ctx, coord.Txn{If: []coord.Condition{coord.Held(i.key, token)}, Then: []coord.Op{coord.Delete("none")}})
	key, stored := api.Get(ctx, i.key+"/leased")
	if cluster == list.Cluster {
		leader, err := api.Leader(ctx, i.key)
		if err = errors.Join(err, alive, held, stored); err == nil && (key.Lease != id || leader.Lease != id || string(leader.Value) != fmt.Sprint(i.value)) {
			return fmt.Errorf("lease %d has %+v and %+v", id, key, leader)
		}
		return err
	}
	if !errors.Is(alive, client.CodeLeaseEnded) || !errors.Is(held, coord.ErrConditionFailed) || !errors.Is(stored, coord.ErrNotFound) {
		return fmt.Errorf("after a restore: the keep-alive says %w, the token %w, the key %w", alive, held, stored)
	}
	lease, err := api.Lease(ctx, time.Hour, i.key)
	if err != nil {
		return err
	}
	lock, err := lease.TryLock(ctx, i.key)
	if err == nil && lock.Token() <= token {
		err = fmt.Errorf("after a restore, token %d follows %d", lock.Token(), token)
	}
	return errors.Join(err, lease.Close(ctx))
}

// holder is a caller of incrementLocked.
type holder struct {
	lease *coord.Lease
	lock  *coord.Lock // nil while it has none
	token uint64      // the last one, also of a time that a restore has undone
}

// incrementsPerGrant makes a lock last through the steps, and tokens rise after each backup.
const incrementsPerGrant = 4

// incrementLocked guards a counter with nothing but a lock.
func incrementLocked(ctx context.Context, c *appCluster, i item) (int64, error) {
	stored, _ := c.holders.LoadOrStore(i.key, new(holder))
	h := stored.(*holder)
	if err := h.hold(ctx, c, i); err != nil {
		if errors.Is(err, coord.ErrLeaseEnded) {
			h.lease = nil
		}
		return 0, err
	}
	return incrementWith(ctx, c, i, func(value []byte, _ uint64) error {
		_, err := c.api.Coordination().Txn(ctx, coord.Txn{If: []coord.Condition{h.lock.Held()}, Then: []coord.Op{coord.Put(i.key, value)}})
		if err != nil { // a new token also fences this write, if it is still on its way
			_ = h.release(ctx)
		}
		return err
	})
}

func (h *holder) hold(ctx context.Context, c *appCluster, i item) (err error) {
	if h.lock != nil && i.value%incrementsPerGrant != 0 {
		return nil
	}
	if h.lock != nil {
		if err := h.release(ctx); err != nil {
			return err
		}
	}
	if h.lease == nil {
		if h.lease, err = c.lease(ctx, patience, i.key); err != nil {
			return err
		}
	}
	if h.lock, err = h.lease.Lock(ctx, i.key); err != nil {
		return err
	}
	if h.lock.Token() <= h.token {
		c.t.Errorf("%s: token %d follows %d", i.key, h.lock.Token(), h.token)
	}
	h.token = h.lock.Token()
	return nil
}

func (h *holder) release(ctx context.Context) error {
	lock := h.lock
	h.lock = nil
	return lock.Unlock(ctx)
}
