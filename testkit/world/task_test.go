package world_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/goleak"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

// rig is a host with an actor that notes texts, and answers all but "ignore" with their number.
type rig struct {
	*world.World
	host   *world.Host
	system *actor.ActorSystem
	pid    *actor.PID
	got    []string
}

// activity makes the rig's actor call actors.Go.
type activity struct {
	timeout time.Duration
	work    func(context.Context)
	cancel  func()
}

func runRig(t *testing.T, seed uint64, bubble bool, script func(*rig)) *rig {
	t.Helper()
	r := &rig{World: world.New(world.Config{Seed: seed})}
	run := func() {
		defer r.Close()
		r.host = r.NewHost()
		r.system = r.host.Boot().ActorSystem
		r.pid = r.system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case *activity:
				m.cancel = actors.Go(ctx, m.timeout, m.work)
			case string:
				if r.got = append(r.got, m); m != "ignore" && ctx.Sender() != nil {
					ctx.Respond(len(r.got))
				}
			}
		}))
		script(r)
	}
	if bubble {
		r.RunInBubble(t, run)
	} else {
		run()
	}
	return r
}

func (r *rig) ask(ctx context.Context, text string) (any, error) {
	return live.Ask(ctx, r.system, r.pid, text)
}

func (r *rig) start(timeout time.Duration, work func(context.Context)) *activity {
	a := &activity{timeout: timeout, work: work}
	r.system.Root.Send(r.pid, a)
	return a
}

// inBothModes runs a script that must not fail or leave goroutines, without and with a bubble.
func inBothModes(t *testing.T, script func(*testing.T, *rig)) {
	t.Helper()
	for _, bubble := range []bool{false, true} {
		t.Run(fmt.Sprint("bubble=", bubble), func(t *testing.T) {
			defer goleak.VerifyNone(t, goleak.IgnoreCurrent())
			if f := runRig(t, 1, bubble, func(r *rig) { script(t, r) }).Failure(); f != nil {
				t.Error(f)
			}
		})
	}
}

func TestTasksAskAndSleepInVirtualTime(t *testing.T) {
	inBothModes(t, func(t *testing.T, r *rig) {
		var answers []any
		r.host.Go("a", func(ctx context.Context) {
			for range 2 {
				answer, _ := r.ask(ctx, "x")
				answers = append(answers, answer, r.Now().Truncate(time.Second), live.Sleep(ctx, nil, time.Hour))
			}
		})
		r.RunFor(3 * time.Hour)
		if want := []any{1, time.Duration(0), nil, 2, time.Hour, nil}; !slices.Equal(answers, want) {
			t.Errorf("got %v, want %v", answers, want)
		}
		if answer, err := r.ask(context.Background(), "from the script"); answer != 3 {
			t.Errorf("the script got %v, %v", answer, err)
		}
	})
}

func TestContextOfWorkEnds(t *testing.T) {
	type key struct{}
	waits := map[string]func(context.Context, *rig) error{
		"ask":   func(ctx context.Context, r *rig) error { _, err := r.ask(ctx, "ignore"); return err },
		"sleep": func(ctx context.Context, _ *rig) error { return live.Sleep(ctx, nil, time.Hour) },
		"done": func(ctx context.Context, _ *rig) error {
			ctx = context.WithValue(ctx, key{}, 1)
			<-ctx.Done()
			return ctx.Err()
		},
		"derived": func(ctx context.Context, _ *rig) error {
			ctx, cancel := context.WithCancel(context.WithValue(ctx, key{}, 1))
			defer cancel()
			return live.Sleep(ctx, nil, time.Hour)
		},
	}
	for name, wait := range waits {
		t.Run(name, func(t *testing.T) {
			inBothModes(t, func(t *testing.T, r *rig) {
				var ends []string
				work := func(ctx context.Context) {
					remaining := live.Remaining(ctx, 0).Round(time.Second)
					err := wait(ctx, r)
					ends = append(ends, fmt.Sprint(remaining, r.Now().Round(time.Second), errors.Is(err, ctx.Err()), " ", ctx.Err()))
				}
				r.start(time.Second, work)
				cancelled := r.start(time.Minute, work)
				r.start(0, work)
				r.At(2*time.Second, func() { cancelled.cancel() })
				r.At(3*time.Second, r.host.Kill)
				r.RunFor(time.Minute)
				want := []string{"1s 1s true context deadline exceeded", "1m0s 2s true context canceled", "0s 3s true context canceled"}
				if !slices.Equal(ends, want) {
					t.Errorf("got %q, want %q", ends, want)
				}
			})
		})
	}
}

func TestNothingOfAKilledTaskArrives(t *testing.T) {
	inBothModes(t, func(t *testing.T, r *rig) {
		var failed error
		loopEnded := false
		r.host.Go("goes on", func(context.Context) {
			_, _ = r.ask(context.Background(), "ignore")
			r.system.Root.Send(r.pid, "sent")
			_, failed = r.ask(context.Background(), "asked")
		})
		r.host.Go("never gives up", func(ctx context.Context) {
			defer func() { loopEnded = true }()
			for {
				_ = live.Sleep(ctx, nil, time.Hour)
			}
		})
		r.RunFor(time.Second)
		r.host.Go("too late", func(context.Context) { t.Error("a task has started after the crash") })
		r.host.Kill()
		r.host.Boot()
		r.RunFor(time.Second)
		if !errors.Is(failed, context.Canceled) || !loopEnded || !slices.Equal(r.got, []string{"ignore"}) {
			t.Errorf("error: %v, the loop has ended: %v, the actor got %q", failed, loopEnded, r.got)
		}
	})
}

func TestPauseHoldsTasks(t *testing.T) {
	inBothModes(t, func(t *testing.T, r *rig) {
		var times []time.Duration
		note := func() { times = append(times, r.Now().Round(time.Second)) }
		r.host.Go("sleeps", func(ctx context.Context) { _ = live.Sleep(ctx, nil, 2*time.Second); note() })
		r.start(2*time.Second, func(ctx context.Context) { <-ctx.Done(); note() })
		r.RunFor(time.Second)
		r.host.Pause(9 * time.Second)
		r.host.Go("starts", func(context.Context) { note() })
		r.RunFor(time.Minute)
		if want := slices.Repeat([]time.Duration{10 * time.Second}, 3); !slices.Equal(times, want) {
			t.Errorf("the tasks went on at %v, want %v", times, want)
		}
	})
}

func TestCloseEndsTasksWithoutFailure(t *testing.T) {
	inBothModes(t, func(_ *testing.T, r *rig) {
		r.start(0, func(ctx context.Context) { <-ctx.Done() })
		r.host.Go("panics", func(ctx context.Context) { panic(live.Sleep(ctx, nil, time.Hour)) })
		r.host.Go("loops", func(ctx context.Context) {
			for {
				_, err := r.ask(ctx, "ignore")
				r.Fail("answered", "%v", err)
			}
		})
		r.RunFor(time.Second)
	})
}

func TestOrdinaryCodeInABubble(t *testing.T) {
	r := runRig(t, 1, true, func(r *rig) {
		r.host.Go("a", func(ctx context.Context) {
			short, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			_, err := r.ask(short, "ignore")
			select {
			case <-ctx.Done():
			case <-time.After(time.Minute):
			}
			r.system.Root.Send(r.pid, fmt.Sprint(err, " at ", time.Since(world.Epoch).Round(time.Second)))
			r.system.Root.Send(r.pid, "behind it")
			<-time.After(time.Minute)
			r.After(time.Second, func() { r.got = append(r.got, r.Now().Round(time.Second).String()) })
		})
		r.RunFor(time.Hour)
	})
	want := []string{"ignore", "context deadline exceeded at 2m0s", "behind it", "3m1s"}
	if !slices.Equal(r.got, want) || r.Failure() != nil {
		t.Errorf("got %q, want %q; failure: %v", r.got, want, r.Failure())
	}
}

func TestTheSeedOrdersTasks(t *testing.T) {
	for _, bubble := range []bool{false, true} {
		run := func(seed uint64) string {
			r := runRig(t, seed, bubble, func(r *rig) {
				for task := range 5 {
					r.host.Go("same name", func(ctx context.Context) {
						var group sync.WaitGroup
						for i := range 5 {
							ask := func() { _, _ = r.ask(ctx, fmt.Sprint(task, i)) }
							if bubble {
								group.Go(ask)
							} else {
								ask()
							}
						}
						group.Wait()
					})
				}
				r.RunFor(time.Second)
			})
			return fmt.Sprint(len(r.got), r.got, r.Failure())
		}
		first := run(1)
		for range 20 {
			if again := run(1); again != first || !strings.HasPrefix(first, "25 ") {
				t.Fatalf("bubble=%v: one seed gave %s and %s", bubble, first, again)
			}
		}
		if run(2) == first {
			t.Errorf("bubble=%v: two seeds gave %s", bubble, first)
		}
	}
}

func TestWhatCannotWorkFailsTheSeed(t *testing.T) {
	outside := make(chan struct{})
	defer close(outside)
	task := func(work func(context.Context, *rig)) func(*rig) {
		return func(r *rig) { r.host.Go("a", func(ctx context.Context) { work(ctx, r) }) }
	}
	panics := task(func(context.Context, *rig) { panic("boom") })
	runs := task(func(_ context.Context, r *rig) { r.RunFor(time.Second) })
	inCallback := func(r *rig) { r.After(0, func() { _, _ = r.ask(context.Background(), "x") }) }
	for name, c := range map[string]struct {
		bubble bool
		script func(*rig)
		want   string
	}{
		"panic":                {false, panics, "task a of node 1: boom"},
		"panic in a bubble":    {true, panics, "task a of node 1: boom"},
		"runs":                 {false, runs, "only Setup can run the world"},
		"runs in a bubble":     {true, runs, "only Setup can run the world"},
		"callback":             {false, inCallback, "call from Setup, or from a task"},
		"callback in a bubble": {true, inCallback, "call from Setup, or from a task"},
		"channel":              {false, task(func(context.Context, *rig) { <-outside }), "Set Scenario.Bubble"},
		"select": {false, task(func(ctx context.Context, _ *rig) {
			select {
			case <-ctx.Done():
			case <-time.After(time.Hour):
			}
		}), "Set Scenario.Bubble"},
		"real deadline": {false, task(func(ctx context.Context, r *rig) {
			ctx, cancel := context.WithTimeout(ctx, time.Hour)
			defer cancel()
			_, _ = r.ask(ctx, "x")
		}), "set Scenario.Bubble"},
		"goroutine": {false, func(r *rig) {
			var group sync.WaitGroup
			group.Go(func() { _, _ = r.ask(context.Background(), "x") })
			group.Wait()
		}, "start it with Node.Go"},
		"no answer": {false, func(r *rig) { _, _ = r.ask(context.Background(), "ignore") }, "not within 1h"},
		"endless retry": {false, func(r *rig) {
			r.start(time.Millisecond, func(ctx context.Context) {
				for <-ctx.Done(); ; {
					live.Remaining(ctx, 0)
				}
			})
		}, "repeats a call whose context has ended"},
		"leak":          {true, task(func(context.Context, *rig) { <-make(chan int) }), "goroutines wait for ever"},
		"stopped clock": {true, task(func(context.Context, *rig) { <-outside }), "stops virtual time"},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "stopped clock" { // it takes seconds of real time to notice
				await.Medium(t)
			}
			f := runRig(t, 1, c.bubble, func(r *rig) { c.script(r); r.RunFor(time.Minute) }).Failure()
			if f == nil || !strings.Contains(f.Message, c.want) || !strings.Contains(f.Message, "task_test.go") {
				t.Errorf("got %v, want %q and a stack", f, c.want)
			}
		})
	}
}
