//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// desk is a kind with one partition, whose actors leave messages unfinished. All messages are numbers, to the key "a".
type desk struct {
	w       *testkit.World
	kind    ringactor.Kind
	owner   *testkit.Node
	other   *testkit.Node
	done    []int64
	letters []*ringactor.DeadLetter
}

func playDesk(t *testing.T, receive func(*desk, actor.Context), script func(*desk), options ...ringactor.KindOption) {
	t.Helper()
	d := &desk{}
	props := actor.PropsFromFunc(func(ctx actor.Context) { receive(d, ctx) })
	kind := ringactor.Actors("desk", props, ringactor.Partitions(1)).With(options...)
	s := testkit.Scenario{Nodes: 3, Kinds: []ringactor.Kind{kind}, AllowPanics: true}
	s.Configure = func(_ int, cfg *node.Config) { cfg.Raft.Profile = "" }
	s.OnStart = func(_ *testkit.World, n *testkit.Node) {
		n.System().EventStream.Subscribe(func(event any) {
			if letter, ok := event.(*ringactor.DeadLetter); ok {
				d.letters = append(d.letters, letter)
			}
		})
	}
	play(t, s, func(w *testkit.World) {
		w.RunFor(20 * time.Second)
		owner := leaderOf(w, kind.Name, 0)
		*d = desk{w: w, kind: kind, owner: owner, other: w.NodesWithout(owner)[0]}
		script(d)
	})
}

func (d *desk) send(from, to int64) {
	for number := from; number <= to; number++ {
		d.other.System().Root.Send(d.kind.PID("a"), wrapperspb.Int64(number))
	}
}

func (d *desk) isOnOwner(ctx actor.Context) bool { return ctx.ActorSystem() == d.owner.System() }

func (d *desk) finish(ctx actor.Context, m *wrapperspb.Int64Value) {
	d.done = append(d.done, m.GetValue())
	if ctx.Sender() != nil {
		ctx.Respond(m)
	}
}

// require checks that the numbers from 1 to done were finished in order, and how many dead letters there are.
func (d *desk) require(done, dead int, why error) {
	isComplete := len(d.done) == done && slices.IsSorted(d.done) && (done == 0 || d.done[done-1] == int64(done))
	d.w.Require("each message is finished, in order", isComplete, "got %v, want 1 to %d", d.done, done)
	d.w.Require("what isn't finished is a dead letter", len(d.letters) == dead, "got %d, want %d", len(d.letters), dead)
	for _, letter := range d.letters {
		_, isNumber := letter.Message.(*wrapperspb.Int64Value)
		d.w.Require("a dead letter has its message and its reason", isNumber && errors.Is(letter.Err, why), "%+v", letter)
	}
}

func reenterAfter(ctx actor.Context, wait time.Duration, then func()) {
	future := actor.NewFuture(ctx.ActorSystem(), -1)
	actors.EnvOf(ctx).After(wait, future.PID(), wrapperspb.Bool(true))
	ctx.ReenterAfter(future, func(any, error) { then() })
}

// finishAfter takes two continuations for each message.
func finishAfter(wait time.Duration) func(*desk, actor.Context) {
	return func(d *desk, ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.Int64Value); ok {
			reenterAfter(ctx, wait/2, func() {
				reenterAfter(ctx, wait/2, func() { d.finish(ctx, m) })
			})
		}
	}
}

func TestScenarioHandoverWaitsForContinuations(t *testing.T) {
	playDesk(t, finishAfter(1200*time.Millisecond), func(d *desk) {
		d.send(1, 20)
		d.w.RunFor(50 * time.Millisecond)
		d.owner.Leave(20 * time.Second)
		hasStopped := d.w.RunUntil(func() bool { return !d.owner.Up() }, 1900*time.Millisecond)
		d.require(20, 0, nil)
		d.w.Require("the node waits no longer than it must", hasStopped, "it still runs")
	})
}

func TestScenarioContinuationsThatOutlastTheGraceAreReported(t *testing.T) {
	playDesk(t, finishAfter(time.Minute), func(d *desk) {
		d.send(1, 20)
		caller := d.w.ProbeOn(d.other, "caller")
		caller.Send(d.kind.PID("a"), wrapperspb.Int64(21))
		d.w.RunFor(50 * time.Millisecond)
		d.owner.Leave(20 * time.Second)
		failure := testkit.ExpectMsg[*ringactor.Failed](caller, 3*time.Second)
		d.w.Require("the caller hears of it", failure.GetCode() == partition.CodeUnknownOutcome, "%v", failure)
		d.require(0, 20, ringactor.ErrUnknownOutcome)
	})
}

func TestScenarioContinuationsPostponeTheIdleTimeout(t *testing.T) {
	for wait, done := range map[time.Duration]int{10 * time.Second: 3, time.Hour: 0} {
		t.Run(wait.String(), func(t *testing.T) {
			playDesk(t, finishAfter(wait), func(d *desk) {
				d.send(1, 3)
				d.w.RunFor(70 * time.Second)
				d.require(done, 3-done, ringactor.ErrUnknownOutcome)
			}, ringactor.IdleTimeout(time.Second))
		})
	}
}

// The first owner's actor stashes all that it gets. It is slow, so most messages are still in its mailbox.
func TestScenarioHandoverPassesTheStashOnFirst(t *testing.T) {
	receive := func(d *desk, ctx actor.Context) {
		m, ok := ctx.Message().(*wrapperspb.Int64Value)
		switch {
		case !ok:
		case d.isOnOwner(ctx):
			pause := func(ctx context.Context, _ ringactor.Node) error { return testkit.Sleep(ctx, 300*time.Millisecond) }
			ringactor.Await(ctx, pause, func(error) {
				if m.GetValue() == 2 {
					ctx.Respond(nil)
				}
				ctx.Stash()
			})
		default:
			hasHeader := m.GetValue() != 1 || ctx.MessageHeader().Get("tenant") == "acme"
			d.w.Require("a stashed message keeps its headers", hasHeader, "it doesn't")
			d.finish(ctx, m)
		}
	}
	playDesk(t, receive, func(d *desk) {
		first := &actor.MessageEnvelope{Message: wrapperspb.Int64(1)}
		first.SetHeader("tenant", "acme")
		d.other.System().Root.Send(d.kind.PID("a"), first)
		answered, waiting := d.w.ProbeOn(d.other, "answered"), d.w.ProbeOn(d.other, "waiting")
		answered.Send(d.kind.PID("a"), wrapperspb.Int64(2))
		d.w.RunFor(10 * time.Millisecond)
		waiting.Send(d.kind.PID("a"), wrapperspb.Int64(3))
		d.w.RunFor(10 * time.Millisecond)
		d.send(4, 50)
		d.w.RunFor(50 * time.Millisecond)
		d.owner.Leave(20 * time.Second)
		d.w.RunFor(time.Second)
		d.send(51, 60)
		answer := testkit.ExpectMsg[*wrapperspb.Int64Value](waiting, 5*time.Second)
		d.w.Require("the successor answers a stashed request", answer.GetValue() == 3, "%v", answer)
		d.w.RunFor(time.Second)
		d.require(60, 0, nil)
	})
}

func TestScenarioStashWithoutASuccessorIsDeadLetters(t *testing.T) {
	receive := func(_ *desk, ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.Int64Value); ok {
			ctx.Stash()
			if m.GetValue() == 5 {
				ctx.Stop(ctx.Self())
			}
		}
	}
	t.Run("the actor stops itself", func(t *testing.T) {
		playDesk(t, receive, func(d *desk) {
			d.send(1, 5)
			d.w.RunFor(time.Second)
			d.require(0, 5, ringactor.ErrUnknownOutcome)
		})
	})
	t.Run("the only replica stops", func(t *testing.T) {
		playDesk(t, receive, func(d *desk) {
			d.send(1, 4)
			d.w.RunFor(time.Second)
			d.owner.Leave(20 * time.Second)
			d.w.Require("the node stops", d.w.RunUntil(func() bool { return !d.owner.Up() }, 15*time.Second), "it still runs")
			d.require(0, 4, ringactor.ErrUnavailable)
			d.owner.Restart()
		}, ringactor.Replicas(1))
	})
}

// player is an actor by key that can't work without its profile.
type player struct {
	load    func(ctx context.Context, key string) (string, error)
	profile string
}

func (p *player) onStarted(ctx actor.Context) {
	key := ringactor.IdentityOf(ctx).Key
	var profile string
	ringactor.Await(ctx, func(c context.Context, _ ringactor.Node) (err error) {
		profile, err = p.load(c, key)
		return err
	}, func(err error) {
		if err != nil {
			ctx.Logger().Warn("a profile isn't loaded", "key", key, "error", err)
			ctx.Stop(ctx.Self()) // the messages wait for the next attempt
			return
		}
		p.profile = profile
	})
}

func TestScenarioActorThatStopsAfterAFailedLoadKeepsItsMailbox(t *testing.T) {
	for failures, done := range map[int]int{1: 50, 9: 50, 10: 0} {
		t.Run(fmt.Sprint(failures), func(t *testing.T) {
			var attempts []time.Duration
			receive := func(d *desk, ctx actor.Context) {
				switch m := ctx.Message().(type) {
				case *actor.Started:
					attempts = append(attempts, d.w.Now())
					fails := len(attempts) <= failures
					p := &player{load: func(context.Context, string) (string, error) {
						if fails {
							return "", errors.New("the database is down")
						}
						return "a profile", nil
					}}
					p.onStarted(ctx)
				case *wrapperspb.Int64Value:
					d.finish(ctx, m)
				}
			}
			playDesk(t, receive, func(d *desk) {
				attempts = nil
				d.send(1, 50)
				d.w.RunFor(time.Minute)
				d.require(done, 50-done, ringactor.ErrUnavailable)
				d.w.Require("there are ten attempts at most", len(attempts) == min(failures+1, 10), "%v", attempts)
				for i := 1; i < len(attempts); i++ {
					d.w.Require("the pauses double", attempts[i]-attempts[i-1] >= 5*time.Millisecond<<i, "%v", attempts)
				}
			})
		})
	}
}

func TestScenarioExpiredRequestIsNotBegun(t *testing.T) {
	call := func(d *desk, number int64) {
		caller := d.w.ProbeOn(d.other, "caller")
		caller.Send(d.kind.PID("a"), &ringactor.Call{Message: wrapperspb.Int64(number), Timeout: 500 * time.Millisecond})
		failure := testkit.ExpectMsg[*ringactor.Failed](caller, time.Second)
		d.w.Require("the request times out", strings.Contains(failure.GetMessage(), "in time"), "%v", failure)
	}
	pause := func(ctx context.Context, _ ringactor.Node) error { return testkit.Sleep(ctx, 2*time.Second) }
	t.Run("in the mailbox", func(t *testing.T) {
		playDesk(t, func(d *desk, ctx actor.Context) {
			if m, ok := ctx.Message().(*wrapperspb.Int64Value); ok {
				d.finish(ctx, m)
				ringactor.Await(ctx, pause, nil)
			}
		}, func(d *desk) {
			d.send(1, 1)
			call(d, 99)
			d.send(2, 2)
			d.w.RunFor(10 * time.Second)
			d.require(2, 0, nil)
		})
	})
	t.Run("in the stash", func(t *testing.T) {
		hasPanicked := false
		playDesk(t, func(d *desk, ctx actor.Context) {
			m, ok := ctx.Message().(*wrapperspb.Int64Value)
			switch {
			case !ok:
			case hasPanicked:
				d.finish(ctx, m)
			default:
				ctx.Stash()
				if hasPanicked = m.GetValue() == 1; hasPanicked {
					panic("the test restarts the actor")
				}
			}
		}, func(d *desk) {
			hasPanicked = false
			call(d, 99)
			d.send(1, 2)
			d.w.RunFor(10 * time.Second)
			d.require(2, 0, nil)
		})
	})
}
