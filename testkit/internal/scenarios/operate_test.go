//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/router"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// desks is a world with the kinds desk and other, which an operator looks after. Their keys count the
// commands that they have handled.
type desks struct {
	*testkit.World
	desk, other ringactor.Kind
	via         *testkit.Node
	attempts    map[string]int // by the id of the activity
	failures    []string       // "key reason"
	broken      bool
}

func (d *desks) handle(t *ringactor.Turn, sum *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
	switch m := message.(type) {
	case *wrapperspb.Int64Value:
		sum.Value += m.GetValue()
	case *ringactor.Failure:
		d.failures = append(d.failures, t.Key()+" "+m.Reason)
	case *wrapperspb.StringValue:
		return sum, d.obey(t, sum, strings.Fields(m.GetValue()))
	}
	return sum, nil
}

func (d *desks) obey(t *ringactor.Turn, sum *wrapperspb.Int64Value, words []string) error {
	rest := func(from int) proto.Message { return wrapperspb.String(strings.Join(words[from:], " ")) }
	switch words[0] {
	case "echo": // with KIND KEY, as OWN-KIND
		sum.Value++
		t.Send(words[1], words[2], wrapperspb.String(fmt.Sprint("echo ", words[3], " ", t.Key(), " ", words[1])))
	case "send":
		t.Send(words[1], words[2], rest(3))
	case "call":
		t.CallWith(words[1], words[2], rest(3), ringactor.Named("ask"), ringactor.Timeout(time.Hour))
	case "flood":
		for range 3000 {
			t.Send(words[1], words[2], wrapperspb.Int64(1))
			t.After(time.Second, wrapperspb.Int64(1))
		}
	case "in-order": // only after as many others
		if words[1] != fmt.Sprint(sum.GetValue()%100) {
			return ringactor.Refuse("order", "%v at %d", words, sum.GetValue())
		}
		sum.Value++
	case "remind":
		t.After(20*time.Second, rest(1))
	case "both-clocks":
		t.After(20*time.Second, wrapperspb.Int64(100))
		t.At(t.Time().Add(20*time.Second), wrapperspb.Int64(100))
	case "run":
		t.RunWith(rest(1), ringactor.Named("job"), ringactor.Tenant("acme"), ringactor.Timeout(time.Hour))
	case "publish":
		t.Publish(rest(1))
	case "defer":
		t.Defer()
	case "delete":
		t.Delete()
	case "refuse":
		return ringactor.Refuse("no", "never")
	case "fail":
		if d.broken {
			return errors.New("out of order")
		}
	}
	return nil
}

func (d *desks) work(ctx context.Context, id string, m *wrapperspb.StringValue) (*wrapperspb.Int64Value, error) {
	d.attempts[id]++
	took, _ := time.ParseDuration(m.GetValue())
	return wrapperspb.Int64(1000), testkit.Sleep(ctx, took)
}

func varyDesks(script func(*desks), options ...ringactor.KindOption) func(*rand.Rand, *testkit.Scenario) {
	return func(_ *rand.Rand, s *testkit.Scenario) {
		d := &desks{attempts: map[string]int{}, broken: true}
		activity := ringactor.Activity(d.work, ringactor.Concurrency(1), ringactor.AttemptTimeout(time.Hour))
		d.desk = ringactor.Durable("desk", d.handle, ringactor.Partitions(1), activity).With(options...)
		d.other = ringactor.Durable("other", d.handle, ringactor.Partitions(2))
		s.Kinds, s.For = []ringactor.Kind{d.desk, d.other}, time.Millisecond
		s.Setup = func(w *testkit.World) {
			d.World, d.via = w, w.Node(1)
			formed(w)
			for _, kind := range s.Kinds {
				w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
				addTo(w, d.via, kind, "warm", 0, 0)
			}
			script(d)
		}
	}
}

func playDesks(t *testing.T, script func(*desks), options ...ringactor.KindOption) {
	t.Helper()
	t.Parallel()
	testkit.Run(t, testkit.Scenario{Vary: varyDesks(script, options...)})
}

// operate runs what an operator does, and waits for it.
func (d *desks) operate(what string, task func(context.Context, *node.Node) error) {
	err := errors.New("it has not returned")
	done := false
	d.via.Go(what, func(ctx context.Context, n *node.Node) error {
		err, done = task(ctx, n), true
		return nil
	})
	d.Await("operators: a command returns", 2*time.Minute, func(testkit.View) error {
		if !done {
			return err
		}
		return nil
	})
	d.Require("operators: a command succeeds", err == nil, "%s: %v", what, err)
}

func (d *desks) setPause(key string, paused bool) {
	d.operate("pause", func(ctx context.Context, n *node.Node) error {
		kind, err := ringactor.Inspect(ctx, n, "desk")
		if err == nil {
			_, err = kind.SetPause(ctx, key, paused)
		}
		return err
	})
}

// purge returns what it has removed, and the kinds that it has not reached.
func (d *desks) purge(key string, senders ...string) (removed map[string]uint64, unreached []string) {
	removed = map[string]uint64{}
	d.operate("purge", func(ctx context.Context, n *node.Node) error {
		for cursor, more := "", true; more; more = cursor != "" {
			kind, err := ringactor.Inspect(ctx, n, "desk")
			if err != nil {
				return err
			}
			listSenders := func() ([]string, error) { return append(senders, "desk", "other"), nil }
			page, err := kind.Purge(key, false, listSenders).Continue(ctx, cursor)
			if err != nil {
				return err
			}
			for place, count := range page.Removed {
				removed[string(place)] += count
			}
			cursor, unreached = page.Next, append(unreached, page.Unreached...)
		}
		return nil
	})
	return removed, unreached
}

// pending describes what a key of the kind desk has, and returns the ids, too.
func (d *desks) pending(key string) (lines, ids []string) {
	d.operate("list", func(ctx context.Context, n *node.Node) error {
		kind, err := ringactor.Inspect(ctx, n, "desk")
		if err != nil {
			return err
		}
		for _, place := range [...]string{"", "calls", "deferred"} {
			page, err := kind.Select(key, place, "").Pending(ctx, false, "", 0)
			if err != nil {
				return err
			}
			for _, it := range page.Pending {
				line := fmt.Sprint(it.Place, " ", it.State, " ", it.Name, " ", it.Tenant, " ", it.RequestID)
				if it.Node != 0 {
					line += fmt.Sprint(" node ", it.Node)
				}
				if it.Deadline != nil {
					line += " deadline"
				}
				if it.Stuck {
					line += " stuck"
				}
				lines, ids = append(lines, strings.Join(strings.Fields(line), " ")), append(ids, it.ID)
			}
		}
		return nil
	})
	return lines, ids
}

func (d *desks) requirePending(key string, want ...string) (ids []string) {
	got, ids := d.pending(key)
	d.Require("operators: pending work is shown", slices.Equal(got, want), "key %s has %q, want %q", key, got, want)
	return ids
}

func (d *desks) resolve(id string, drop bool) {
	d.operate("resolve "+id, func(ctx context.Context, n *node.Node) error {
		kind, err := ringactor.Inspect(ctx, n, "desk")
		if err == nil {
			_, err = kind.ResolveOne(ctx, drop, id)
		}
		return err
	})
}

func (d *desks) tell(kind ringactor.Kind, key string, commands ...string) {
	for _, text := range commands {
		mustCommand(d.World, d.via, kind, key, text)
	}
}

func (d *desks) sumOf(kind ringactor.Kind, key string) (sum int64) {
	d.operate("read", func(ctx context.Context, n *node.Node) error {
		answer, err := ringactor.Request[*wrapperspb.Int64Value](ctx, n, kind, key, wrapperspb.Int64(0))
		sum = answer.GetValue()
		return err
	})
	return sum
}

func (d *desks) requirePaused(key string) {
	began := d.Now()
	err := command(d.World, d.via, d.desk, key, "in-order 0")
	failure, _ := errors.AsType[*ringactor.Error](err)
	d.Require("operators: a paused key refuses requests at once", errors.Is(err, ringactor.ErrUnavailable) && failure.Reason == "paused" && d.Now()-began < 5*time.Second, "%s: %v", key, err)
}

func (d *desks) requireAtRest(kind ringactor.Kind, key string) {
	d.RunFor(time.Second)
	before := d.sumOf(kind, key)
	d.RunFor(2 * time.Second)
	after := d.sumOf(kind, key)
	d.Require("operators: the keys are stopped", before > 0 && after == before, "%s goes from %d to %d", key, before, after)
}

func (d *desks) splitTo(partitions uint32) {
	splits := budgetWorld{d.World, d.desk}
	splits.splitTo(partitions)
	d.Await("the kind is split", time.Minute, splits.hasPartitions(int(partitions)))
	d.RunFor(2 * time.Second)
}

func (d *desks) failOver() {
	leader := leaderOf(d.World, "desk", 0)
	d.via = d.NodesWithout(leader)[0]
	leader.Crash(testkit.LoseUnsynced)
	leader.Restart()
	d.RunFor(5 * time.Second)
}

func TestScenarioTwoKeysThatAnswerEachOtherAreStopped(t *testing.T) {
	playDesks(t, func(d *desks) {
		r := d.Rand("moments")
		for _, c := range []struct {
			kind       ringactor.Kind
			own, purge string
		}{{d.other, "a", "a"}, {d.desk, "b", "b"}, {d.other, "c", ""}} {
			partner := c.own + "2"
			d.tell(d.desk, c.own, fmt.Sprint("echo ", c.kind.Name, " ", partner, " desk"))
			d.RunFor(time.Duration(100_000+r.IntN(100_000)) * time.Microsecond)
			d.setPause(c.purge, true)
			d.requireAtRest(c.kind, partner)
			d.requirePending(c.own, "inbox paused")

			before := d.sumOf(c.kind, partner)
			d.setPause(c.purge, false)
			d.RunFor(time.Duration(300_000+r.IntN(100_000)) * time.Microsecond)
			d.Require("operators: resumed keys go on", d.sumOf(c.kind, partner) > before, "%s stays at %d", partner, before)

			removed, unreached := d.purge(c.purge)
			d.Require("operators: a purge says what it has removed", len(removed) > 0 && removed["inbox"] <= 1 && unreached == nil, "%v, %q", removed, unreached)
			d.requireAtRest(c.kind, partner)
			d.requireAtRest(d.desk, c.own)
		}
	})
}

func TestScenarioAPauseLosesNothingThroughFailoversAndSplits(t *testing.T) {
	t.Parallel()
	// The partitions of a kind are resumed from several goroutines.
	testkit.Run(t, testkit.Scenario{Bubble: true, Vary: varyDesks(func(d *desks) {
		keys := strings.Fields("a b c d e f")
		for _, key := range keys {
			d.tell(d.desk, key, "both-clocks", "run 3s")
		}
		d.setPause("a", true)
		d.setPause("", true)
		for _, key := range keys {
			d.tell(d.other, "sender", "send desk "+key+" in-order 0", "send desk "+key+" in-order 1")
		}
		d.RunFor(5 * time.Second)
		d.failOver()
		d.splitTo(4)
		d.RunFor(20 * time.Second)
		d.failOver()
		for _, key := range keys {
			d.requirePaused(key)
		}
		d.requirePending("f", "activities paused job acme deadline", "inbox paused", "inbox paused", "reminders paused", "reminders paused")
		d.Require("operators: a pause starts no activity", len(d.attempts) == 1, "%v", d.attempts)

		d.setPause("", false)
		for _, key := range keys[1:] {
			awaitSum(d.World, d.via, d.desk, key, 1202)
		}
		d.requirePaused("a")
		d.requirePending("a", "inbox paused", "inbox paused", "inbox paused job", "reminders paused", "reminders paused")
		d.setPause("a", false)
		awaitSum(d.World, d.via, d.desk, "a", 1202)
	})})
}

func TestScenarioALongBacklogIsReleasedAndPurgedInSteps(t *testing.T) {
	t.Parallel()
	err := testkit.Find(testkit.Scenario{Vary: varyDesks(func(d *desks) {
		for _, key := range [...]string{"kept", "purged"} {
			d.tell(d.desk, key, "flood desk "+key+"2")
			d.setPause(key, true)
			d.tell(d.other, key, "flood desk "+key)
		}
		d.RunFor(3 * time.Second)
		d.tell(d.other, "sender", "send desk free in-order 0")
		awaitSum(d.World, d.via, d.desk, "free", 1)

		removed, _ := d.purge("purged")
		d.Require("operators: a purge says what it has removed", maps.Equal(removed, map[string]uint64{"inbox": 3000, "reminders": 3000}), "%v", removed)
		d.requirePaused("purged") // as before
		d.setPause("purged", false)
		d.setPause("kept", false)
		d.failOver()
		awaitSum(d.World, d.via, d.desk, "kept", 6000)
		addTo(d.World, d.via, d.desk, "purged", 0, 0)
	})}, 1)
	if err != nil {
		t.Fatal(err)
	}
}

func TestScenarioAPurgeLeavesNoCallerWaiting(t *testing.T) {
	playDesks(t, func(d *desks) {
		var rejected error
		sendThen(d.World, d.via, d.desk, "k", &ringactor.Call{Message: wrapperspb.String("defer"), ID: "r-1", Timeout: time.Minute}, func(_ int64, err error) { rejected = err })
		d.tell(d.other, "deferred", "call desk k defer")
		d.tell(d.other, "failing", "call desk k fail")
		d.tell(d.other, "refused", "send desk k refuse")
		d.tell(d.desk, "k", "run 1h", "run 1h", "remind fail", "call other slow defer", "send nowhere x y")
		d.tell(d.desk, "spared", "remind in-order 0")
		d.RunFor(time.Second)

		removed, unreached := d.purge("k", "deleted")
		want := map[string]uint64{"activities": 2, "calls": 1, "dead_letters": 1, "deferred": 2, "inbox": 1, "outbox": 1, "reminders": 1}
		d.Require("operators: a purge says what it has removed", maps.Equal(removed, want) && len(unreached) <= 1, "%v, %q", removed, unreached)
		d.RunFor(time.Second)
		d.requirePending("k")
		slices.Sort(d.failures)
		d.Require("operators: only callers are told of a purge", slices.Equal(slices.Compact(d.failures), []string{"deferred purged", "failing purged"}), "%q", d.failures)
		d.Require("operators: a purge rejects deferred requests", errors.Is(rejected, ringactor.ErrRejected) && ringactor.RefusalReason(rejected) == "purged", "%v", rejected)
		d.tell(d.desk, "k", "run 1s") // the only slot is free again
		awaitSum(d.World, d.via, d.desk, "k", 1000)
		d.RunFor(20 * time.Second)
		addTo(d.World, d.via, d.desk, "spared", 0, 1)
	})
}

func TestScenarioPendingWorkKeepsItsID(t *testing.T) {
	playDesks(t, func(d *desks) {
		key := "0"
		for i := 1; router.PartitionOf(key, 2) == 0; i++ { // it moves to the child
			key = fmt.Sprint(i)
		}
		sendThen(d.World, d.via, d.desk, key, &ringactor.Call{Message: wrapperspb.String("defer"), ID: "r-1", Timeout: 10 * time.Minute}, func(int64, error) {})
		d.tell(d.desk, key, "run 1h", "run 1h", "remind fail", "call other slow defer")
		d.tell(d.other, "x", "send desk "+key+" refuse")
		d.RunFor(time.Second)
		running := fmt.Sprintf("activities running job acme node %d deadline", leaderOf(d.World, "desk", 0).ID())
		ids := d.requirePending(key, running, "activities queued job acme deadline", "dead_letters stuck", "reminders scheduled", "calls unanswered ask deadline", "deferred unanswered r-1")
		d.Require("operators: an activity has one id", len(ids) > 0 && d.attempts[ids[0]] == 1, "%q, %v", ids, d.attempts)
		if d.Failure() != nil {
			return
		}

		d.resolve(ids[2], false) // it is refused again
		askPartition(d.World, "desk", 0, &consensus.TransferLeadership{})
		d.RunFor(25 * time.Second) // the reminder fails
		d.splitTo(2)
		d.RunFor(3 * time.Second)
		lines, after := d.pending(key)
		d.Require("operators: an id stays", slices.Equal(after, ids) && lines[0] == running && strings.HasSuffix(lines[3], "stuck"), "%q became %q: %q", ids, after, lines)
		for _, id := range ids {
			d.resolve(id, true)
		}
		d.RunFor(time.Second)
		d.requirePending(key)
		d.Require("operators: a drop tells the key", len(d.failures) >= 3 && slices.Equal(slices.Compact(d.failures), []string{key + " dropped"}), "%q", d.failures)
	})
}

func TestScenarioAHistoryIsBoundedAndGoesWithItsKey(t *testing.T) {
	playDesks(t, func(d *desks) {
		requireHistory := func(key string, want ...string) {
			var got []string
			d.operate("history", func(ctx context.Context, n *node.Node) error {
				kind, err := ringactor.Inspect(ctx, n, "desk")
				if err != nil {
					return err
				}
				page, err := kind.History(ctx, key, 0, 0)
				if err != nil {
					return err
				}
				for _, t := range page.Turns {
					line := fmt.Sprintf("%d %s%s %s", t.Number, t.Trigger, t.Name, []byte(t.Message.Value))
					if t.From != nil {
						line += " from " + t.From.Key
					}
					if t.Answer != nil {
						line += " = " + string(t.Answer.Value)
					}
					for _, e := range t.Effects {
						line += ", " + e.Action + " " + e.Name
					}
					got = append(got, line)
				}
				return nil
			})
			d.Require("operators: a history has the last turns that wrote", slices.Equal(got, want), "key %s has %q, want %q", key, got, want)
		}
		for _, key := range [...]string{"a", "b", "c", "d"} {
			d.tell(d.desk, key, "in-order 0", "run 1ms", "read")
			awaitSum(d.World, d.via, d.desk, key, 1001)
			d.tell(d.other, "x", "call desk "+key+" in-order 1")
		}
		d.tell(d.desk, "large", "in-order 0 "+strings.Repeat("x", 5000))
		d.splitTo(2)
		d.failOver()
		for _, key := range [...]string{"a", "b", "c", "d"} {
			requireHistory(key, `4 call "in-order 1" from x = "1002"`, `3 activityjob "1000"`, `2 request "run 1ms" = "1", run job`)
		}
		requireHistory("large", `1 request  = "1"`)
		d.tell(d.desk, "a", "delete")
		requireHistory("a")

		d.RunFor(time.Minute + 10*time.Second)
		d.tell(d.desk, "b", "in-order 2")
		requireHistory("b", `1 request "in-order 2" = "1003"`) // the number shows that the others are gone
	}, ringactor.History(3, time.Minute))
}
