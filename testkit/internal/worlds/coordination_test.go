package worlds_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// TestCoordination runs an app with transactions, watches, leases, locks, a semaphore and a
// singleton, while nodes crash, pause, are cut off and have wrong clocks. Some seeds end with a restore.
func TestCoordination(t *testing.T) {
	testkit.Run(t, testkit.Scenario{Parallel: true, Vary: func(r *rand.Rand, s *testkit.Scenario) {
		if varyCoordination(r, s); r.IntN(5) == 0 {
			aimAtLeases(s)
		}
		inside.OfScenario(s).VaryContinents()
	}})
}

// varyCoordination has short worlds with few nodes and frequent faults, so that a seed is cheap.
func varyCoordination(r *rand.Rand, s *testkit.Scenario) {
	testkit.VaryCluster(r, s)
	varyTiming(r, &s.Chaos)
	s.Nodes = []int{1, 2, 3, 3, 3, 3, 3, 3, 4, 5}[r.IntN(10)]
	s.For = time.Duration(7+r.IntN(5)) * time.Second
	s.Disk.File = false
	if s.Limits.MetadataReplicas > 0 {
		s.Limits.MetadataReplicas = s.Nodes // nodes that join observe the metadata
		s.Chaos.Join = 5 * time.Second
	}
	configure, election := s.Configure, time.Duration(300+300*r.IntN(2))*time.Millisecond
	s.Configure = func(id int, cfg *node.Config) { // most turns would be ticks otherwise
		configure(id, cfg)
		cfg.Raft.ElectionTimeoutMin, cfg.Raft.Heartbeat = election, election*2/5
		cfg.Gossip.ProtocolPeriod = max(cfg.Gossip.ProtocolPeriod, 500*time.Millisecond)
	}
	switch r.IntN(4) { // among all other faults, few leases live for long
	case 0:
		s.Chaos = testkit.Plan{Aimed: time.Second, Transfer: 700 * time.Millisecond, Jump: s.Chaos.Jump, Skew: time.Second}
	case 1:
		s.Chaos = testkit.Plan{Pause: 1500 * time.Millisecond, Cut: 2 * time.Second, Partition: 4 * time.Second, Jump: s.Chaos.Jump, Skew: time.Second}
	}
	s.Workload = testkit.Workload{}
	if r.IntN(4) == 0 {
		s.Workload = testkit.Workload{Backups: 3 * time.Second, Restore: true}
	}
	c := &coordination{pauses: r.IntN(2), pausesUntil: s.For - 4*time.Second, revokes: r.IntN(2) == 0}
	s.Setup, s.Serve = c.setup, c.serve
	if r.IntN(2) == 0 { // its group makes a seed cost more
		s.Kinds = []ringactor.Kind{c.singleton.kind(c)}
	}
}

// aimAtLeases replaces the random faults by outages, one after the other.
func aimAtLeases(s *testkit.Scenario) {
	s.Nodes, s.Chaos, s.Limits.MetadataReplicas = 3, testkit.Plan{}, 0
	setup, end := s.Setup, s.For
	s.Setup = func(w *testkit.World) {
		setup(w)
		r := w.Rand("outages")
		for at := 1500 * time.Millisecond; at+outageLength < end; at += outageLength + 500*time.Millisecond {
			if r.IntN(3) == 0 {
				w.After(at, func() { lateAnswers(w, r) })
			} else {
				w.After(at, func() { outage(w, r) })
			}
		}
	}
}

// outageLength is longer than a lease.
const outageLength = 3500 * time.Millisecond

// outage takes a node away, mostly the leader, while its clock is as slow as it may be beside the
// others. A leader that is paused during the election still acts as one afterwards.
func outage(w *testkit.World, r *rand.Rand) {
	victim, _ := w.Leader()
	if victim == nil || r.IntN(3) == 0 {
		victim = w.Node(1 + r.IntN(3))
	}
	cut := r.IntN(3) > 0
	victim.Skew(-10_000)
	for _, n := range w.NodesWithout(victim) {
		if n.Skew(10_000); cut {
			w.Net().CutFor(victim.ID(), n.ID(), outageLength)
			w.Net().CutFor(n.ID(), victim.ID(), outageLength)
		}
	}
	victim.Pause(time.Duration(600+r.IntN(1800)) * time.Millisecond)
}

// lateAnswers cuts a follower off just after it has got the delayed answers to its keep-alives.
func lateAnswers(w *testkit.World, r *rand.Rand) {
	const delay = 300 * time.Millisecond
	leader, _ := w.Leader()
	victim := w.NodesWithout(leader)[r.IntN(2)]
	victim.Skew(-10_000)
	for _, n := range w.NodesWithout(victim) {
		n.Skew(10_000)
		w.Net().StallStreams(n.ID(), victim.ID(), delay)
		w.After(delay+10*time.Millisecond, func() { w.Net().CutFor(victim.ID(), n.ID(), outageLength-delay) })
	}
}

// coordination is the app of one seed, and what it has seen.
type coordination struct {
	*testkit.World
	rand    *rand.Rand
	cluster string // that was formed first

	pauses      int // of holders that are left
	pausesUntil time.Duration
	revokes     bool // operators do

	// At the end the tasks first finish their work, and then close their leases.
	finishing, closing bool
	over               bool // all checks of the first cluster have passed

	keys      keyLoad
	locks     lockLoad
	singleton singletonLoad
}

func (c *coordination) setup(w *testkit.World) {
	c.World, c.rand = w, w.Rand("coordination")
	c.keys.setup(c)
	c.locks.setup(c)
	inside.Of(w).OnMetadata(func(m *consensus.Applied) {
		if !c.over {
			c.keys.applied(m.Entry.Index, m.State.(metadata.State))
			c.locks.applied(m.State.(metadata.State))
		}
	})
	w.Eventually("coordination: the lock goes around again", time.Minute, c.locks.progress())
	if c.singleton.coordination != nil {
		w.Eventually("singleton: one is left, and it is not fenced", 2*time.Minute, c.singleton.progress())
	}
	w.Eventually("coordination: no claim is left behind", time.Minute, func(v testkit.View) error {
		if c.finishing = true; v.Table().ClaimCount() > 0 || c.locks.busy > 0 {
			return fmt.Errorf("%d claims are left, and %d tasks use a lock", v.Table().ClaimCount(), c.locks.busy)
		}
		return nil
	})
	w.Eventually("coordination: each dead lease ends", 30*time.Second, func(v testkit.View) error {
		if c.closing = true; v.Table().LeaseCount() > 0 || c.locks.leasing > 0 {
			return fmt.Errorf("%d leases are left, and %d tasks use one", v.Table().LeaseCount(), c.locks.leasing)
		}
		return c.keys.noneLeased(v.Table())
	})
	w.Eventually("coordination: watchers get every change", time.Minute, c.keys.settled)
	w.Eventually("all replicas agree", time.Minute, testkit.SameIndexes)
	w.Eventually("coordination: the histories are complete", time.Second, func(v testkit.View) error {
		c.keys.check()
		c.locks.check(v.Table())
		c.over = true
		return nil
	})
}

// serve starts the tasks of one process of a node.
func (c *coordination) serve(ctx context.Context, running *node.Node) error {
	if c.cluster == "" {
		c.cluster = running.ClusterID()
	}
	if c.over {
		if running.ClusterID() != c.cluster {
			c.locks.afterRestore(ctx, running)
		}
		return nil
	}
	n := c.nodeOf(running)
	n.Go("writer", c.keys.write)
	n.Go("watcher", c.keys.watch)
	n.Go("holder", c.locks.hold)
	n.Go("holder", c.locks.hold)
	if c.revokes {
		n.Go("operator", c.locks.revoke)
	}
	return nil
}

func (c *coordination) nodeOf(running *node.Node) *testkit.Node {
	return c.Nodes()[slices.IndexFunc(c.Nodes(), func(n *testkit.Node) bool { return n.Running() == running })]
}

// work is what a holder does between its read and its write. Faults at random times rarely hit
// that, so now and then it pauses its own node for longer than a lease.
func (c *coordination) work(ctx context.Context, running *node.Node) {
	if ctx.Err() == nil && c.pauses > 0 && c.Now() < c.pausesUntil && c.rand.IntN(4) == 0 {
		c.pauses--
		c.nodeOf(running).Pause(4 * time.Second)
	}
	c.pause(ctx, time.Duration([]int{20, 20, 200, 1000}[c.rand.IntN(4)])*time.Millisecond)
}

// pause sleeps for a random time, and reports whether the task is to go on.
func (c *coordination) pause(ctx context.Context, most time.Duration) bool {
	return testkit.Sleep(ctx, time.Duration(c.rand.Int64N(int64(most)))) == nil && !c.finishing
}

// sometimesImpatient returns a context that is cancelled soon in a quarter of the calls.
func (c *coordination) sometimesImpatient(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	if c.rand.IntN(4) == 0 {
		most := []time.Duration{3 * time.Millisecond, 50 * time.Millisecond, time.Second}[c.rand.IntN(3)]
		c.After(time.Duration(c.rand.Int64N(int64(most))), cancel)
	}
	return ctx, cancel
}

// expect fails the seed unless an error is one that faults explain, or one of those given.
func (c *coordination) expect(err error, others ...error) {
	for _, possible := range append(others, nil, coord.ErrUnavailable, coord.ErrUnknownOutcome, context.Canceled) {
		if errors.Is(err, possible) {
			return
		}
	}
	c.Fail("coordination: errors have a reason", "%v", err)
}

// fencedCounter is a store outside of the cluster. It refuses a token below one that it has seen.
type fencedCounter struct {
	highest       uint64
	value, writes int
}

func (f *fencedCounter) admit(token uint64) bool {
	f.highest = max(f.highest, token)
	return token == f.highest
}

// add reads the counter, calls meanwhile, and writes the sum. Any holder of a token may use it.
func (f *fencedCounter) add(w *testkit.World, token uint64, meanwhile func()) {
	if !f.admit(token) {
		meanwhile()
		return
	}
	read := f.value
	meanwhile()
	admitted := f.admit(token)
	w.Sometimes("a store outside refuses a stale token", !admitted)
	if admitted {
		f.value = read + 1
		f.writes++
		w.Require("coordination: no update is lost", f.value == f.writes, "the store outside has %d after %d additions, the last with token %d", f.value, f.writes, token)
	}
}
