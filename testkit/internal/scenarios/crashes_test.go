//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// crashingApp is an app whose code ends its process on the text "poison". A supervisor restarts the process.
type crashingApp struct {
	w        *testkit.World
	kind     ringactor.Kind
	deaths   int
	failures []string // the keys and reasons of the Failures that have arrived
	runsOn   int      // the node of the last innocent attempt
	finish   bool     // innocent attempts may end
}

func (a *crashingApp) die(id int, how testkit.CrashKind) {
	if n := a.w.Node(id); n.Up() {
		a.deaths++
		n.Crash(how)
		a.w.After(500*time.Millisecond, n.Restart)
	}
}

func (a *crashingApp) durable(id int) ringactor.Kind {
	poison := wrapperspb.String("poison")
	return commanded("app", func(t *ringactor.Turn, command string) error {
		switch command {
		case "poison":
			a.die(id, testkit.KeepPageCache)
		case "send":
			t.Send("app", "receiver", wrapperspb.Int64(1))
			t.Send("app", "receiver", poison)
			t.Send("app", "receiver", wrapperspb.Int64(1))
		case "call":
			t.Call("app", "receiver", poison)
		case "remind":
			t.After(time.Second, poison)
		case "unlucky": // something else ends the process before the turn is committed
			if !a.finish {
				a.w.Node(id).Pause(time.Millisecond)
				a.w.After(0, func() { a.die(id, testkit.KeepPageCache) })
			}
			t.Send("app", "done", wrapperspb.Int64(1))
		case "unlucky message":
			t.Send("app", "receiver", wrapperspb.String("unlucky"))
		case "unlucky call":
			t.Call("app", "receiver", wrapperspb.String("unlucky"))
		case "unlucky reminder":
			t.After(time.Second, wrapperspb.String("unlucky"))
		case "activity", "result", "innocent", "unlucky activity":
			t.Run(wrapperspb.Bytes([]byte(command)))
		default:
			a.failures = append(a.failures, t.Key()+" "+command)
		}
		return nil
	}, ringactor.Activity(func(ctx context.Context, _ string, m *wrapperspb.BytesValue) (proto.Message, error) {
		switch string(m.GetValue()) {
		case "activity":
			if err := testkit.Sleep(ctx, 50*time.Millisecond); err != nil { // an operator's retry gets its answer first
				return nil, err
			}
			a.die(id, testkit.KeepPageCache)
		case "unlucky activity":
			if !a.finish {
				a.w.After(300*time.Millisecond, func() { a.die(id, testkit.KeepPageCache) })
			}
		case "result":
			return poison, nil
		}
		for a.runsOn = id; !a.finish; {
			if err := testkit.Sleep(ctx, time.Second); err != nil {
				return nil, err
			}
		}
		return wrapperspb.Int64(1), nil
	}, ringactor.MaxAttempts(2), ringactor.AttemptTimeout(time.Hour)))
}

// playCrashes runs a script for a few seeds. other returns a further kind, and may be nil.
func playCrashes(t *testing.T, other func(a *crashingApp, id int) ringactor.Kind, script func(*crashingApp)) {
	t.Helper()
	t.Parallel()
	a := &crashingApp{}
	s := testkit.Scenario{For: time.Millisecond, KindsOf: func(id int) []ringactor.Kind {
		if other == nil {
			return []ringactor.Kind{a.durable(id)}
		}
		return []ringactor.Kind{a.durable(id), other(a, id)}
	}}
	s.Setup = func(w *testkit.World) {
		*a = crashingApp{w: w, kind: a.durable(0)}
		formed(w)
		addTo(w, w.Node(1), a.kind, "warm", 0, 0)
		script(a)
	}
	inside.NoteCrashes(&s)
	if err := testkit.Find(s, await.Scale(1, 3)); err != nil {
		t.Fatal(err)
	}
}

// settle requires that the deaths end soon, and that the cluster then works and names the cause.
func (a *crashingApp) settle() {
	w := a.w
	for before := -1; before != a.deaths && a.deaths <= 10; {
		before = a.deaths
		w.RunFor(15 * time.Second)
	}
	w.Require("crashes: bad work ends at most ten processes", a.deaths >= 3 && a.deaths <= 10, "it has ended %d", a.deaths)
	addTo(w, w.Node(1), a.kind, fmt.Sprint("other at ", w.Now()), 1, 1)
	a.requireFinding(client.CauseAppCrashes, "set aside")
}

func (a *crashingApp) requireFinding(cause client.Cause, text string) {
	answer, _ := a.w.Node(1).Ask(actors.NameNode, &node.GetDiagnosis{}, time.Minute)
	diagnosis, _ := answer.(*client.Diagnosis)
	a.w.Require("crashes: the status tells of it", diagnosis != nil && slices.ContainsFunc(diagnosis.Findings, func(f client.Finding) bool {
		return f.Cause == cause && strings.Contains(f.Message, text)
	}), "want %s in %+v", cause, answer)
}

func (a *crashingApp) requireFailures(want ...string) {
	got := slices.Compact(a.failures) // a handler may be called again
	a.w.Require("crashes: only bad work fails", slices.Equal(got, want), "got %q, want %q", got, want)
}

// start gives a key a command whose answer a crash may swallow.
func (a *crashingApp) start(key, command string) {
	send(a.w, a.w.Node(1), a.kind, key, wrapperspb.String(command))
}

// insist sends poison again and again, through any node that runs, until it gets an error with a text.
func (a *crashingApp) insist(kind ringactor.Kind, text string) error {
	last := &reply{}
	refused := func() bool { return last.err != nil && strings.Contains(last.err.Error(), text) }
	for i := 0; i < 60 && !refused(); i++ {
		if n := a.w.Node(i%3 + 1); n.Up() {
			last = send(a.w, n, kind, "victim", wrapperspb.String("poison"))
		}
		a.w.RunFor(time.Second)
	}
	a.w.Require("crashes: a bad request is refused", refused(), "%v after %d deaths", last.err, a.deaths)
	return last.err
}

// resolve retries or drops the one piece of work that is stuck.
func (a *crashingApp) resolve(drop bool) {
	operator := desks{World: a.w, via: a.w.Node(1)}
	operator.operate("resolve", func(ctx context.Context, n *node.Node) error {
		kind, err := ringactor.Inspect(ctx, n, "app")
		if err != nil {
			return err
		}
		page, err := kind.Select("", "", "").Pending(ctx, true, "", 0)
		if err != nil {
			return err
		}
		if len(page.Pending) != 1 || page.Pending[0].State != client.WorkSetAside {
			return fmt.Errorf("want one piece of work that is set aside, got %+v", page.Pending)
		}
		_, err = kind.Select("", "", "").Resolve(ctx, drop, "")
		return err
	})
}

func TestScenarioSuspectedWorkWaitsForAnOperator(t *testing.T) {
	t.Parallel()
	for work, cause := range map[string]client.Cause{
		"activity": client.CauseActivitiesFailing, "message": client.CauseMessagesFailing,
		"call": client.CauseMessagesFailing, "reminder": client.CauseRemindersFailing,
	} {
		t.Run(work, func(t *testing.T) {
			playCrashes(t, nil, func(a *crashingApp) {
				a.start("done", "unlucky "+work)
				a.settle()
				a.requireFailures()
				a.requireFinding(cause, "")
				a.finish = true
				a.w.RunFor(time.Minute)
				addTo(a.w, a.w.Node(1), a.kind, "done", 0, 0)
				a.resolve(false)
				awaitSum(a.w, a.w.Node(1), a.kind, "done", 1)
				a.start("done", "unlucky "+work) // an equal input is no suspect any more
				awaitSum(a.w, a.w.Node(1), a.kind, "done", 2)
				a.requireFailures()
			})
		})
	}
}

func TestScenarioCrashingActivityFailsOnceItIsDropped(t *testing.T) {
	playCrashes(t, nil, func(a *crashingApp) {
		for range 5 {
			mustCommand(a.w, a.w.Node(1), a.kind, "bystander", "innocent")
		}
		a.start("victim", "activity")
		a.settle()
		a.finish = true
		awaitSum(a.w, a.w.Node(1), a.kind, "bystander", 5)
		a.deaths = 0
		a.resolve(false) // too early
		a.settle()
		a.requireFailures()
		a.resolve(true)
		a.w.RunFor(time.Second)
		a.requireFailures("victim dropped")
	})
}

func TestScenarioCrashingMessageIsADeadLetter(t *testing.T) {
	playCrashes(t, nil, func(a *crashingApp) {
		mustCommand(a.w, a.w.Node(1), a.kind, "bystander", "innocent")
		a.start("sender", "send")
		a.settle()
		a.requireFinding(client.CauseDeadLetters, "(1)")
		addTo(a.w, a.w.Node(1), a.kind, "receiver", 0, 2)
		a.requireFailures()
	})
}

func TestScenarioCrashingCallFails(t *testing.T) {
	playCrashes(t, nil, func(a *crashingApp) {
		a.start("caller", "call")
		a.settle()
		a.requireFailures("caller crashed")
	})
}

func TestScenarioCrashingReminderOrResultIsADeadLetter(t *testing.T) {
	t.Parallel()
	for _, command := range []string{"remind", "result"} {
		t.Run(command, func(t *testing.T) {
			playCrashes(t, nil, func(a *crashingApp) {
				a.start("victim", command)
				a.settle()
				a.requireFinding(client.CauseDeadLetters, "(1)")
			})
		})
	}
}

func TestScenarioCrashingRequestIsRefused(t *testing.T) {
	playCrashes(t, nil, func(a *crashingApp) {
		err := a.insist(a.kind, "set aside")
		a.w.Require("crashes: the error is ErrPanicked", errors.Is(err, ringactor.ErrPanicked), "%v", err)
		a.settle()
		addTo(a.w, a.w.Node(1), a.kind, "victim", 1, 1)
	})
}

func TestScenarioCrashingOrdinaryActorIsRefused(t *testing.T) {
	t.Parallel()
	for text, fatal := range map[string]any{"set aside": &wrapperspb.StringValue{}, "died while it started": &actor.Started{}} {
		rooms := func(a *crashingApp, id int) ringactor.Kind {
			return ringactor.Actors("room", actor.PropsFromFunc(func(ctx actor.Context) {
				if reflect.TypeOf(ctx.Message()) == reflect.TypeOf(fatal) {
					a.die(id, testkit.KeepPageCache)
				}
			}), ringactor.Partitions(1))
		}
		t.Run(text, func(t *testing.T) {
			playCrashes(t, rooms, func(a *crashingApp) {
				a.insist(rooms(a, 0), text)
				a.settle()
			})
		})
	}
}

func TestScenarioCrashingSingletonIsNotStarted(t *testing.T) {
	playCrashes(t, func(a *crashingApp, id int) ringactor.Kind {
		return ringactor.SingletonFunc("sweeper", func(ctx context.Context, _ ringactor.Node, _ uint64) error {
			for !a.finish {
				if err := testkit.Sleep(ctx, time.Second); err != nil {
					return err
				}
			}
			a.die(id, testkit.KeepPageCache)
			return nil
		})
	}, func(a *crashingApp) {
		a.finish = true
		a.settle()
	})
}

// crashingMachine ends its process on every command.
type crashingMachine struct {
	consensus.Machine
	die func()
}

func (m crashingMachine) Apply(consensus.Entry) (proto.Message, error) {
	m.die()
	return nil, nil
}

func TestScenarioCrashingCommandHaltsOnlyItsGroup(t *testing.T) {
	playCrashes(t, func(a *crashingApp, id int) ringactor.Kind {
		return ringactor.Machine("ledger", func() consensus.Machine {
			return crashingMachine{metadata.New(), func() { a.die(id, testkit.KeepPageCache) }}
		})
	}, func(a *crashingApp) {
		for _, n := range a.w.Nodes() {
			n.Disk().DamageSnapshot("unused", 1) // the test kit lets replicas halt only on a damaged disk
		}
		a.w.Node(1).Go("apply", func(ctx context.Context, n *node.Node) error {
			_, _ = ringactor.Apply[*wrapperspb.Int64Value](ctx, n, ringactor.Machine("ledger", metadata.New), "a", &metadata.IssueToken{Group: "g"})
			return nil
		})
		a.settle()
		a.requireFinding(client.CauseReplicaHalted, "ledger")
	})
}

// Each fault hits the node on which the same activity is running.
func TestScenarioKillsAndPowerFailuresCondemnNothing(t *testing.T) {
	t.Parallel()
	for how, pause := range map[testkit.CrashKind]time.Duration{testkit.LoseUnsynced: 600 * time.Millisecond, testkit.KeepPageCache: 1500 * time.Millisecond} {
		t.Run(how.String(), func(t *testing.T) {
			playCrashes(t, nil, func(a *crashingApp) {
				mustCommand(a.w, a.w.Node(1), a.kind, "bystander", "innocent")
				for i := range 15 {
					a.w.Await("crashes: an innocent activity runs again", 30*time.Second, func(testkit.View) error {
						if a.runsOn == 0 {
							return fmt.Errorf("not after %d faults: %q", i, a.failures)
						}
						return nil
					})
					if a.w.RunFor(pause); a.runsOn != 0 {
						a.die(a.runsOn, how)
					}
					a.runsOn = 0
				}
				a.finish = true
				a.w.RunFor(2 * time.Second)
				awaitSum(a.w, a.w.Node(1), a.kind, "bystander", 1)
				a.requireFailures()
			})
		})
	}
}
