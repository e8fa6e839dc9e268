//go:build long

package scenarios_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const (
	limitersKind = "rivven-limits"
	noneExceeded = "work: no limit is exceeded"
	noneStarves  = "work: no tenant starves"
)

// service is what the activities of two kinds call under one limit. It checks the limit at every start.
type service struct {
	running, perTenant, starts int // 0: no bound
	per, takes                 time.Duration
	options                    []ringactor.ActivityOption

	w        *testkit.World
	kinds    []ringactor.Kind
	calls    []*serviceCall // that are running
	began    []time.Duration
	ended    map[string]int // by tenant
	sent     int
	most     int
	cutOff   int
	failures []string
}

type serviceCall struct {
	tenant string
	node   uint64
}

func (s *service) vary(script func(*testkit.World, *service)) func(*rand.Rand, *testkit.Scenario) {
	return func(_ *rand.Rand, scenario *testkit.Scenario) {
		s := new(*s)
		s.declare()
		scenario.Kinds, scenario.For = s.kinds, time.Millisecond
		scenario.Setup = func(w *testkit.World) {
			s.w = w
			formed(w)
			for _, kind := range append(slices.Clone(s.kinds), ringactor.Kind{Name: limitersKind, Partitions: 1}) {
				if len(w.Nodes()) > 1 {
					w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
				}
			}
			script(w, s)
		}
	}
}

func (s *service) play(t *testing.T, script func(*testkit.World, *service)) {
	t.Helper()
	testkit.Run(t, testkit.Scenario{Vary: s.vary(script)})
}

func (s *service) playOnce(t *testing.T, nodes int, script func(*testkit.World, *service)) {
	t.Helper()
	if err := testkit.Find(testkit.Scenario{Nodes: nodes, Vary: s.vary(script)}, 1); err != nil {
		t.Fatal(err)
	}
}

func (s *service) declare() {
	var bounds []ringactor.LimitOption
	if s.running > 0 {
		bounds = append(bounds, ringactor.Running(s.running))
	}
	if s.perTenant > 0 {
		bounds = append(bounds, ringactor.PerTenant(s.perTenant))
	}
	if s.starts > 0 {
		bounds = append(bounds, ringactor.Rate(s.starts, s.per))
	}
	call := ringactor.Activity(s.call, append(slices.Clone(s.options), ringactor.Under(ringactor.Limit("service", bounds...)), ringactor.MaxAttempts(1))...)
	s.ended = map[string]int{}
	for _, name := range []string{"left", "right"} {
		s.kinds = append(s.kinds, commanded(name, s.handle, call))
	}
}

// handle takes "TENANT COUNT", or the reason of a failure.
func (s *service) handle(t *ringactor.Turn, command string) error {
	var tenant string
	var count int
	if _, err := fmt.Sscan(command, &tenant, &count); err != nil {
		s.failures = append(s.failures, command)
	}
	for range count {
		t.RunWith(wrapperspb.Bool(true), ringactor.Tenant(tenant))
	}
	return nil
}

func (s *service) call(ctx context.Context, _ string, _ *wrapperspb.BoolValue) (*wrapperspb.Int64Value, error) {
	a, now := ringactor.ActivityOf(ctx), s.w.Now()
	c, ofTenant := &serviceCall{a.Tenant, a.Node}, 0
	s.calls, s.began = append(s.calls, c), append(s.began, now)
	s.most = max(s.most, len(s.calls))
	for _, other := range s.calls {
		if other.tenant == c.tenant {
			ofTenant++
		}
	}
	if s.running > 0 && len(s.calls) > s.running || s.perTenant > 0 && ofTenant > s.perTenant {
		s.w.Fail(noneExceeded, "%d attempts run, %d of them for %s", len(s.calls), ofTenant, c.tenant)
	}
	if i := len(s.began) - 1 - s.starts; s.starts > 0 && i >= 0 && now-s.began[i] < s.per {
		s.w.Fail(noneExceeded, "%d attempts have started within %v", s.starts+1, now-s.began[i])
	}
	err := testkit.Sleep(ctx, s.takes)
	s.calls = slices.DeleteFunc(s.calls, func(other *serviceCall) bool { return other == c })
	if err != nil {
		s.cutOff++
	} else {
		s.ended[c.tenant]++
	}
	return wrapperspb.Int64(1), err
}

// add gives a tenant activities on each of so many keys of both kinds.
func (s *service) add(tenant string, keys, each int) {
	from := s.w.Nodes()[slices.IndexFunc(s.w.Nodes(), (*testkit.Node).Up)]
	for key := range keys {
		mustCommand(s.w, from, s.kinds[key%2], fmt.Sprint(tenant, key), fmt.Sprint(tenant, " ", each))
	}
	s.sent += keys * each
}

func (s *service) awaitAll(within time.Duration) {
	awaitCount(s.w, "work: every activity ends", within, func() (sum int) {
		for _, count := range s.ended {
			sum += count
		}
		return min(sum, s.sent)
	}, s.sent)
	s.w.Require("work: no activity fails", len(s.failures) == 0, "%q", s.failures)
}

// requireFlow checks that planned moves have neither ended an attempt nor stalled the work.
func (s *service) requireFlow(longestPause time.Duration) {
	s.w.Require("work: a planned move cuts nothing off", s.cutOff == 0 && len(s.began) == s.sent, "%d activities had %d attempts, of which %d were cut off", s.sent, len(s.began), s.cutOff)
	for i := 1; i < len(s.began); i++ {
		pause := s.began[i] - s.began[i-1]
		s.w.Require("work: a planned move doesn't stall a limit", pause <= longestPause, "nothing started for %v before %v", pause, s.began[i])
	}
}

func (s *service) transferAll(r *rand.Rand) {
	for _, kind := range []string{limitersKind, "left", limitersKind, "right"} {
		askPartition(s.w, kind, 0, &consensus.TransferLeadership{})
		s.w.RunFor(time.Duration(r.IntN(2000)) * time.Millisecond)
	}
}

func (s *service) restartAll() {
	for _, n := range s.w.Nodes() {
		n.Leave(30 * time.Second)
		s.w.RunUntil(func() bool { return !n.Up() }, time.Minute)
		n.Restart()
		s.w.RunFor(3 * time.Second)
	}
}

// kill ends a node's process, and its calls with it.
func (s *service) kill(n *testkit.Node) {
	n.Crash(testkit.LoseUnsynced)
	s.calls = slices.DeleteFunc(s.calls, func(c *serviceCall) bool { return c.node == n.NodeID() })
}

// limitsHunt has backlogs of two tenants while all that can move as planned does so.
func limitsHunt() testkit.Scenario {
	return testkit.Scenario{Vary: func(r *rand.Rand, scenario *testkit.Scenario) {
		s := &service{running: 5, perTenant: 3 + r.IntN(3), takes: 2 * time.Second}
		if r.IntN(2) == 0 {
			s.starts, s.per = 8, 4*time.Second
		}
		s.vary(moveUnderALimit)(r, scenario)
	}}
}

func moveUnderALimit(w *testkit.World, s *service) {
	s.add("a", 8, 5)
	s.add("b", 8, 5)
	w.RunFor(time.Second)
	s.add("c", 1, 1)
	s.add("d", 1, 1)
	awaitCount(w, noneStarves, s.per+2*s.takes+time.Second, func() int { return s.ended["c"] + s.ended["d"] }, 2)
	budgetWorld{w, s.kinds[0]}.splitTo(2)
	s.transferAll(w.Rand("transfers"))
	s.restartAll()
	s.awaitAll(time.Minute)
	s.requireFlow(max(s.per, s.takes) + 4*time.Second)
	w.Require("work: a limit is used in full", s.most == s.running, "at most %d attempts ran", s.most)
}

func TestScenarioLimitHoldsThroughPlannedMoves(t *testing.T) {
	t.Parallel()
	testkit.Run(t, limitsHunt())
}

func TestScenarioLimitLiftsTheDefaultConcurrency(t *testing.T) {
	t.Parallel()
	(&service{running: 50, takes: time.Second}).playOnce(t, 1, func(w *testkit.World, s *service) {
		s.add("a", 1, 200)
		s.awaitAll(4*s.takes + 500*time.Millisecond)
		w.Require("work: a limit is used in full", s.most == 50, "at most %d attempts ran", s.most)
	})
}

// The tenant with the backlog has more keys than the lane has places, and may use only two of them.
func TestScenarioTenantWithManyKeysLeavesRoomInALane(t *testing.T) {
	t.Parallel()
	for _, perTenant := range []int{2, 100} {
		s := &service{perTenant: perTenant, takes: time.Second, options: []ringactor.ActivityOption{ringactor.Concurrency(3)}}
		s.playOnce(t, 1, func(w *testkit.World, s *service) {
			s.add("big", 60, 2)
			s.add("small", 1, 3)
			awaitCount(w, noneStarves, 4*s.takes+500*time.Millisecond, func() int { return s.ended["small"] }, 3)
			w.Require(noneExceeded, s.most <= 2*3, "%d attempts ran in two partitions", s.most)
		})
	}
}

func TestScenarioRateOutlastsRestartsAndCrashes(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		(&service{starts: 10, per: time.Minute, takes: time.Second}).playOnce(t, nodes, func(w *testkit.World, s *service) {
			s.add("a", 2, 20)
			w.RunFor(time.Second)
			w.Require("work: an unused rate allows a burst", len(s.began) == 10, "%d attempts have started", len(s.began))
			s.restartAll()
			awaitCount(w, "work: the rate comes back", time.Minute, func() int { return len(s.began) }, 20)

			// The last burst is in no note, and nobody who knew of it survives.
			s.starts = 0
			for _, n := range w.Nodes() {
				s.kill(n)
				n.Restart()
			}
			w.RunFor(32 * time.Second)
			w.Require(noneExceeded, len(s.began) <= 25, "%d attempts have started in the half minute after the crash", len(s.began)-20)
			s.awaitAll(4 * time.Minute)
		})
	}
}

func TestScenarioAttemptWithoutAPermitEndsBeforeTheNext(t *testing.T) {
	t.Parallel()
	for _, withLimiter := range []bool{false, true} {
		(&service{running: 2, takes: 40 * time.Second}).play(t, func(w *testkit.World, s *service) {
			s.add("a", 1, 4)
			w.RunFor(time.Second)
			alone := leaderOf(w, "left", 0)
			limiter := alone
			if !withLimiter {
				limiter = w.NodesWithout(alone)[0]
			}
			if leaderOf(w, limitersKind, 0) != limiter {
				askPartition(w, limitersKind, 0, &consensus.TransferLeadership{ToReplica: limiter.Replica()})
				w.RunFor(2 * time.Second)
			}
			isolateFor(w, alone, 25*time.Second)
			w.Require("work: the permits of a lost node come back", len(s.calls) == 2 && s.cutOff == 2, "%d attempts run, and %d were cut off", len(s.calls), s.cutOff)
			s.awaitAll(2 * time.Minute)
		})
	}
}

// Only the limit's own partition loses its majority, so nothing but the permits can end the attempts.
func TestScenarioLostPermitIsNoFailedAttempt(t *testing.T) {
	t.Parallel()
	(&service{running: 2, takes: 30 * time.Second}).playOnce(t, 3, func(w *testkit.World, s *service) {
		s.add("a", 1, 2)
		w.RunFor(time.Second)
		table := w.View().Table()
		group := actors.RaftName(table.Kind(limitersKind).Group(table.KindPartition(limitersKind, 0)).Name())
		for range 15 * 50 {
			w.RunFor(20 * time.Millisecond)
			for _, n := range w.Nodes() {
				if _, runs := n.System().ProcessRegistry.GetLocal(group); runs {
					n.System().Root.Stop(n.System().NewLocalPID(group))
				}
			}
		}
		w.Require("work: an attempt ends with its permit", s.cutOff == 2 && len(s.calls) == 0, "%d were cut off, and %d run", s.cutOff, len(s.calls))
		s.awaitAll(2 * time.Minute)
	})
}

func TestScenarioOverrideOfALimitOutlastsACrash(t *testing.T) {
	t.Parallel()
	(&service{running: 2, takes: time.Second}).playOnce(t, 3, func(w *testkit.World, s *service) {
		s.add("a", 2, 1)
		s.awaitAll(5 * time.Second)
		stored := 0
		w.Node(2).Go("operator", func(ctx context.Context, n *node.Node) error {
			_, err := ringactor.InspectLimits(n).Override(ctx, "service", client.LimitValues{Running: 7})
			stored++
			return err
		})
		awaitCount(w, "work: an override is acknowledged", 5*time.Second, func() int { return stored }, 1)
		s.running = 7
		for _, n := range w.Nodes() {
			s.kill(n)
			n.Restart()
		}
		w.RunFor(10 * time.Second)
		s.add("a", 2, 20)
		s.awaitAll(10 * time.Second)
		w.Require("work: a limit is used in full", s.most == 7, "at most %d attempts ran", s.most)
	})
}

func TestScenarioLongWaitForALimitIsReported(t *testing.T) {
	t.Parallel()
	(&service{starts: 1, per: time.Hour}).playOnce(t, 1, func(w *testkit.World, s *service) {
		s.add("a", 1, 2)
		w.RunFor(5*time.Minute + 15*time.Second)
		answer, _ := w.Node(1).Ask(actors.NameNode, &node.GetDiagnosis{}, time.Minute)
		findings := answer.(*client.Diagnosis).Findings
		w.Require("work: a long wait is reported", slices.ContainsFunc(findings, func(f client.Finding) bool {
			return f.Cause == client.CauseActivitiesWaiting && strings.Contains(f.Message, `the limit "service"`)
		}), "%+v", findings)
	})
}
