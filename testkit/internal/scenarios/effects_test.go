//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// tally is a kind whose keys add an Int64Value to their sum and publish the new one. For a
// StringValue they start an activity with it.
var tally = ringactor.Durable("tally", func(t *ringactor.Turn, sum *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
	switch m := message.(type) {
	case *wrapperspb.Int64Value:
		if sum.Value += m.GetValue(); m.GetValue() != 0 {
			t.Publish(wrapperspb.Int64(sum.GetValue()))
		}
	case *wrapperspb.StringValue:
		t.Run(m)
	default:
		return nil, ringactor.Unhandled(message)
	}
	return sum, nil
}, ringactor.Partitions(1))

func awaitSum(w *testkit.World, from *testkit.Node, kind ringactor.Kind, key string, want int64) {
	until(w, "the sum is reached", 3*time.Minute, func() error {
		r := send(w, from, kind, key, wrapperspb.Int64(0))
		if answered(w, r); r.sum != want {
			return fmt.Errorf("%s is %d, want %d: %w", key, r.sum, want, r.err)
		}
		w.RunFor(time.Second)
		return nil
	})
}

func TestScenarioActivitiesEndWithTheirTimeAndTheirLeader(t *testing.T) {
	var running, most int
	var causes map[error]int
	hang := true
	kind := tally.With(ringactor.Activity(func(ctx context.Context, _ string, _ *wrapperspb.StringValue) (*wrapperspb.Int64Value, error) {
		if !hang {
			return wrapperspb.Int64(1), nil
		}
		running++
		most = max(most, running)
		<-ctx.Done()
		running--
		causes[ctx.Err()]++
		return nil, ctx.Err()
	}, ringactor.Concurrency(2), ringactor.AttemptTimeout(30*time.Second)))
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		hang, most, causes = true, 0, map[error]int{}
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		w.RunFor(time.Minute) // the leaders are balanced
		leader := leaderOf(w, kind.Name, 0)
		from := w.NodesWithout(leader)[0]
		for range 5 {
			answered(w, send(w, from, kind, "a", wrapperspb.String("work")))
		}
		w.RunFor(31 * time.Second)
		w.Require("two run at a time, until their timeout", most == 2 && causes[context.DeadlineExceeded] == 2, "%d, %v", most, causes)
		hang = false
		for _, other := range w.NodesWithout(leader) {
			w.Net().CutFor(leader.ID(), other.ID(), 30*time.Second)
			w.Net().CutFor(other.ID(), leader.ID(), 30*time.Second)
		}
		w.RunFor(20 * time.Second) // a quiesced group needs the membership to notice
		w.Require("a deposed leader ends its attempts", running == 0 && causes[context.Canceled] == 2, "%d, %v", running, causes)
		awaitSum(w, from, kind, "a", 5)
		w.RunFor(time.Minute)
		addTo(w, from, kind, "a", 0, 5)
	})
}

// The new program sends a new message to an old kind and to a new one, and has a new activity.
func TestScenarioUpgradeWithNewMessagesAndActivitiesLosesNothing(t *testing.T) {
	old := adder(plus)
	next := ringactor.Durable(old.Name, func(t *ringactor.Turn, sum *wrapperspb.Int64Value, message proto.Message) (proto.Message, error) {
		switch m := message.(type) {
		case *wrapperspb.Int64Value:
			sum.Value += m.GetValue()
		case *wrapperspb.BoolValue:
			sum.Value++
			t.Run(wrapperspb.String("work"))
		}
		return sum, nil
	}, ringactor.Partitions(1), ringactor.Activity(func(ctx context.Context, _ string, _ *wrapperspb.StringValue) (*wrapperspb.Int64Value, error) {
		return wrapperspb.Int64(10), testkit.Sleep(ctx, 3*time.Second)
	}))
	front := ringactor.Durable("front", func(t *ringactor.Turn, sum *wrapperspb.Int64Value, _ proto.Message) (proto.Message, error) {
		t.Send(old.Name, "a", wrapperspb.Bool(true))
		t.Send(tally.Name, "a", wrapperspb.Int64(1))
		return sum, nil
	}, ringactor.Partitions(1))
	upgraded := map[int]bool{}
	play(t, testkit.Scenario{KindsOf: func(id int) []ringactor.Kind {
		if upgraded[id] {
			return []ringactor.Kind{next, front, tally}
		}
		return []ringactor.Kind{old, front}
	}}, func(w *testkit.World) {
		defer clear(upgraded) // for the next seed
		formed(w)
		sent := int64(0)
		burst := func(from *testkit.Node) {
			for range 3 {
				r := send(w, from, front, "f", wrapperspb.Int64(0))
				if answered(w, r); r.err == nil {
					sent++
				}
				w.Require("the outcome is known", !errors.Is(r.err, ringactor.ErrUnknownOutcome), "%v", r.err)
				w.RunFor(time.Second)
			}
		}
		w.Await("the kind is placed", 30*time.Second, placed(front, w.Nodes()...))
		burst(w.Node(2))
		for _, n := range w.Nodes() {
			upgraded[n.ID()] = true
			n.Restart()
			w.RunFor(3 * time.Second)
			burst(w.NodesWithout(n)[0])
		}
		w.Require("most requests succeed", sent >= 6, "%d", sent)
		awaitSum(w, w.Node(1), old, "a", 11*sent)
		awaitSum(w, w.Node(1), tally, "a", sent)
	})
}

func TestScenarioWatchersMissNothingInAFailover(t *testing.T) {
	kind := tally.With(ringactor.Partitions(2))
	play(t, testkit.Scenario{Kinds: []ringactor.Kind{kind}}, func(w *testkit.World) {
		formed(w)
		w.Await("the kind is placed", 30*time.Second, placed(kind, w.Nodes()...))
		leader := leaderOf(w, kind.Name, 0)
		from := w.NodesWithout(leader)[0]
		keys := []string{"a", "b", "c", "d"}
		seen := map[string][]int64{} // by watcher and key
		watch := func(name, key string, pause time.Duration) {
			from.Go(name, func(ctx context.Context, n *node.Node) error {
				events := ringactor.Watch(ctx, n, kind, key)
				if key == "" {
					events = ringactor.WatchKind(ctx, n, kind)
				}
				for e, err := range events {
					if err != nil {
						return err
					}
					seen[name+e.Key] = append(seen[name+e.Key], e.Message.(*wrapperspb.Int64Value).GetValue())
					if pause > 0 {
						_ = testkit.Sleep(ctx, pause) // the next page fails, too
					}
				}
				return nil
			})
		}
		watch("key", "a", 0)
		watch("kind", "", 0)
		watch("slow", "", 2*time.Second)
		var want []int64
		for i := range int64(6) {
			if i == 3 {
				leader.Crash(testkit.LoseUnsynced)
				watch("late", "b", 0)
			}
			for _, key := range keys {
				addTo(w, from, kind, key, 1, i+1)
			}
			want = append(want, i+1)
			if i == 1 {
				w.RunFor(100 * time.Millisecond)
				w.Require("events don't wait for a poll", len(seen["keya"]) == 2 && len(seen["kindd"]) == 2, "%v", seen)
				w.RunFor(time.Minute) // longer than a watcher waits for a page
			}
		}
		leader.Restart()
		w.RunFor(time.Minute)
		w.Require("each watcher has its keys", len(seen) == 10, "%v", seen)
		for name, got := range seen {
			w.Require("each event comes once and in order", slices.Equal(got, want), "%s: %v", name, got)
		}
		var scanned []string
		for state, err := range ringactor.Scan[*wrapperspb.Int64Value](t.Context(), from, kind) {
			w.Require("a scan has the last change", state.State.GetValue() == 6, "%v, %v", state, err)
			scanned = append(scanned, state.Key)
		}
		w.Require("a scan merges the partitions", slices.Equal(scanned, keys), "%v", scanned)
	})
}
