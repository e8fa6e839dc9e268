package serversuite

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const (
	leaseTTL = 10 * time.Minute // no lease ends while the others are granted
	lockName = "lock"
)

// coordination is what a system has beside single keys.
type coordination interface {
	// txn writes two keys if the first has the revision, and returns the new one.
	txn(ctx context.Context, first, second string, revision uint64, value []byte) (uint64, error)
	grant(ctx context.Context) (uint64, error)
	// renewer returns a function that renews all leases, and fails unless each is confirmed.
	renewer(ctx context.Context, leases []uint64) (func(context.Context) error, error)
	// contender returns a function that takes the lock, calls held with its token, and releases it.
	contender(ctx context.Context, held func(token uint64) error) (func(context.Context) error, error)
}

func transactions(c coordination, key string) request {
	var revision uint64
	return func(ctx context.Context) (err error) {
		revision, err = c.txn(ctx, key, key+"/copy", revision, make([]byte, valueBytes))
		return err
	}
}

func keepAlives(ctx context.Context, c coordination, count int) (request, error) {
	leases := make([]uint64, count)
	if err := runner.Together(count, func(i int) (err error) {
		leases[i], err = c.grant(ctx)
		return err
	}); err != nil {
		return nil, err
	}
	return c.renewer(ctx, leases)
}

// lastToken is that of the latest grant in this process.
var lastToken atomic.Uint64

func handOvers(ctx context.Context, c coordination) (request, error) {
	return c.contender(ctx, func(token uint64) error {
		if last := lastToken.Swap(token); last >= token {
			return fmt.Errorf("token %d follows token %d", token, last)
		}
		return nil
	})
}

type rivvenCoordination struct{ *client.Client }

func (c rivvenCoordination) txn(ctx context.Context, first, second string, revision uint64, value []byte) (uint64, error) {
	result, err := c.Coordination().Txn(ctx, coord.Txn{
		If:   []coord.Condition{coord.HasRevision(first, revision)},
		Then: []coord.Op{coord.Put(first, value), coord.Put(second, value)},
	})
	return result.Revision, err
}

func (c rivvenCoordination) grant(ctx context.Context) (uint64, error) {
	return c.Leases().Grant(ctx, leaseTTL, "")
}

func (c rivvenCoordination) renewer(_ context.Context, leases []uint64) (func(context.Context) error, error) {
	return func(ctx context.Context) error {
		return runner.Together(len(leases), func(i int) error {
			_, err := c.Leases().KeepAlive(ctx, leases[i])
			return err
		})
	}, nil
}

func (c rivvenCoordination) contender(ctx context.Context, held func(uint64) error) (func(context.Context) error, error) {
	lease, err := c.Coordination().Lease(ctx, leaseTTL, "")
	return func(ctx context.Context) error {
		lock, err := lease.Lock(ctx, lockName)
		if err != nil {
			return err
		}
		return errors.Join(held(lock.Token()), lock.Unlock(ctx))
	}, err
}

type etcdCoordination struct{ *clientv3.Client }

func (c etcdCoordination) txn(ctx context.Context, first, second string, revision uint64, value []byte) (uint64, error) {
	result, err := c.Txn(ctx).
		If(clientv3.Compare(clientv3.ModRevision(first), "=", int64(revision))).
		Then(clientv3.OpPut(first, string(value)), clientv3.OpPut(second, string(value))).Commit()
	if err != nil {
		return 0, err
	}
	if !result.Succeeded {
		return 0, fmt.Errorf("%s doesn't have revision %d", first, revision)
	}
	return uint64(result.Header.Revision), nil
}

func (c etcdCoordination) grant(ctx context.Context) (uint64, error) {
	granted, err := c.Grant(ctx, int64(leaseTTL.Seconds()))
	if err != nil {
		return 0, err
	}
	return uint64(granted.ID), nil
}

// renewer uses the stream that Lease.KeepAlive uses, which would only renew when it is due.
// KeepAliveOnce opens a stream for each call, and a follower sends a request for each lease.
func (c etcdCoordination) renewer(ctx context.Context, leases []uint64) (func(context.Context) error, error) {
	leader, err := c.leader(ctx)
	if err != nil {
		return nil, err
	}
	stream, err := etcdserverpb.NewLeaseClient(leader.ActiveConnection()).LeaseKeepAlive(ctx)
	return func(context.Context) error {
		for _, id := range leases {
			if err := stream.Send(&etcdserverpb.LeaseKeepAliveRequest{ID: int64(id)}); err != nil {
				return err
			}
		}
		for range leases {
			renewed, err := stream.Recv()
			if err != nil {
				return err
			}
			if renewed.TTL <= 0 {
				return fmt.Errorf("lease %d has ended", renewed.ID)
			}
		}
		return nil
	}, err
}

// leaders has a client that asks only the leader for each client that asks all.
var leaders = map[*clientv3.Client]*clientv3.Client{}

func (c etcdCoordination) leader(ctx context.Context) (leader *clientv3.Client, err error) {
	if known := leaders[c.Client]; known != nil {
		return known, nil
	}
	for _, address := range c.Endpoints() {
		if status, err := c.Status(ctx, address); err != nil || status.Leader != status.Header.MemberId {
			continue
		}
		if leader, err = clientv3.New(clientv3.Config{Endpoints: []string{address}, DialTimeout: readyTimeout}); err == nil {
			leaders[c.Client] = leader
		}
		return leader, err
	}
	return nil, errors.New("etcd has no leader")
}

func (c etcdCoordination) contender(_ context.Context, held func(uint64) error) (func(context.Context) error, error) {
	session, err := concurrency.NewSession(c.Client, concurrency.WithTTL(int(leaseTTL.Seconds())))
	return func(ctx context.Context) error {
		lock := concurrency.NewMutex(session, lockName)
		if err := lock.Lock(ctx); err != nil {
			return err
		}
		return errors.Join(held(uint64(lock.Header().Revision)), lock.Unlock(ctx))
	}, err
}
