package testkit_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// This program doesn't contain protoactor's scheduler, unlike that of testkit/internal/timers.

// lateTimer is an actor that sets a real timer, but only in one seed.
func lateTimer(w *testkit.World, seed uint64, ticks *int) *actor.Props {
	return actor.PropsFromFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *actor.Started:
			if system, self := ctx.ActorSystem(), ctx.Self(); w.Seed() == seed {
				time.AfterFunc(time.Hour, func() { system.Root.Send(self, "tick") })
			}
		case string:
			*ticks++
		}
	})
}

func TestTimerOfALaterSeedIsNoticed(t *testing.T) {
	ticks, seed := 0, uint64(2)
	scripted := testkit.Scenario{Nodes: 1, ActorsOnly: true, Parallel: true, For: 90 * time.Minute}
	scripted.OnStart = func(w *testkit.World, n *testkit.Node) {
		_, err := n.Spawn(lateTimer(w, seed, &ticks), "app")
		w.Require("the actor starts", err == nil, "%v", err)
	}
	app := testkit.AppScenario(func(w *testkit.World) testkit.App {
		return testkit.App{
			Kinds:   []ringactor.Kind{ringactor.Singleton("late", lateTimer(w, seed, &ticks))},
			Prepare: func(ctx context.Context, _ *testkit.Caller) error { return testkit.Sleep(ctx, 5*time.Second) },
		}
	})
	app.Chaos, app.For = testkit.Plan{}, time.Second
	for name, s := range map[string]testkit.Scenario{"scripted": scripted, "app": app} {
		got := fmt.Sprint(testkit.Find(s, 2))
		if !strings.HasPrefix(got, "seed 2: ") || !strings.Contains(got, "uses package time") {
			t.Errorf("%s: got %s", name, got)
		}
	}
	seed = 1 // the quick tests run no other
	if testkit.Run(t, scripted); ticks != 1 {
		t.Errorf("the timer has fired %d times", ticks)
	}
}
