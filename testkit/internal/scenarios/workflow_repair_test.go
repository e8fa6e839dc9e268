//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

// The nodes of a scenario in which one kind calls another. Node 1 serves the clients.
const (
	callerNode = 2
	calleeNode = 3
)

// apart gives a caller and a callee one replica each, on nodes of their own.
func apart(caller, callee ringactor.Kind, script func(*testkit.World, *node.Node)) testkit.Scenario {
	kinds := map[int][]ringactor.Kind{callerNode: {caller.With(ringactor.Replicas(1))}, calleeNode: {callee.With(ringactor.Replicas(1))}}
	return testkit.Scenario{For: time.Millisecond, KindsOf: func(id int) []ringactor.Kind { return kinds[id] }, Setup: func(w *testkit.World) {
		formed(w)
		w.RunFor(3 * time.Second)
		w.Require("the kinds are apart", stage.HolderOf(w, caller.Name).ID() == callerNode && stage.HolderOf(w, callee.Name).ID() == calleeNode, "")
		script(w, w.Node(1).Running())
	}}
}

// awaitRunEnd returns the status of a run once it has ended.
func awaitRunEnd[Out any](w *testkit.World, run workflow.Handle[Out]) (status workflow.Status) {
	until(w, "the run ends", 2*time.Minute, func() (err error) {
		status, err = run.Status(context.Background())
		if err == nil && status.Ended.IsZero() {
			return fmt.Errorf("the run is %s", status.Phase)
		}
		return err
	})
	return status
}

// repairCase is about a caller that calls after 5 s, and a callee that answers 30 s later.
type repairCase struct {
	lost             int // the node
	backupAt, lossAt time.Duration
	want             string // the answer, or the reason of the failure
}

const (
	beforeTheCall = time.Second
	duringTheCall = 15 * time.Second
	afterTheCall  = 50 * time.Second
)

// play leaves the cluster alone after the repair, so that no other message reveals the loss.
func (c repairCase) play(w *testkit.World) {
	w.RunFor(c.backupAt)
	file := inside.Of(w).TakeBackup()
	w.RunFor(c.lossAt - c.backupAt)
	stage.RepairFromBackup(w, w.Node(c.lost), file)
	w.RunFor(90 * time.Second)
}

func playRepairCases(t *testing.T, scenario func(repairCase) testkit.Scenario, cases map[string]repairCase) {
	t.Parallel()
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			testkit.Run(t, testkit.Scenario{Vary: func(_ *rand.Rand, s *testkit.Scenario) { *s = scenario(c) }})
		})
	}
}

func TestScenarioAParentEndsAfterARepair(t *testing.T) {
	playRepairCases(t, parentUnderRepair, map[string]repairCase{
		"the parent forgets the result": {callerNode, duringTheCall, afterTheCall, "paid"},
		"the parent forgets the child":  {callerNode, beforeTheCall, afterTheCall, "paid"},
		"the parent forgets nothing":    {callerNode, duringTheCall, duringTheCall, "paid"},
		"the child forgets its end":     {calleeNode, duringTheCall, afterTheCall, "paid"},
		"the child forgets its start":   {calleeNode, beforeTheCall, duringTheCall, "lost"},
	})
}

func parentUnderRepair(c repairCase) testkit.Scenario {
	ids := map[string]bool{}
	charge := ringactor.DefineActivity[int, string]("Charge")
	service := charge.Implement(func(_ context.Context, id string, _ int) (string, error) {
		ids[id] = true
		return "paid", nil
	})
	child := workflow.Define("child", func(w *workflow.Run, cents int) (string, error) {
		if cents > 0 {
			return workflow.Do(w, charge, cents).Get()
		}
		if err := w.Sleep(30 * time.Second); err != nil {
			return "", err
		}
		return "", workflow.Continue(w, 100) // the id of the charge must not depend on when this happens
	})
	parent := workflow.Define("parent", func(w *workflow.Run, cents int) (string, error) {
		if err := w.Sleep(5 * time.Second); err != nil {
			return "", err
		}
		return workflow.Start(w, child, w.ID()+"/bill", cents).Get()
	})
	return apart(parent.Kind, child.With(service), func(w *testkit.World, n *node.Node) {
		run, err := parent.Start(context.Background(), n, "order", 0)
		w.Require("the run starts", err == nil, "%v", err)
		c.play(w)
		status, err := run.Status(context.Background())
		w.Require("the run ends", !status.Ended.IsZero(), "the run is %s: %v", status.Phase, err)
		got, err := run.Result(context.Background())
		if failure, ok := errors.AsType[*workflow.Error](err); ok {
			got = failure.Reason
		}
		w.Require("the run has the right result", got == c.want, "the run ends with %q, %v; want %q", got, err, c.want)
		w.Require("the charge keeps its id", len(ids) <= 1, "the charge has %d ids", len(ids))
	})
}

func TestScenarioACallEndsAfterARepair(t *testing.T) {
	playRepairCases(t, callUnderRepair, map[string]repairCase{
		"the caller forgets the answer": {callerNode, duringTheCall, afterTheCall, "lost"},
		"the caller forgets the call":   {callerNode, beforeTheCall, afterTheCall, "done"},
		"the caller forgets nothing":    {callerNode, duringTheCall, duringTheCall, "done"},
		"the callee forgets the answer": {calleeNode, duringTheCall, afterTheCall, "done"},
		"the callee forgets the call":   {calleeNode, beforeTheCall, duringTheCall, "lost"},
		"the callee forgets nothing":    {calleeNode, duringTheCall, duringTheCall, "done"},
	})
}

func callUnderRepair(c repairCase) testkit.Scenario {
	type none = struct{}
	caller, callee := ringactor.Define[[]string]("caller"), ringactor.Define[int]("callee")
	work := ringactor.Declare[none, string](callee, "Work")
	finish := ringactor.Handle(callee, "Finish", func(t *ringactor.Turn, _ *int, token string) (none, error) {
		work.Reply(t, token, "done")
		return none{}, nil
	})
	work.Implement(func(t *ringactor.Turn, _ *int, _ none) (string, error) {
		t.After(30*time.Second, finish.Message(t.Defer()))
		return "", nil
	})
	call := ringactor.Handle(caller, "Call", func(t *ringactor.Turn, _ *[]string, _ none) (none, error) {
		t.Call(callee.Name, "b", work.Message(none{}))
		return none{}, nil
	})
	begin := ringactor.Handle(caller, "Begin", func(t *ringactor.Turn, _ *[]string, _ none) (none, error) {
		t.After(5*time.Second, call.Message(none{}))
		return none{}, nil
	})
	read := ringactor.Handle(caller, "Read", func(_ *ringactor.Turn, outcomes *[]string, _ none) ([]string, error) { return *outcomes, nil })
	ringactor.OnResult(caller, work, func(_ *ringactor.Turn, outcomes *[]string, outcome string, failed *ringactor.Failure) error {
		if failed != nil {
			outcome = failed.Reason
		}
		*outcomes = append(*outcomes, outcome)
		return nil
	})
	return apart(caller.Kind, callee.Kind, func(w *testkit.World, n *node.Node) {
		_, err := begin.Request(context.Background(), n, "a", none{})
		w.Require("the caller begins", err == nil, "%v", err)
		c.play(w)
		got, err := read.Request(context.Background(), n, "a", none{})
		w.Require("calls: each has one outcome", slices.Equal(got, []string{c.want}), "the caller has got %q, %v; want %q", got, err, c.want)
	})
}
