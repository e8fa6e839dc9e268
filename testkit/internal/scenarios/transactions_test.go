//go:build long

package scenarios_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// tellers is a world of three nodes with the kinds early and late, whose keys keep a list of words. Each kind has
// one replica, so a test can stop late alone, and so keep keys of early locked.
type tellers struct {
	*testkit.World
	early, late ringactor.Kind
	via, ofLate *testkit.Node
}

// keepWords appends a word to the state, which is also the answer. An empty one only reads.
func keepWords(t *ringactor.Turn, words *wrapperspb.StringValue, message proto.Message) (proto.Message, error) {
	m, _ := message.(*wrapperspb.StringValue)
	switch command := strings.Fields(m.GetValue()); {
	case len(command) == 0:
	case command[0] == "remind":
		t.After(3*time.Second, wrapperspb.String("first-reminder"))
		t.After(3*time.Second, wrapperspb.String("second-reminder"))
	case command[0] == "send":
		for _, word := range command[2:] {
			t.Send("early", command[1], wrapperspb.String(word))
		}
	default:
		words.Value += " " + command[0]
	}
	return words, nil
}

func playTellers(t *testing.T, script func(*tellers)) {
	t.Helper()
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		x := &tellers{}
		options := []ringactor.KindOption{ringactor.Partitions(1), ringactor.Replicas(1)}
		x.early, x.late = ringactor.Durable("early", keepWords, options...), ringactor.Durable("late", keepWords, options...)
		s.Nodes, s.For = 3, time.Millisecond
		s.KindsOf = func(id int) []ringactor.Kind { return [][]ringactor.Kind{{x.early}, {x.late}, nil}[id-1] }
		s.Setup = func(w *testkit.World) {
			x.World, x.via, x.ofLate = w, w.Node(1), w.Node(2)
			formed(w)
			until(w, "both kinds serve", time.Minute, func() error { return x.do(x.transact("", "warm", "warm")) })
			script(x)
		}
	}})
}

type clientTask = func(context.Context, *node.Node) error

// begin starts a task, and returns a function that waits for its result.
func begin(w *testkit.World, on *testkit.Node, run clientTask) (wait func() error) {
	var err error
	done := false
	on.Go("task", func(ctx context.Context, n *node.Node) error {
		err, done = run(ctx, n), true
		return nil
	})
	return func() error {
		if !w.RunUntil(func() bool { return done }, 5*time.Minute) {
			return errors.New("the task has not returned")
		}
		return err
	}
}

func (x *tellers) do(run clientTask) error { return begin(x.World, x.via, run)() }

func (x *tellers) must(run clientTask) {
	err := x.do(run)
	x.Require("the task succeeds", err == nil, "%v", err)
}

func (x *tellers) transact(id, key, word string) clientTask {
	return func(ctx context.Context, n *node.Node) error {
		step := func(k ringactor.Kind) ringactor.Step {
			return ringactor.On[*wrapperspb.StringValue](k, key, wrapperspb.String(word))
		}
		return ringactor.TransactWithID(ctx, n, id, step(x.early), step(x.late))
	}
}

func (x *tellers) say(key, word string) clientTask {
	return func(ctx context.Context, n *node.Node) error {
		_, err := ringactor.Request[*wrapperspb.StringValue](ctx, n, x.early, key, wrapperspb.String(word))
		return err
	}
}

func (x *tellers) words(k ringactor.Kind, key string) (words string) {
	x.must(func(ctx context.Context, n *node.Node) error {
		got, err := ringactor.Request[*wrapperspb.StringValue](ctx, n, k, key, wrapperspb.String(""))
		words = strings.TrimSpace(got.GetValue())
		return err
	})
	return words
}

func deleteKind(w *testkit.World, kind ringactor.Kind) {
	proposeThrough(w, w.Node(1), &metadata.DeleteKind{Name: kind.Name, Id: w.View().Table().Kind(kind.Name).GetId()})
}

// lock locks a key of early until the node of late starts again.
func (x *tellers) lock(key string) {
	x.ofLate.Crash(testkit.KeepPageCache)
	begin(x.World, x.via, x.transact("t-"+key, key, "both"))
	x.RunFor(500 * time.Millisecond)
}

func TestScenarioAllWorkWaitsForALockedKeyInOrder(t *testing.T) {
	playTellers(t, func(x *tellers) {
		x.must(x.say("a", "remind"))
		x.lock("a")
		x.must(x.say("b", "send a one two three"))
		err := x.do(x.say("a", "impatient"))
		failure, _ := errors.AsType[*ringactor.Error](err)
		x.Require("a request says that it has waited for a lock", errors.Is(err, ringactor.ErrUnavailable) && failure.Reason == "locked", "%v", err)

		patient := begin(x.World, x.via, x.say("a", "patient"))
		before := x.Now()
		for range 20 {
			x.must(x.say("b", ""))
		}
		x.Require("other keys don't wait", x.Now()-before < 200*time.Millisecond, "20 reads took %v", x.Now()-before)
		x.ofLate.Restart()
		err = patient()
		x.Require("a request outlasts a lock", err == nil, "%v", err)
		x.must(x.transact("t-a", "a", "both"))
		x.RunFor(time.Second)
		got := strings.Replace(x.words(x.early, "a"), " patient", "", 1)
		x.Require("work keeps its order", got == "both first-reminder second-reminder one two three", "%q", got)
	})
}

func TestScenarioTheRequestsOfAnActorOutlastALockInOrder(t *testing.T) {
	playTellers(t, func(x *tellers) {
		x.lock("a")
		var want []string
		var failures []*ringactor.Failed
		pid, err := x.via.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
			switch m := ctx.Message().(type) {
			case string:
				ctx.Request(x.early.PID("a"), wrapperspb.String(m))
			case *ringactor.Failed:
				failures = append(failures, m)
			}
		}), "speaker")
		x.Require("the actor starts", err == nil, "%v", err)
		for i := range 60 {
			if want = append(want, fmt.Sprint(i)); i == 20 {
				x.ofLate.Restart()
			}
			x.via.System().Root.Send(pid, want[i])
			x.RunFor(time.Duration(i%3) * 7 * time.Millisecond)
		}
		x.RunFor(10 * time.Second)
		got := x.words(x.early, "a")
		x.Require("requests keep their order", got == "both "+strings.Join(want, " "), "%q, and the failures %v", got, failures)
	})
}

func TestScenarioOperatorsRespectALock(t *testing.T) {
	playTellers(t, func(x *tellers) {
		x.must(x.say("a", "before"))
		x.lock("a")
		x.must(func(ctx context.Context, n *node.Node) error {
			k, _ := ringactor.Inspect(ctx, n, "early")
			lock, err := k.LockOf(ctx, "a")
			if err != nil || lock == nil || lock.WaitsFor.Kind != "late" || !strings.Contains(string(lock.State.Value), "before both") {
				return fmt.Errorf("the lock is %+v: %w", lock, err)
			}
			if err := k.Decide(ctx, "a", lock.Transaction, false); !errors.Is(err, ringactor.ErrInvalid) {
				return fmt.Errorf("a transaction that is not in doubt was decided: %w", err)
			}
			if err := k.Delete(ctx, "a"); !errors.Is(err, ringactor.ErrUnavailable) {
				return fmt.Errorf("a locked key was deleted: %w", err)
			}
			_, err = k.SetPause(ctx, "a", true)
			return err
		})
		x.RunFor(time.Minute) // no time decides it
		x.ofLate.Restart()
		x.RunFor(15 * time.Second)
		x.must(func(ctx context.Context, n *node.Node) error {
			k, _ := ringactor.Inspect(ctx, n, "early")
			lock, err := k.LockOf(ctx, "a")
			if lock != nil {
				return errors.New("a paused key has not got its decision")
			}
			_, resumed := k.SetPause(ctx, "a", false)
			return cmp.Or(err, resumed)
		})
		early, late := x.words(x.early, "a"), x.words(x.late, "a")
		x.Require("the transaction commits", early == "before both" && late == "both", "%q and %q", early, late)

		x.must(func(ctx context.Context, n *node.Node) error {
			k, _ := ringactor.Inspect(ctx, n, "late")
			_, err := k.SetPause(ctx, "a", true)
			return err
		})
		err := x.do(x.transact("", "a", "paused"))
		x.Require("a paused key aborts", errors.Is(err, ringactor.ErrUnavailable) && x.words(x.early, "a") == early, "%v", err)
	})
}

// Keys stay locked when a partition is down, so that is when operators need their list.
func TestScenarioLocksAreListedWhileAPartitionIsDown(t *testing.T) {
	t.Parallel()
	kind := ringactor.Durable("words", keepWords, ringactor.Partitions(3), ringactor.Replicas(1))
	testkit.Run(t, testkit.Scenario{Nodes: 3, For: time.Millisecond, Bubble: true, Kinds: []ringactor.Kind{kind}, Setup: func(w *testkit.World) {
		formed(w)
		w.RunFor(time.Minute)
		w.Await("the partitions are spread", time.Minute, testkit.Placed)
		down := w.NodeOf(w.View().Table().KindPartition(kind.Name, 1).GetReplicas()[0].GetReplica())
		x := &tellers{World: w, via: w.NodesWithout(down)[0]}
		down.Crash(testkit.KeepPageCache)
		for i := range 40 {
			begin(w, x.via, func(ctx context.Context, n *node.Node) error {
				step := func(side string) ringactor.Step {
					return ringactor.On[*wrapperspb.StringValue](kind, fmt.Sprint(side, i), wrapperspb.String("both"))
				}
				return ringactor.Transact(ctx, n, step("left"), step("right"))
			})
		}
		w.RunFor(5 * time.Second)
		x.must(func(ctx context.Context, n *node.Node) error {
			k, _ := ringactor.Inspect(ctx, n, kind.Name)
			page, err := k.Locks(ctx, false, "", 0)
			if err != nil || len(page.Locks) == 0 || fmt.Sprint(page.Unanswered) != "[1]" {
				return fmt.Errorf("the locks are %+v: %w", page, err)
			}
			return nil
		})
		down.Restart()
	}})
}

// The inbox of early is full of messages that wait for a lock, and late has more of them. The decision must get past.
func TestScenarioADecisionOvertakesAFullInbox(t *testing.T) {
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Vary: func(_ *rand.Rand, s *testkit.Scenario) {
		x := &tellers{}
		x.early, x.late = ringactor.Durable("early", keepWords, ringactor.Partitions(1)), ringactor.Durable("late", keepWords, ringactor.Partitions(1))
		s.Nodes, s.For, s.Kinds = 1, time.Millisecond, []ringactor.Kind{x.early, x.late}
		s.Setup = func(w *testkit.World) {
			x.World, x.via = w, w.Node(1)
			inside.Of(w).LowerLimits(2)
			formed(w)
			until(w, "both kinds serve", time.Minute, func() error { return x.do(x.transact("", "warm", "warm")) })
			flood := begin(w, x.via, func(ctx context.Context, n *node.Node) error {
				_, err := ringactor.Request[*wrapperspb.StringValue](ctx, n, x.late, "b", wrapperspb.String("send a 1 2 3 4 5 6"))
				return err
			})
			err := cmp.Or(begin(w, x.via, x.transact("", "a", "both"))(), flood())
			w.Require("transactions: a decision waits for no message", err == nil, "%v", err)
			w.RunFor(5 * time.Second)
			got := x.words(x.early, "a")
			w.Require("all messages arrive", got == "both 1 2 3 4 5 6", "%q", got)
		}
	}})
}

func TestScenarioADeletedKindAbortsItsTransactions(t *testing.T) {
	playTellers(t, func(x *tellers) {
		x.lock("a")
		deleteKind(x.World, x.late)
		x.RunFor(2 * time.Minute)
		got := x.words(x.early, "a")
		x.Require("the key is free and unchanged", got == "", "%q", got)
	})
}
