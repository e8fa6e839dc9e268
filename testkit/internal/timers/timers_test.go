//go:build long

// Package timers_test is a program of its own, because the kit runs no seeds side by side while it watches for protoactor's scheduler.
package timers_test

import (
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
	"timers_test.go:22 uses protoactor's scheduler": func(ctx actor.Context) {
		scheduler.NewTimerScheduler(ctx).SendOnce(time.Hour, ctx.Self(), tick{})
	},
	"timers_test.go:25 uses protoactor's scheduler": func(ctx actor.Context) {
		scheduler.NewTimerScheduler(ctx.ActorSystem().Root).SendRepeatedly(time.Hour, 24*time.Hour, ctx.Self(), tick{})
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
	return testkit.Scenario{Nodes: 1, ActorsOnly: true, For: 90 * time.Minute, FailOnRealTimers: true, OnStart: func(w *testkit.World, n *testkit.Node) {
		_, err := n.Spawn(props, "app")
		w.Require("the actor starts", err == nil, "%v", err)
	}}
}

func TestRealTimersAreNoticed(t *testing.T) {
	for want, set := range setters {
		s := scenario(set, new(int))
		if err := testkit.Find(s, 1); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "Scenario.Bubble") {
			t.Errorf("got %v, want %q and the remedy", err, want)
		}
		s.FailOnRealTimers = false
		testkit.Run(t, s) // only a warning
	}
	if err := testkit.Find(scenario(func(actor.Context) {}, new(int)), 1); err != nil {
		t.Errorf("without a timer: %v", err)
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
