//go:build long

package scenarios_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
)

type payment struct{ Cents int }

var (
	chargeCard = ringactor.DefineActivity[payment, int]("Charge")
	refundCard = ringactor.DefineActivity[payment, int]("Refund")
)

// slowCharge is a world in which a run is cancelled during a charge that ignores its context.
type slowCharge struct {
	inChild    bool // the refund is always in the parent
	onSuccess  bool // the refund is added with Future.Compensate
	faultFirst bool // the fault comes before the cancellation
	fault      leaderFault

	*testkit.World
	began time.Duration // the first attempt
	seen  []string      // by the payment service
}

// leaderFault hits the node that leads the partition of the charge, and runs its attempt.
type leaderFault func(w *testkit.World, kind string, leader *testkit.Node)

const (
	slowChargeTakes   = 20 * time.Second // longer than an election, and than the lease of an attempt
	slowChargeTimeout = 30 * time.Second
)

func TestScenarioARefundWaitsForItsCharge(t *testing.T) {
	t.Parallel()
	cases := map[string]slowCharge{"no fault": {}, "no fault in a child": {inChild: true}, "a late success": {onSuccess: true}}
	for name, fault := range map[string]leaderFault{
		"transfer": func(w *testkit.World, kind string, _ *testkit.Node) {
			askPartition(w, kind, 0, &consensus.TransferLeadership{})
		},
		"crash": func(_ *testkit.World, _ string, leader *testkit.Node) { leader.Crash(testkit.LoseUnsynced) },
		"cut":   func(w *testkit.World, _ string, leader *testkit.Node) { w.Net().Isolate(leader.ID()) },
	} {
		cases[name+" before"] = slowCharge{fault: fault, faultFirst: true}
		cases[name+" after"] = slowCharge{fault: fault}
		cases[name+" in a child"] = slowCharge{fault: fault, faultFirst: true, inChild: true}
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			testkit.Run(t, testkit.Scenario{Vary: func(_ *rand.Rand, s *testkit.Scenario) { *s = new(c).scenario() }})
		})
	}
}

// charge sends a request that the service carries out even if the node crashes. Later attempts don't get through.
func (c *slowCharge) charge(ctx context.Context, _ string, _ payment) (int, error) {
	if c.began > 0 {
		return 0, testkit.Sleep(ctx, time.Hour)
	}
	c.began = c.Now()
	c.After(slowChargeTakes-time.Millisecond, func() { c.seen = append(c.seen, "charge") })
	return 1, testkit.Sleep(context.WithoutCancel(ctx), slowChargeTakes)
}

func (c *slowCharge) refund(context.Context, string, payment) (int, error) {
	c.seen = append(c.seen, "refund")
	return 0, nil
}

func (c *slowCharge) scenario() testkit.Scenario {
	child := workflow.Define("child", func(w *workflow.Run, p payment) (int, error) { return workflow.Do(w, chargeCard, p).Get() })
	parent := workflow.Define("parent", func(w *workflow.Run, p payment) (int, error) {
		if c.onSuccess {
			return workflow.Do(w, chargeCard, p).Compensate(func(int) { workflow.Do(w, refundCard, p) }).Get()
		}
		w.Compensate(func() { workflow.Do(w, refundCard, p) })
		if c.inChild {
			return workflow.Start(w, child, w.ID()+"/bill", p).Get()
		}
		return workflow.Do(w, chargeCard, p).Get()
	})
	charge := chargeCard.Implement(c.charge, ringactor.AttemptTimeout(slowChargeTimeout))
	kinds := []ringactor.Kind{parent.With(charge, refundCard.Implement(c.refund))}
	if c.inChild {
		kinds = append(kinds, child.With(charge))
	}
	return testkit.Scenario{For: time.Millisecond, Kinds: kinds, Setup: func(w *testkit.World) {
		c.World = w
		formed(w)
		w.RunFor(3 * time.Second)
		c.play(parent, kinds[len(kinds)-1].Name)
	}}
}

func (c *slowCharge) play(parent *workflow.Workflow[payment, int], chargingKind string) {
	ctx, leader := context.Background(), leaderOf(c.World, chargingKind, 0)
	run, err := parent.Start(ctx, c.NodesWithout(leader)[0].Running(), "order", payment{})
	c.RunFor(time.Second)
	c.Require("the charge begins", c.began > 0, "%v", err)
	if c.faultFirst {
		c.fault(c.World, chargingKind, leader)
		c.RunFor(time.Duration(c.Rand("cancel").IntN(5000)) * time.Millisecond)
	}
	until(c.World, "the run is cancelled", time.Minute, func() error { return run.Cancel(ctx) })
	if c.fault != nil && !c.faultFirst {
		c.fault(c.World, chargingKind, leader)
	}
	status := awaitRunEnd(c.World, run)
	c.Require("the refund comes after the charge", slices.Equal(slices.Compact(c.seen), []string{"charge", "refund"}), "the service has seen %q", c.seen)
	c.Require("the run has the right result", status.Phase == workflow.Cancelled, "the run is %s", status.Phase)
	if c.fault == nil {
		took := c.Now() - c.began
		c.Require("workflows: a compensation waits no longer than it must", took < slowChargeTakes+3*time.Second, "the run has ended after %v", took)
	}
}
