package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

const (
	guard, pool = "guard", "pool"
	poolSize    = 2
	counterKey  = "counter"
)

// lockLoad has the tasks that hold leases and locks. They don't look at their contexts while they
// work, like a process that is paused right after it has looked.
type lockLoad struct {
	*coordination
	leases []*coord.Lease // that have not been closed
	// revoked has the leases that an operator has tried to revoke. After a success it has the time by
	// which their holders must have given up.
	revoked map[uint64]time.Duration
	leaseOf map[*coord.Lock]uint64
	holders map[string][]*coord.Lock // whose contexts may last, by name
	leasing int                      // tasks that ask for a lease or have one
	busy    int                      // tasks that wait for a lock or hold one
	highest uint64                   // of all tokens
	guarded uint64                   // the last token of the guard
	grants  int
	// clockWasAhead is true if the first cluster has begun its tokens in the future.
	clockWasAhead bool

	outside fencedCounter
	written map[int]bool // the values of counterKey that were acknowledged
	unknown int          // its writes with an unknown outcome
}

func (l *lockLoad) setup(c *coordination) {
	*l = lockLoad{coordination: c, holders: map[string][]*coord.Lock{}, written: map[int]bool{}}
	l.revoked, l.leaseOf = map[uint64]time.Duration{}, map[*coord.Lock]uint64{}
	c.Invariant("coordination: a revoked lease ends", l.checkRevoked)
	c.Invariant("coordination: no lease ends early", func(v testkit.View) error {
		for _, lease := range l.leases {
			if left := lease.Remaining(); left > 0 && !l.over && !l.isRevoked(lease.ID()) && v.Table().Lease(lease.ID()) == nil {
				return fmt.Errorf("lease %d has ended, and its holder counts on %v more", lease.ID(), left)
			}
		}
		return nil
	})
}

func (l *lockLoad) applied(state metadata.State) {
	l.checkOwners(state)
	l.clockWasAhead = state.Coordination().GetLast() > uint64(world.Epoch.Add(l.Now()).UnixMicro())
}

// hold takes one lease after the other.
func (l *lockLoad) hold(ctx context.Context, n *node.Node) error {
	for l.pause(ctx, 300*time.Millisecond) {
		l.useLease(ctx, n)
	}
	return nil
}

func (l *lockLoad) useLease(ctx context.Context, n *node.Node) {
	l.leasing++
	defer func() { l.leasing-- }()
	lease, err := n.Coordination().Lease(ctx, time.Duration(1000+l.rand.IntN(2000))*time.Millisecond, "holder")
	if l.expect(err, coord.ErrLeaseEnded); err != nil {
		return
	}
	l.leases = append(slices.DeleteFunc(l.leases, func(old *coord.Lease) bool { return old.Remaining() < -time.Second }), lease)
	_, err = lease.Put(ctx, holderKey(lease.ID()), nil)
	l.expect(err, coord.ErrLeaseEnded)
	for lease.Context().Err() == nil && l.rand.IntN(20) > 0 && l.pause(ctx, 600*time.Millisecond) {
		l.useLock(ctx, n, lease)
	}
	l.Sometimes("a holder loses its lease", lease.Context().Err() != nil && ctx.Err() == nil)
	for l.finishing && !l.closing && testkit.Sleep(ctx, 100*time.Millisecond) == nil {
		continue // a claim that was left behind would live with the lease
	}
	if lease.Context().Err() == nil { // the others have to expire
		l.leases = slices.DeleteFunc(l.leases, func(other *coord.Lease) bool { return other == lease })
		l.expect(lease.Close(ctx))
	}
}

func (l *lockLoad) useLock(ctx context.Context, n *node.Node, lease *coord.Lease) {
	l.busy++
	defer func() { l.busy-- }()
	name, limit, take := guard, 1, lease.Lock
	switch l.rand.IntN(6) {
	case 0:
		take = lease.TryLock
	case 1, 2:
		name, limit = pool, poolSize
		take = func(ctx context.Context, name string) (*coord.Lock, error) { return lease.Acquire(ctx, name, poolSize) }
	}
	floor, earlier := l.highest, slices.Collect(l.View().Table().Claims(name))
	waiting, cancel := l.sometimesImpatient(ctx)
	lock, err := take(waiting, name)
	cancel()
	if l.expect(err, coord.ErrLeaseEnded, coord.ErrLocked); err != nil {
		l.Sometimes("a waiter gives up", ctx.Err() == nil && errors.Is(err, context.Canceled))
		return
	}
	l.leaseOf[lock] = lease.ID()
	l.checkGrant(lock, name, limit, floor)
	for _, claim := range earlier {
		now := l.View().Table().Claim(name, claim.GetTicket())
		l.Require("coordination: first come, first served", now == nil || now.GetToken() != 0, "token %d has overtaken %v", lock.Token(), now)
	}
	if name == pool {
		l.pause(ctx, 500*time.Millisecond)
	} else {
		l.outside.add(l.World, lock.Token(), func() { l.add(ctx, n.Coordination(), lock, func() { l.work(ctx, n) }) })
	}
	leaving, cancel := l.sometimesImpatient(ctx)
	l.expect(lock.Unlock(leaving))
	cancel()
}

// checkGrant compares a grant with the others. floor is the highest token before it was asked for.
func (l *lockLoad) checkGrant(lock *coord.Lock, name string, limit int, floor uint64) {
	revoked := func(lock *coord.Lock) bool { return l.isRevoked(l.leaseOf[lock]) }
	if name == guard && !revoked(lock) { // the answer to a revoked claim may come after that to the next one
		floor, l.guarded = max(floor, l.guarded), lock.Token()
	}
	l.Require("coordination: tokens rise", lock.Token() > floor && lock.Token() < 1<<53, "%s has token %d after %d", name, lock.Token(), floor)
	l.highest = max(l.highest, lock.Token())
	l.grants++
	l.holders[name] = slices.DeleteFunc(append(l.holders[name], lock), func(other *coord.Lock) bool { return other.Context().Err() != nil || revoked(other) })
	l.Require("coordination: a context ends before the next grant", len(l.holders[name]) <= limit, "%s has %d holders with token %d", name, len(l.holders[name]), lock.Token())
	l.Sometimes("a semaphore is full", len(l.holders[name]) == poolSize)
}

// add adds 1 to a key, with nothing but the lock as its condition.
func (l *lockLoad) add(ctx context.Context, c *coord.Client, lock *coord.Lock, meanwhile func()) {
	entry, err := c.Get(ctx, counterKey)
	if l.expect(err, coord.ErrNotFound); err != nil && !errors.Is(err, coord.ErrNotFound) {
		return
	}
	read, _ := strconv.Atoi(string(entry.Value))
	meanwhile()
	_, err = c.Txn(ctx, coord.Txn{If: []coord.Condition{lock.Held()}, Then: []coord.Op{coord.Put(counterKey, []byte(strconv.Itoa(read+1)))}})
	l.expect(err, coord.ErrConditionFailed)
	l.Sometimes("a transaction refuses a stale token", errors.Is(err, coord.ErrConditionFailed))
	if errors.Is(err, coord.ErrUnknownOutcome) {
		l.unknown++
	}
	if err == nil {
		l.Require("coordination: no update is lost", !l.written[read+1], "two holders wrote %d, the last with token %d", read+1, lock.Token())
		l.written[read+1] = true
	}
}

func (l *lockLoad) progress() func(testkit.View) error {
	want := 0
	return func(testkit.View) error {
		if want == 0 {
			want = l.grants + 3
		}
		if l.grants < want {
			return fmt.Errorf("%d grants are missing", want-l.grants)
		}
		return nil
	}
}

func (l *lockLoad) check(table metadata.State) {
	sum, _ := strconv.Atoi(string(table.Config(counterKey).GetValue()))
	l.Require("coordination: no update is lost", len(l.written) <= sum && sum <= len(l.written)+l.unknown,
		"the counter is %d after %d additions, and %d with an unknown outcome", sum, len(l.written), l.unknown)
}

// afterRestore takes the guard, which the backup may show as held.
func (l *lockLoad) afterRestore(ctx context.Context, n *node.Node) {
	c := n.Coordination()
	lease, err := c.Lease(ctx, time.Minute, "restored")
	if l.expect(err); err != nil {
		return
	}
	for other := range l.View().Table().Leases() {
		l.Require("coordination: a restore ends all leases", other.GetName() == "restored", "%v is left", other)
	}
	if l.clockWasAhead { // then the operator has to give a floor
		l.Sometimes("an operator raises the tokens", true)
		if _, err := consensus.Reply[*consensus.Proposed](live.Ask(ctx, n.System(), n.Group(), consensus.NewPropose(&metadata.RaiseTokens{Floor: l.highest}))); err != nil {
			return
		}
	}
	floor := l.highest
	lock, err := lease.Lock(ctx, guard)
	if l.expect(err); err == nil {
		l.checkGrant(lock, guard, 1, floor)
		l.Sometimes("a lock is granted after a restore", true)
	}
	l.expect(lease.Close(ctx))
}
