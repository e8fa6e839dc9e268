package testkit_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// slowSaver is an app whose actors take most of their StopTimeout to save. No save may be cut short.
func slowSaver(takes time.Duration, isDeployed bool) testkit.Scenario {
	return testkit.AppScenario(func(w *testkit.World) testkit.App {
		begun, saving := 0, map[*actor.ActorSystem]int{}
		kind := ringactor.PerPartition("saver", 3, actor.PropsFromFunc(func(ctx actor.Context) {
			switch system := ctx.ActorSystem(); ctx.Message().(type) {
			case *wrapperspb.StringValue:
				ctx.Respond(wrapperspb.Bool(true))
			case *actor.Stopping:
				begun++
				saving[system]++
				ringactor.Await(ctx, func(ctx context.Context, _ ringactor.Node) error {
					err := testkit.Sleep(ctx, takes)
					saving[system]--
					return err
				}, nil)
			}
		}), ringactor.StopTimeout(takes+5*time.Second))
		systems := map[int]*actor.ActorSystem{}
		w.On(testkit.Match{Kind: "leave"}, func(e testkit.Event) { systems[e.Node] = w.Node(e.Node).System() })
		w.On(testkit.Match{Kind: "crash"}, func(e testkit.Event) {
			w.Require("no save is cut short", saving[systems[e.Node]] == 0, "node %d was killed", e.Node)
		})
		app := testkit.App{Kinds: []ringactor.Kind{kind}, Clients: 10}
		if isDeployed {
			app.Next = app.Kinds
		}
		app.Client = func(ctx context.Context, c *testkit.Caller) error {
			_, err := ringactor.Request[*wrapperspb.BoolValue](ctx, c, kind, "a", wrapperspb.String("reading"))
			return err
		}
		app.Check = func(context.Context, *testkit.Caller) error {
			if begun == 0 || len(systems) == 0 {
				return fmt.Errorf("%d actors have stopped, and %d nodes", begun, len(systems))
			}
			return nil
		}
		return app
	})
}

func TestDrainsOfTheKitWaitForTheStopTimeout(t *testing.T) {
	await.Medium(t)
	deployed := slowSaver(130*time.Second, true)
	deployed.Chaos = testkit.Plan{}
	if err := testkit.Find(deployed, 1); err != nil {
		t.Errorf("in a deployment: %v", err)
	}
	for node := 1; node <= 3; node++ { // the drain outlasts the faults
		drained := slowSaver(45*time.Second, false)
		drained.Nodes = 3
		drained.Chaos = testkit.Plan{Fixed: []testkit.Fault{{Kind: "leave", Node: node, At: 5 * time.Second, During: time.Second}}}
		if err := testkit.Find(drained, 1); err != nil {
			t.Errorf("when node %d leaves: %v", node, err)
		}
	}
}
