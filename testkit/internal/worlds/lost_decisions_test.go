package worlds_test

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/raftactor/applier"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/durable"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

const (
	decisionsSettle  = "transactions: a repair leaves no key locked unnoticed"
	tearsAreReported = "transactions: the status reports that a repair may have torn some"
)

// TestLostDecisions repairs one of the three kinds in a chain of transactions from a backup that was taken under load.
func TestLostDecisions(t *testing.T) {
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Vary: varyLostDecisions})
}

// chain is a world in which each transaction adds 1 to the same key of three kinds. Each has its one replica on a node of its own.
type chain struct {
	gaps
	kinds     []ringactor.Kind
	attempted [chainKeys]int64
	stop      bool
}

const chainKeys = 4

// playChain runs a script once the load has begun.
func playChain(s *testkit.Scenario, script func(*chain)) {
	playIdleChain(s, func(c *chain) {
		inside.Of(c.World).Try("all kinds serve", func() error {
			return c.run(func(ctx context.Context, n *node.Node) error { return c.add(ctx, n, 0, 0) })
		})
		c.load()
		script(c)
	})
}

func playIdleChain(s *testkit.Scenario, script func(*chain)) {
	c := &chain{}
	for _, name := range []string{"a", "b", "c"} {
		c.kinds = append(c.kinds, ringactor.Durable(name, func(_ *ringactor.Turn, sum *wrapperspb.Int64Value, m proto.Message) (proto.Message, error) {
			add, _ := m.(*wrapperspb.Int64Value)
			sum.Value += add.GetValue()
			return sum, nil
		}, ringactor.Partitions(1), ringactor.Replicas(1)))
	}
	*s = testkit.Scenario{Nodes: 5, For: time.Millisecond, KindsOf: func(id int) []ringactor.Kind { return c.kinds[min(max(id-2, 0), 3):min(max(id-1, 0), 3)] }}
	s.Setup = func(w *testkit.World) {
		c.World = w
		w.AwaitLeader(20 * time.Second)
		script(c)
	}
}

// varyLostDecisions draws which kind is lost, and whether transactions are stuck at that time.
func varyLostDecisions(r *rand.Rand, s *testkit.Scenario) {
	lost, stuck := r.IntN(3), r.IntN(2) == 0
	playChain(s, func(c *chain) {
		w := c.World
		w.RunFor(time.Duration(50+r.IntN(50)) * time.Millisecond)
		saved, parts := &inside.Backup{Cluster: w.Node(1).Disk().ClusterID()}, inside.Of(c.World).ReadBackup()
		err := saved.Check(parts)
		w.Require("backup: whole", err == nil, "%v", err)
		c.checkCut(parts)
		w.RunFor(100 * time.Millisecond)
		if stuck {
			w.Node(4).Crash(testkit.KeepPageCache)
			w.RunFor(time.Second)
		}
		c.stop = true
		w.RunFor(time.Second)
		if stuck && lost < 2 {
			w.Node(lost + 2).Crash(testkit.KeepPageCache) // before the last kind returns
			w.Node(4).Restart()
		}
		c.repair(partition.Group{Kind: c.kinds[lost].Name}, saved)
		c.check(lost)
		c.Require(tearsAreReported, c.reports(client.CauseTransactionsTorn), "kind %d was repaired", lost)
	})
}

// TestTransactionsWaitForAHold lets the hold of a backup end late on one kind of the chain.
func TestTransactionsWaitForAHold(t *testing.T) {
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Vary: varyLateHold})
}

// varyLateHold draws the kind that is still held while the others go on. Its copy is the state at the end
// of its hold, so any step that it takes meanwhile is missing from the other copies.
func varyLateHold(r *rand.Rand, s *testkit.Scenario) {
	late := 2 + r.IntN(3)
	playChain(s, func(c *chain) {
		c.RunFor(time.Duration(50+r.IntN(50)) * time.Millisecond)
		delayed := false
		c.On(testkit.Match{Message: (*durable.Hold)(nil), Node: late}, func(testkit.Event) {
			if !delayed {
				delayed = true
				c.Net().CutFor(1, late, 300*time.Millisecond) // node 1 takes the backup
			}
		})
		c.checkCut(inside.Of(c.World).ReadBackup())
		c.Require("transactions: the backup holds each kind", delayed, "node %d got no hold", late)
		c.stop = true
	})
}

func (c *chain) run(task func(context.Context, *node.Node) error) error {
	ended, result := false, errors.New("it has not returned")
	c.Node(1).Go("task", func(ctx context.Context, n *node.Node) error {
		result, ended = task(ctx, n), true
		return nil
	})
	c.RunUntil(func() bool { return ended }, time.Minute)
	return result
}

func (c *chain) add(ctx context.Context, n *node.Node, key int, amount int64) error {
	var steps []ringactor.Step
	for _, kind := range c.kinds {
		steps = append(steps, ringactor.On[*wrapperspb.Int64Value](kind, strconv.Itoa(key), wrapperspb.Int64(amount)))
	}
	return ringactor.Transact(ctx, n, steps...)
}

func (c *chain) load() {
	for key := range chainKeys {
		c.Node(1).Go("client", func(ctx context.Context, n *node.Node) error {
			for added := true; added && !c.stop && ctx.Err() == nil; {
				c.attempted[key]++
				added = c.add(ctx, n, key, 1) == nil
			}
			return nil
		})
	}
}

// checkCut wants the last kind of a backup to be ahead of the first by no more than the one transaction that is under way.
func (c *chain) checkCut(parts []*node.BackupPart) {
	sums := map[string]*[chainKeys]wrapperspb.Int64Value{}
	for _, part := range parts {
		id, isKind := partition.ParseGroup(part.Snapshot.Group)
		if !isKind {
			continue
		}
		replica := &durable.Replica{}
		err := applier.Replay(replica.NewMachine(), part.Snapshot, bytes.NewReader(part.Data), nil)
		sums[id.Kind] = new([chainKeys]wrapperspb.Int64Value)
		for key := range chainKeys {
			err = cmp.Or(err, proto.Unmarshal(replica.State().Get(strconv.Itoa(key)), &sums[id.Kind][key]))
		}
		c.Require("backup: whole", err == nil, "%v", err)
	}
	for key := 0; key < chainKeys && len(sums) == len(c.kinds); key++ {
		first, last := sums["a"][key].GetValue(), sums["c"][key].GetValue()
		c.Require("transactions: a backup is a consistent cut", first <= last && last <= first+1, "key %d has the sums %d and %d", key, first, last)
	}
}

// check aborts what is in doubt, as an operator would. The two kinds that have lost nothing must then agree, unless that was a wrong guess.
func (c *chain) check(lost int) {
	c.RunFor(30 * time.Second)
	reported, anyDoubted := c.reports(client.CauseTransactionInDoubt), false
	for key := range chainKeys {
		doubted := false
		var sums []int64
		for i, kind := range slices.Backward(c.kinds) {
			inside.Of(c.World).Try(decisionsSettle, func() error {
				return c.run(func(ctx context.Context, n *node.Node) error {
					k, err := ringactor.Inspect(ctx, n, kind.Name)
					if err != nil {
						return err
					}
					if lock, _ := k.LockOf(ctx, strconv.Itoa(key)); lock != nil && lock.InDoubt {
						doubted, err = true, k.Decide(ctx, lock.Key, lock.Transaction, false)
					}
					sum, unread := ringactor.Request[*wrapperspb.Int64Value](ctx, n, kind, strconv.Itoa(key), wrapperspb.Int64(0))
					if unread == nil && i != lost {
						sums = append(sums, sum.GetValue())
					}
					return cmp.Or(err, unread)
				})
			})
		}
		c.Sometimes("transactions: one is in doubt", doubted)
		c.Require("transactions: a key that remembers the decision is asked", !doubted || lost > 0, "key %d of the first kind is in doubt", key)
		c.Require("transactions: a repair repeats no step", len(sums) == 2 && sums[0] <= c.attempted[key] && (doubted || sums[0] == sums[1]),
			"key %d has the sums %v after %d transactions, and kind %d was lost", key, sums, c.attempted[key], lost)
		anyDoubted = anyDoubted || doubted
	}
	c.Require("transactions: the status reports what is in doubt", reported == anyDoubted, "reported: %t, in doubt: %t", reported, anyDoubted)
}

func (c *chain) reports(cause client.Cause) bool {
	answer, _ := c.Node(1).Ask(actors.NameNode, &node.GetDiagnosis{}, time.Minute)
	d, ok := answer.(*client.Diagnosis)
	return ok && slices.ContainsFunc(d.Findings, func(f client.Finding) bool { return f.Cause == cause })
}

// TestLongLocksAreReported stops the last kind of the chain under load.
func TestLongLocksAreReported(t *testing.T) {
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		playChain(s, func(c *chain) {
			c.Node(4).Crash(testkit.KeepPageCache)
			c.RunFor(55 * time.Second)
			c.Require("transactions: a lock is not reported within a minute", !c.reports(client.CauseKeysLocked), "")
			c.RunFor(20 * time.Second)
			c.Require("transactions: a long lock is reported", c.reports(client.CauseKeysLocked), "")
			c.stop = true
			c.Node(4).Restart()
			c.RunFor(30 * time.Second)
			c.Require("transactions: the report ends with the lock", !c.reports(client.CauseKeysLocked), "")
		})
	}})
}

// TestTornTransactionIsReported repairs from a backup that is older than the only transaction, so that
// only the partition of its first key knows of it.
func TestTornTransactionIsReported(t *testing.T) {
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		playIdleChain(s, func(c *chain) {
			c.RunFor(20 * time.Second)
			saved := &inside.Backup{Cluster: c.Node(1).Disk().ClusterID()}
			err := saved.Check(inside.Of(c.World).ReadBackup())
			c.Require("backup: whole", err == nil, "%v", err)
			err = c.run(func(ctx context.Context, n *node.Node) error {
				on := ringactor.On[*wrapperspb.Int64Value]
				return ringactor.Transact(ctx, n, on(c.kinds[0], "0", wrapperspb.Int64(-1)), on(c.kinds[1], "0", wrapperspb.Int64(1)))
			})
			c.Require("the transaction succeeds", err == nil, "%v", err)
			c.repair(partition.Group{Kind: "c"}, saved)
			c.Require("transactions: the repair of another kind tears none", !c.reports(client.CauseTransactionsTorn), "")
			c.repair(partition.Group{Kind: "b"}, saved)
			c.Require(tearsAreReported, c.reports(client.CauseTransactionsTorn), "")
		})
	}})
}
