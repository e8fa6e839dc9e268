//go:build long

// Package timers_test is a program of its own, because its timers would make the seeds of other tests run a second time.
package timers_test

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/scheduler"

	"github.com/hupe1980/rivven-cluster/testkit"
)

type tick struct{}

// The timers are so long that none fires in real time during the test.
var setters = map[string]func(actor.Context){
	"timers_test.go:25 uses protoactor's scheduler": func(ctx actor.Context) {
		scheduler.NewTimerScheduler(ctx).SendOnce(time.Hour, ctx.Self(), tick{})
	},
	"timers_test.go:28 uses protoactor's scheduler": func(ctx actor.Context) {
		scheduler.NewTimerScheduler(ctx.ActorSystem().Root).SendRepeatedly(time.Hour, 24*time.Hour, ctx.Self(), tick{})
	},
	"timers_test.go:32 uses package time": func(ctx actor.Context) {
		system, self := ctx.ActorSystem(), ctx.Self()
		time.AfterFunc(time.Hour, func() { system.Root.Send(self, tick{}) })
	},
	"the actor n1 app uses SetReceiveTimeout": func(ctx actor.Context) { ctx.SetReceiveTimeout(time.Hour) },
}

func scenario(onStarted func(actor.Context), ticks *int) testkit.Scenario {
	props := actor.PropsFromFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *actor.Started:
			onStarted(ctx)
		case tick, *actor.ReceiveTimeout:
			*ticks++
		}
	})
	return testkit.Scenario{Nodes: 1, ActorsOnly: true, For: 90 * time.Minute, OnStart: func(w *testkit.World, n *testkit.Node) {
		_, err := n.Spawn(props, "app")
		w.Require("the actor starts", err == nil, "%v", err)
	}}
}

func TestRealTimersAreNoticed(t *testing.T) {
	for want, set := range setters {
		ticks := 0
		s := scenario(set, &ticks)
		if err := testkit.Find(s, 1); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "call Run") {
			t.Errorf("got %v, want %q and the remedy", err, want)
		}
		if testkit.Run(t, s); ticks == 0 {
			t.Errorf("%s: no timer has fired", want)
		}
	}
	if err := testkit.Find(scenario(func(actor.Context) {}, new(int)), 1); err != nil {
		t.Errorf("without a timer: %v", err)
	}
}

const plantedEnv = "TIMERS_PLANTED"

// TestPlanted is what the next test runs in a process of its own: a bug behind a timer that only the second seed sets.
func TestPlanted(t *testing.T) {
	if os.Getenv(plantedEnv) == "" {
		t.Skip("a helper of another test")
	}
	testkit.Run(t, testkit.Scenario{Parallel: true, Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		var w *testkit.World
		ticks := 0
		*s = scenario(func(ctx actor.Context) {
			if w.Seed() == 2 {
				scheduler.NewTimerScheduler(ctx).SendOnce(time.Hour, ctx.Self(), tick{})
			}
		}, &ticks)
		s.Setup = func(world *testkit.World) {
			w = world
			w.At(80*time.Minute, func() { w.Require("the tick does no harm", ticks == 0, "it does") })
		}
	}})
}

func TestBugBehindATimerIsFoundAndReplays(t *testing.T) {
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, want := range []string{"seed 2: the tick does no harm", "TestPlanted-2.json fails again: the tick does no harm"} {
		cmd := exec.CommandContext(t.Context(), program, "-test.run=^TestPlanted$")
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), plantedEnv+"=1")
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("want %q, got %v:\n%s", want, err, out)
		}
	}
}

func TestBubbleIsTheRemedy(t *testing.T) {
	for name, set := range setters {
		ticks := 0
		s := scenario(set, &ticks)
		s.Bubble = true
		if testkit.Run(t, s); ticks == 0 {
			t.Errorf("%s: no timer has fired", name)
		}
	}
}

// A timer that fires sends from a goroutine of its own, which would corrupt the world's queues.
func TestRealTimersThatFireAreKeptOut(t *testing.T) {
	ticks, fired := 0, make(chan struct{}, 1)
	noteSend := func(next actor.SenderFunc) actor.SenderFunc {
		return func(c actor.SenderContext, to *actor.PID, e *actor.MessageEnvelope) {
			next(c, to, e)
			fired <- struct{}{}
		}
	}
	s := scenario(func(ctx actor.Context) {
		scheduler.NewTimerScheduler(actor.NewRootContext(ctx.ActorSystem(), nil, noteSend)).SendOnce(0, ctx.Self(), tick{})
		<-fired
	}, &ticks)
	if err := testkit.Find(s, 1); err == nil || ticks > 0 {
		t.Errorf("got %d ticks and the error %v", ticks, err)
	}
}
