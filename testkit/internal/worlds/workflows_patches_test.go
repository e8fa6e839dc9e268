package worlds_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

// giftRelease is a version of a workflow that gains a step.
type giftRelease int

const (
	withoutWrapping giftRelease = iota
	wrappingOff
	wrappingOn
)

var (
	isWrapped = workflow.DefineQuery[int, bool]("IsWrapped")
	handOut   = workflow.DefineSignal[int]("HandOut")
)

func (r giftRelease) define() *workflow.Workflow[bool, bool] {
	return workflow.Define("gift", func(w *workflow.Run, waits bool) (wrapped bool, err error) {
		isWrapped.Answer(w, func(int) (bool, error) { return wrapped, nil })
		if r != withoutWrapping && w.PatchedIf("wrap", r == wrappingOn) {
			w.After(time.Hour)
			wrapped = true
		}
		if waits {
			_, err = handOut.Receive(w, 0)
		}
		return wrapped, err
	}, workflow.Queries(isWrapped), workflow.Signals(handOut))
}

// giftShop deploys those releases. Its runs are numbered, and the odd ones stay open.
type giftShop struct {
	*testkit.World
	flow    *workflow.Workflow[bool, bool] // for the nodes that start from now on
	wrapped []bool                         // the first answer of each run
}

func playGiftShop(t *testing.T, nodes int, first giftRelease, script func(*giftShop)) {
	await.Medium(t)
	testkit.Run(t, testkit.Scenario{Nodes: nodes, For: time.Millisecond, Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		g := &giftShop{flow: first.define()}
		s.KindsOf = func(int) []ringactor.Kind { return []ringactor.Kind{g.flow.With(ringactor.Replicas(uint32(nodes)))} }
		s.Setup = func(w *testkit.World) {
			g.World = w
			stage.Formed(w)
			script(g)
		}
	}})
}

func (g *giftShop) until(what string, call sideCall) {
	stage.Until(g.World, what, time.Minute, func() error { return call(context.Background(), g.Node(1).Running()) })
}

func (g *giftShop) deploy(r giftRelease, n *testkit.Node) {
	g.flow = r.define()
	n.Restart()
	g.RunUntil(inside.OfNode(n).HasJoined, time.Minute)
}

func (g *giftShop) ask(run int) (wrapped bool, refusal string) {
	g.until("a query is handled", func(ctx context.Context, n *node.Node) (err error) {
		wrapped, err = isWrapped.Ask(ctx, g.flow.Run(n, fmt.Sprint(run)), 0)
		if refusal = ringactor.RefusalReason(err); refusal != "" {
			return nil
		}
		return err
	})
	return wrapped, refusal
}

func (g *giftShop) start() (wrapped bool) {
	run := len(g.wrapped)
	g.until("a run starts", func(ctx context.Context, n *node.Node) error {
		_, err := g.flow.Start(ctx, n, fmt.Sprint(run), run%2 == 1)
		return err
	})
	wrapped, _ = g.ask(run)
	g.wrapped = append(g.wrapped, wrapped)
	return wrapped
}

func (g *giftShop) expectSameAnswers() {
	for run, want := range g.wrapped {
		got, refusal := g.ask(run)
		g.Require("a run keeps its path", got == want && refusal == "", "run %d answers %t, %q", run, got, refusal)
	}
}

// expectFinding wants a healthy cluster if the text is empty.
func (g *giftShop) expectFinding(text string) {
	stage.Until(g.World, "the status is true", 15*time.Second, func() error {
		answer, err := g.Node(1).Ask(actors.NameNode, &node.GetDiagnosis{}, 5*time.Second)
		if err != nil {
			return err
		}
		d := answer.(*client.Diagnosis)
		isReported := d.Verdict == client.VerdictDegraded && slices.ContainsFunc(d.Findings, func(f client.Finding) bool {
			return f.Cause == client.CauseQueriesFailing && strings.Contains(f.Message, text) && slices.Contains(f.Kinds, g.flow.Name)
		})
		if text == "" && d.Verdict == client.VerdictHealthy || text != "" && isReported {
			return nil
		}
		return fmt.Errorf("got %+v, want the finding %q", d, text)
	})
}

func TestAPatchIsSwitchedNodeByNode(t *testing.T) {
	playGiftShop(t, 3, withoutWrapping, func(g *giftShop) {
		for _, release := range []giftRelease{wrappingOff, wrappingOn, wrappingOff, wrappingOn} {
			for _, n := range g.Nodes() {
				g.start()
				g.deploy(release, n)
				g.expectSameAnswers()
			}
			g.Require("new runs follow the switch", g.start() == (release == wrappingOn), "release %d", release)
		}
		for run := 1; run < len(g.wrapped); run += 2 {
			g.until("an open run completes", func(ctx context.Context, n *node.Node) error {
				handle := g.flow.Run(n, fmt.Sprint(run))
				if err := handOut.Send(ctx, handle, 0, ringactor.WithRequestID("out")); err != nil {
					return err
				}
				_, err := handle.Result(ctx)
				return err
			})
		}
		g.expectSameAnswers()
		g.expectFinding("")
	})
}

func TestTheStatusReportsQueriesThatARollbackBreaks(t *testing.T) {
	playGiftShop(t, 1, wrappingOn, func(g *giftShop) {
		expectRefusal := func(run int) {
			_, refusal := g.ask(run)
			g.Require("the old program can't replay the run", refusal == "no_replay", "run %d: %q", run, refusal)
		}
		for range 100 {
			g.start()
		}
		g.deploy(withoutWrapping, g.Node(1))
		for run := range g.wrapped {
			expectRefusal(run)
		}
		g.RunFor(5*time.Minute - 10*time.Second)
		g.expectFinding("queries have failed (100)")

		g.until("a run is killed", func(ctx context.Context, n *node.Node) error { return g.flow.Run(n, "1").Kill(ctx) })
		expectRefusal(1) // which doesn't prolong the finding
		g.RunFor(10 * time.Second)
		g.expectFinding("")
		expectRefusal(0)
		g.expectFinding("queries have failed (1)")

		g.deploy(wrappingOff, g.Node(1))
		g.expectSameAnswers()
		g.expectFinding("")
	})
}
