package node_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/coord"
)

// At its budget a node takes no new leases, but locks are still passed on and leases end.
func TestLeasesAtTheBudget(t *testing.T) {
	t.Parallel()
	f, ctx := newFleet(t, 1), t.Context()
	cfg := f.config(0)
	cfg.Budget.StateMiB = 1
	n, err := f.tryStart(cfg)
	if err != nil {
		t.Fatal(err)
	}
	f.ready(n)
	c := n.Coordination()
	lease, err := c.Lease(ctx, time.Hour, "")
	if err != nil {
		t.Fatal(err)
	}
	lock, err := lease.Lock(ctx, "lock")
	for i := 0; err == nil && i < 20; i++ {
		_, err = lease.Put(ctx, fmt.Sprint(i), make([]byte, 60_000))
	}
	if _, ofLease := c.Lease(ctx, time.Hour, ""); !errors.Is(err, coord.ErrLimit) || !errors.Is(ofLease, coord.ErrLimit) {
		t.Fatalf("got %v and %v, want %v", err, ofLease, coord.ErrLimit)
	}
	if err := errors.Join(lock.Unlock(ctx), lease.Close(ctx)); err != nil {
		t.Fatal(err)
	}
	until(t, "there is room again", 30*time.Second, func() error {
		_, err := c.Put(ctx, "new", nil)
		return err
	})
}

func TestContextOfALockEndsWithoutItsNode(t *testing.T) {
	t.Parallel()
	f, ctx := newFleet(t, 1), t.Context()
	n := f.start(0)
	f.ready(n)
	var lock *coord.Lock
	until(t, "a short lease holds a lock", time.Minute, func() error {
		lease, err := n.Coordination().Lease(ctx, time.Second, "")
		if err == nil {
			lock, err = lease.Lock(ctx, "lock")
		}
		return err
	})
	derived, cancel := context.WithCancel(lock.Context())
	defer cancel()
	if err := n.Shutdown(ctx); err != nil {
		t.Fatal(err)
	}
	<-derived.Done()
	if cause := context.Cause(derived); !errors.Is(cause, coord.ErrLeaseEnded) {
		t.Errorf("the cause is %v", cause)
	}
}

// BenchmarkCoordination has 64 callers, spread over three nodes.
func BenchmarkCoordination(b *testing.B) {
	f, ctx := newFleet(b, 3), b.Context()
	for i := range f.nodes {
		f.start(i)
	}
	f.ready(f.nodes...)
	run := func(name string, work func(c *coord.Client, lease *coord.Lease, key string) error) {
		b.Run(name, func(b *testing.B) {
			var callers sync.WaitGroup
			var done atomic.Int64
			for i := range 64 {
				callers.Go(func() {
					c := f.nodes[i%3].Coordination()
					lease, err := c.Lease(ctx, time.Minute, "")
					for err == nil && done.Add(1) <= int64(b.N) {
						err = work(c, lease, fmt.Sprint("key", i))
					}
					if err != nil || lease.Close(ctx) != nil {
						b.Error(err)
					}
				})
			}
			callers.Wait()
		})
	}
	run("txn", func(c *coord.Client, _ *coord.Lease, key string) error {
		_, err := c.Txn(ctx, coord.Txn{If: []coord.Condition{coord.Missing("none")}, Then: []coord.Op{coord.Put(key, make([]byte, 100))}})
		return err
	})
	run("hand-over", func(_ *coord.Client, lease *coord.Lease, _ string) error {
		lock, err := lease.Lock(ctx, "lock")
		if err != nil {
			return err
		}
		return lock.Unlock(ctx)
	})
}
