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

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// once plays a script for a single seed, because it is large.
func once(t *testing.T, s testkit.Scenario, script func(*testkit.World)) {
	t.Helper()
	s.For, s.Setup = time.Millisecond, func(w *testkit.World) {
		formed(w)
		for _, kind := range s.Kinds {
			if s.Nodes != 1 {
				w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
			}
			addTo(w, w.Node(1), kind, "warm", 0, 0)
		}
		script(w)
	}
	if err := testkit.Find(s, 1); err != nil {
		t.Fatal(err)
	}
}

// commanded returns a kind whose keys add an Int64Value to their sum, and give a text to a script.
func commanded(name string, script func(t *ringactor.Turn, command string) error, options ...ringactor.KindOption) ringactor.Kind {
	return ringactor.Durable(name, func(t *ringactor.Turn, sum *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
		switch m := message.(type) {
		case *wrapperspb.Int64Value:
			sum.Value += m.GetValue()
		case *wrapperspb.StringValue:
			return sum, script(t, m.GetValue())
		case *ringactor.Failure:
			return sum, script(t, m.Reason)
		}
		return sum, nil
	}, ringactor.Partitions(1)).With(options...)
}

func command(w *testkit.World, from *testkit.Node, kind ringactor.Kind, key, text string) error {
	r := send(w, from, kind, key, wrapperspb.String(text))
	answered(w, r)
	return r.err
}

func sendThen(w *testkit.World, from *testkit.Node, kind ringactor.Kind, key string, call *ringactor.Call, then func(int64, error)) {
	_, err := from.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if _, started := ctx.Message().(*actor.Started); started {
			actors.Ask(ctx, kind.PID(key), call, time.Hour, func(res any, err error) {
				answer, err := partition.Reply[*wrapperspb.Int64Value](res, err)
				ctx.Stop(ctx.Self())
				then(answer.GetValue(), err)
			})
		}
	}), "sender"+from.System().ProcessRegistry.NextId())
	w.Require("the sender starts", err == nil, "%v", err)
}

func mustCommand(w *testkit.World, from *testkit.Node, kind ringactor.Kind, key, text string) {
	err := command(w, from, kind, key, text)
	w.Require("the request succeeds", err == nil, "%s to %s: %v", text, key, err)
}

func awaitCount(w *testkit.World, what string, limit time.Duration, count func() int, want int) {
	w.Await(what, limit, func(testkit.View) error {
		if got := count(); got != want {
			return fmt.Errorf("%d of %d", got, want)
		}
		return nil
	})
}

func TestScenarioBroadcastWaitsForRoom(t *testing.T) {
	t.Parallel()
	const groups, members = 100, 1000
	reached := map[string]bool{}
	kind := commanded("chat", func(t *ringactor.Turn, command string) error {
		switch command {
		case "all":
			for i := range groups {
				t.Send("chat", fmt.Sprint("g", i), wrapperspb.String("group"))
			}
		case "group":
			for i := range members {
				t.Send("chat", fmt.Sprint(t.Key(), "/", i), wrapperspb.String("member"))
			}
		case "member":
			reached[t.Key()] = true
		}
		return nil
	})
	once(t, testkit.Scenario{Nodes: 1, Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		mustCommand(w, w.Node(1), kind, "news", "all")
		awaitCount(w, "work: accepted messages arrive", time.Minute, func() int { return len(reached) }, groups*members)
	})
}

func TestScenarioBacklogOfOnePairStaysWithIt(t *testing.T) {
	t.Parallel()
	broken := true
	kind := commanded("relay", func(t *ringactor.Turn, command string) error {
		switch command {
		case "bad":
			if broken {
				return errors.New("not yet")
			}
		case "poison":
			t.Send("relay", "sink", wrapperspb.String("bad"))
		case "flood":
			for range 11_000 {
				t.Send("relay", "sink", wrapperspb.Int64(1))
			}
		case "one":
			t.Send("relay", "sink", wrapperspb.Int64(1))
		}
		return nil
	})
	once(t, testkit.Scenario{Nodes: 1, Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		n := w.Node(1)
		mustCommand(w, n, kind, "a", "poison")
		mustCommand(w, n, kind, "a", "flood")
		mustCommand(w, n, kind, "b", "one")
		w.RunFor(5 * time.Second)
		addTo(w, n, kind, "sink", 0, 1)

		// The backlog refuses its own sender, and no other.
		mustCommand(w, n, kind, "a", "flood")
		w.RunFor(2 * time.Second)
		err := command(w, n, kind, "a", "one")
		w.Require("work: a backlog refuses its cause", errors.Is(err, ringactor.ErrBusy), "%v", err)
		mustCommand(w, n, kind, "b", "one")
		broken = false
		awaitSum(w, n, kind, "sink", 22_002)
		w.RunFor(10 * time.Second)
		mustCommand(w, n, kind, "a", "one")
	})
}

func TestScenarioEndlessFanOutLeavesRoomAndEnds(t *testing.T) {
	t.Parallel()
	var turns int
	var givenUp time.Duration
	var world *testkit.World
	kind := commanded("storm", func(t *ringactor.Turn, command string) error {
		switch {
		case command == "outbox_full":
			givenUp = cmp.Or(givenUp, world.Now())
		case command == "grow" && givenUp == 0:
			turns++
			for i := range 3 {
				t.Call("storm", fmt.Sprint(turns%97, "/", i), wrapperspb.String("grow"))
			}
		}
		return nil
	})
	s := testkit.Scenario{Nodes: 1, Kinds: []ringactor.Kind{kind, tally}, Configure: func(_ int, cfg *node.Config) { cfg.Budget.StateMiB = 2 }}
	once(t, s, func(w *testkit.World) {
		n, began := w.Node(1), w.Now()
		world = w
		mustCommand(w, n, kind, "first", "grow")
		w.RunFor(time.Minute)
		addTo(w, n, tally, "a", 1, 1) // other kinds still have room
		err := command(w, n, kind, "second", "grow")
		w.Require("work: full queues refuse requests", errors.Is(err, ringactor.ErrBusy) && !errors.Is(err, ringactor.ErrOverBudget), "%v", err)
		answer, _ := n.Ask(actors.NameNode, &node.GetDiagnosis{}, time.Minute)
		findings := answer.(*client.Diagnosis).Findings
		w.Require("work: full queues are reported", len(findings) > 0 && findings[len(findings)-1].Cause == client.CauseQueuesFull, "%+v", findings)
		w.Await("work: an endless fan-out ends", 12*time.Minute, func(testkit.View) error {
			if givenUp == 0 {
				return errors.New("nothing is given up")
			}
			return nil
		})
		w.Require("work: nothing is given up before ten minutes", givenUp-began >= 10*time.Minute, "after %v", givenUp-began)
	})
}

// slowWork counts the attempts of activities that take five seconds.
type slowWork struct {
	kind                   ringactor.Kind
	attempts, cutOff, sent int
	running, most          int
}

func newSlowWork(concurrency int) *slowWork {
	s := &slowWork{}
	s.kind = tally.With(ringactor.Activity(func(ctx context.Context, _ string, _ *wrapperspb.StringValue) (*wrapperspb.Int64Value, error) {
		s.attempts++
		s.running++
		s.most = max(s.most, s.running)
		defer func() { s.running-- }()
		err := testkit.Sleep(ctx, 5*time.Second)
		if err == nil { // it needs the router of a node that drains
			err = ringactor.ActivityOf(ctx).Emit(ctx, wrapperspb.Bool(true))
		}
		if err != nil {
			s.cutOff++
		}
		return wrapperspb.Int64(1), err
	}, ringactor.Concurrency(concurrency)))
	return s
}

const slowKeys = 4

func (s *slowWork) start(w *testkit.World, from *testkit.Node) {
	for key := range slowKeys {
		mustCommand(w, from, s.kind, fmt.Sprint(key), "work")
	}
	s.sent++
}

func (s *slowWork) requireEachOnce(w *testkit.World) {
	for key := range slowKeys {
		awaitSum(w, w.Node(1), s.kind, fmt.Sprint(key), int64(s.sent))
	}
	w.Require("work: a planned move cuts nothing off", s.cutOff == 0 && s.attempts == slowKeys*s.sent, "%d activities had %d attempts, of which %d were cut off", slowKeys*s.sent, s.attempts, s.cutOff)
}

func playSlowWork(t *testing.T, script func(*testkit.World, *slowWork)) {
	t.Helper()
	testkit.Run(t, testkit.Scenario{Vary: func(_ *rand.Rand, scenario *testkit.Scenario) {
		s := newSlowWork(3)
		scenario.Kinds, scenario.For = []ringactor.Kind{s.kind}, time.Millisecond
		scenario.Setup = func(w *testkit.World) {
			formed(w)
			w.Await("the kind is placed", 30*time.Second, placed(s.kind, w.Nodes()...))
			script(w, s)
		}
	}})
}

func TestScenarioAttemptsOutlastTransfers(t *testing.T) {
	t.Parallel()
	playSlowWork(t, transferDuringWork)
}

// The node of such an attempt learns of a cancellation only with its next report.
func TestScenarioACancelledAttemptOnAnotherNodeKeepsItsPlace(t *testing.T) {
	t.Parallel()
	var started, running, most int
	kind := ringactor.Durable("job", func(t *ringactor.Turn, _ *wrapperspb.Int64Value, m proto.Message) (proto.Message, error) {
		if _, ok := m.(*wrapperspb.StringValue); ok {
			t.CancelRun("job")
			t.RunWith(wrapperspb.Bool(true), ringactor.Named("job"))
		}
		return wrapperspb.Int64(0), nil
	}, ringactor.Activity(func(ctx context.Context, _ string, _ *wrapperspb.BoolValue) (*wrapperspb.Int64Value, error) {
		started, running, most = started+1, running+1, max(most, running+1)
		defer func() { running-- }()
		return nil, testkit.Sleep(ctx, time.Hour)
	}, ringactor.Concurrency(1), ringactor.AttemptTimeout(time.Hour)))
	once(t, testkit.Scenario{Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		started, running, most = 0, 0, 0
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		for range 3 {
			mustCommand(w, w.Node(1), kind, "a", "replace")
			w.RunFor(5 * time.Second)
			askPartition(w, kind.Name, 0, &consensus.TransferLeadership{})
			w.RunFor(500 * time.Millisecond)
		}
		w.Require("work: no limit is exceeded", most == 1 && started == 3, "%d of %d attempts ran at once", most, started)
	})
}

func transferDuringWork(w *testkit.World, s *slowWork) {
	r := w.Rand("transfers")
	for range 2 {
		s.start(w, w.Node(1))
		for range 6 {
			askPartition(w, s.kind.Name, 0, &consensus.TransferLeadership{})
			w.RunFor(time.Duration(r.IntN(2500)) * time.Millisecond)
		}
	}
	s.requireEachOnce(w)
	w.Require("work: no limit is exceeded", s.most == 3, "%d attempts ran at once", s.most)
}

func TestScenarioAttemptsOutlastARollingRestart(t *testing.T) {
	t.Parallel()
	playSlowWork(t, func(w *testkit.World, s *slowWork) {
		for range 3 {
			leader := leaderOf(w, s.kind.Name, 0)
			s.start(w, w.NodesWithout(leader)[0])
			w.RunFor(time.Second)
			leader.Leave(30 * time.Second)
			w.RunUntil(func() bool { return !leader.Up() }, time.Minute)
			leader.Restart()
			w.RunFor(3 * time.Second)
		}
		s.requireEachOnce(w)
	})
}

func TestScenarioAttemptsOutlastSplits(t *testing.T) {
	t.Parallel()
	playSlowWork(t, func(w *testkit.World, s *slowWork) {
		s.start(w, w.Node(1))
		s.start(w, w.Node(1))
		splits := budgetWorld{w, s.kind}
		splits.splitTo(4)
		for splits.hasPartitions(4)(w.View()) != nil {
			s.start(w, w.Node(1))
			w.RunFor(5 * time.Second)
		}
		s.requireEachOnce(w)
	})
}

// The attempt ignores its context, so only the partition can silence it.
func TestScenarioAnAttemptThatLosesItsLeaseIsReplacedAndSilenced(t *testing.T) {
	t.Parallel()
	var emitted []string
	var ended, replaced time.Duration
	var world *testkit.World
	kind := tally.With(ringactor.Activity(func(ctx context.Context, _ string, _ *wrapperspb.StringValue) (*wrapperspb.Int64Value, error) {
		a := ringactor.ActivityOf(ctx)
		if a.LastProgress != nil {
			replaced = world.Now()
			return wrapperspb.Int64(1), testkit.Sleep(ctx, 40*time.Second)
		}
		err := a.Progress(ctx, wrapperspb.Bool(true))
		<-ctx.Done()
		ended, ctx = world.Now(), context.WithoutCancel(ctx)
		_ = testkit.Sleep(ctx, 30*time.Second)
		if a.Emit(ctx, wrapperspb.String("late")) == nil {
			emitted = append(emitted, "late")
		}
		return wrapperspb.Int64(100), err
	}))
	once(t, testkit.Scenario{Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		world = w
		first := leaderOf(w, kind.Name, 0)
		from := w.NodesWithout(first)[0]
		mustCommand(w, from, kind, "a", "work")
		w.RunFor(time.Second)
		askPartition(w, kind.Name, 0, &consensus.TransferLeadership{})
		w.RunFor(time.Second)
		isolateFor(w, first, 20*time.Second)
		awaitSum(w, from, kind, "a", 1)
		w.Require("work: a lease ends before the next attempt", ended > 0 && ended < replaced && emitted == nil, "%v, %v, %q", ended, replaced, emitted)
	})
}

func TestScenarioDeferredRequestsWaitThroughAFailoverAndASplit(t *testing.T) {
	t.Parallel()
	const keys, each = 8, 625 // more than a router has in flight
	kind := ringactor.Durable("gate", func(t *ringactor.Turn, tokens *wrapperspb.StringValue, message proto.Message) (proto.Message, error) {
		switch m := message.(type) {
		case *wrapperspb.StringValue:
			tokens.Value += t.Defer() + " "
		case *wrapperspb.Int64Value:
			waiting := strings.Fields(tokens.GetValue())
			for _, token := range waiting[:m.GetValue()] {
				t.Reply(token, wrapperspb.Int64(7))
			}
			return wrapperspb.Int64(int64(len(waiting))), nil
		}
		return nil, nil
	}, ringactor.Partitions(1))
	once(t, testkit.Scenario{Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		leader := leaderOf(w, kind.Name, 0)
		from, other := w.NodesWithout(leader)[0], w.NodesWithout(leader)[1]
		got := map[int64]int{}
		wait := func(n *testkit.Node, key, id string, timeout time.Duration, then func(int64, error)) {
			sendThen(w, n, kind, key, &ringactor.Call{Message: wrapperspb.String("wait"), ID: id, Timeout: timeout}, then)
		}
		count := func(answer int64, _ error) { got[answer]++ }
		wait(from, "0", "first", time.Second, func(_ int64, err error) {
			w.Require("work: a timeout is an unknown outcome", errors.Is(err, ringactor.ErrUnknownOutcome) && errors.Is(err, context.DeadlineExceeded), "%v", err)
			wait(other, "0", "first", time.Minute, count)
		})
		for i := 1; i < keys*each; i++ {
			wait(from, fmt.Sprint(i%keys), "", 5*time.Minute, count)
		}
		w.RunFor(1500 * time.Millisecond)
		addTo(w, from, kind, "0", 1, each)
		w.RunFor(100 * time.Millisecond)
		w.Require("work: a reply doesn't wait for a poll", got[7] == 1, "%v", got)

		leader.Crash(testkit.LoseUnsynced)
		leader.Restart()
		splits := budgetWorld{w, kind}
		w.RunFor(3 * time.Second)
		splits.splitTo(2)
		w.Await("the kind is split", time.Minute, splits.hasPartitions(2))
		w.RunFor(2 * time.Second)
		for key := range keys {
			addTo(w, other, kind, fmt.Sprint(key), each, each)
		}
		awaitCount(w, "work: every deferred request gets its answer", 5*time.Second, func() int { return got[7] }, keys*each)
	})
}
