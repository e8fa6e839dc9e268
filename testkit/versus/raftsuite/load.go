package raftsuite

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit/versus/runner"
)

const valueBytes = 128

// cluster is three replicas of one system in this process. Replicas are numbered from 0.
type cluster interface {
	// propose returns when the value is applied at replica at. Safe for concurrent use.
	propose(ctx context.Context, at, group int, value []byte) error
	// leader is the replica that leads a group, -1 where none is known to.
	leader(group int) int
	// stop ends a replica with its store and its connections, and hands no group over. start opens
	// all of them again.
	stop(at int) error
	start(ctx context.Context, at int) error
	// transfer asks the leader to hand over to another replica, and returns when it says that it did.
	transfer(ctx context.Context, from, to int) error
	// applied is the last index that a replica has applied.
	applied(at int) uint64
	close()
}

func value(bytes int) []byte {
	v := make([]byte, bytes)
	for i := range v {
		v[i] = byte(i * 7)
	}
	return v
}

// await polls, for no system tells all of this.
func await(ctx context.Context, what string, ok func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s: %w", what, ctx.Err())
		}
	}
	return nil
}

// ready waits until each group has a leader that commits.
func ready(ctx context.Context, c cluster, groups int) ([]int, error) {
	leaders := make([]int, groups)
	return leaders, runner.Together(groups, func(group int) error {
		return await(ctx, "a leader that commits", func() bool {
			at := c.leader(group)
			if at < 0 {
				time.Sleep(10 * time.Millisecond) // hundreds of groups ask at once
				return false
			}
			leaders[group] = at
			return c.propose(ctx, at, group, value(valueBytes)) == nil
		})
	})
}

// newLeader returns the leader after a proposal that failed, as clients look for it.
func newLeader(ctx context.Context, c cluster, group int) (at int, err error) {
	err = await(ctx, "a leader", func() bool {
		at = c.leader(group)
		return at >= 0
	})
	return at, err
}

// propose keeps so many proposals going, at the leaders, and counts after a warm-up. They write so many keys in turn.
func propose(ctx context.Context, c cluster, proposers, groups, keys int, d time.Duration) (runner.Sample, error) {
	leaders, err := ready(ctx, c, groups)
	if err != nil {
		return runner.Sample{}, err
	}
	var counting, done atomic.Bool
	var failed atomic.Pointer[error]
	times := make([][]time.Duration, proposers)
	var wait sync.WaitGroup
	for i := range proposers {
		wait.Go(func() {
			group, payload := i%groups, value(valueBytes)
			for at, key := leaders[group], i; !done.Load(); key += proposers {
				binary.BigEndian.PutUint64(payload, uint64(key%keys))
				began := time.Now()
				if err := c.propose(ctx, at, group, payload); err != nil {
					payload = value(valueBytes) // the system may still be reading the old one
					if at, err = newLeader(ctx, c, group); err != nil {
						failed.Store(&err)
						return
					}
					continue
				}
				if counting.Load() && !done.Load() {
					times[i] = append(times[i], time.Since(began))
				}
			}
		})
	}
	time.Sleep(max(d/4, 300*time.Millisecond)) // warm-up
	counting.Store(true)
	began := time.Now()
	time.Sleep(d)
	took := time.Since(began)
	done.Store(true)
	wait.Wait()
	if err := failed.Load(); err != nil {
		return runner.Sample{}, *err
	}
	all := slices.Concat(times...)
	return runner.Sample{Value: float64(len(all)) / took.Seconds(), P50: runner.Quantile(all, 0.5), P99: runner.Quantile(all, 0.99),
		From: began, To: began.Add(took)}, nil
}

// survivors are all replicas but one.
func survivors(but int) []int {
	var out []int
	for at := range 3 {
		if at != but {
			out = append(out, at)
		}
	}
	return out
}

// patience is how long a client waits for an answer before it asks again.
const patience = 50 * time.Millisecond

// writer returns a function that proposes once at a replica of this process, and returns when the value was applied there.
func writer(c cluster) func(ctx context.Context, at int) (time.Time, error) {
	return func(ctx context.Context, at int) (time.Time, error) {
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		err := c.propose(ctx, at, 0, value(valueBytes))
		return time.Now(), err
	}
}

// first writes at these replicas until one of them has committed, and returns when that was. A replica that failed is asked again after a millisecond: some
// systems accept writes at their leader only.
func first(ctx context.Context, at []int, write func(ctx context.Context, at int) (time.Time, error)) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	committed := make(chan time.Time, len(at))
	var wait sync.WaitGroup
	for _, replica := range at {
		wait.Go(func() {
			for ctx.Err() == nil {
				if when, err := write(ctx, replica); err == nil {
					committed <- when
					return
				}
				time.Sleep(time.Millisecond)
			}
		})
	}
	defer wait.Wait()
	defer cancel()
	select {
	case when := <-committed:
		return when, nil
	case <-ctx.Done():
		return time.Time{}, fmt.Errorf("replicas %v committed no write within 20s", at)
	}
}
