//go:build long

package kafkagroups_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestOnlyAGroupThatLeavesGrowthUnansweredStalls(t *testing.T) {
	testkit.Run(t, testkit.Scenario{
		Kinds: kafkagroups.CheckedKinds(t), For: time.Millisecond,
		Configure: func(_ int, cfg *node.Config) { cfg.Logs.Topics = "*" },
		Setup: func(w *testkit.World) {
			w.RunFor(15 * time.Second)
			running := errors.New("it is still running")
			w.Go("script", func(ctx context.Context) {
				followLags(ctx, w)
				running = nil
			})
			w.Await("the script ends", time.Hour, func(testkit.View) error { return running })
		},
	})
}

func followLags(ctx context.Context, w *testkit.World) {
	must := func(err error) { w.Require("the call succeeds", err == nil, "%v", err) }
	n, groups := w.Node(1).Running(), via(w, 2)
	must(n.Topics().Ensure(ctx, "orders", topic.Config{Partitions: 2}))
	logs, inspector := topiclog.NewClient(n), kafkagroups.NewInspector(n)
	var end topiclog.Cursor
	grow := func() {
		var err error
		end, err = logs.Append(ctx, "orders", 0, []byte("tea"), []byte("milk"))
		must(err)
	}
	commit := func(group string, offset int64) {
		offsets := offsetsAt(0, offset)
		offsets.TopicId = end.TopicID
		must(groups.Commit(ctx, group, outsider, offsets))
	}
	describe := func(group string) *client.KafkaGroup {
		g, err := inspector.Describe(ctx, group)
		must(err)
		return g
	}
	grow()
	commit("slow", 0)
	commit("stuck", 0)
	first := describe("stuck").LastCommit
	must(testkit.Sleep(ctx, 11*time.Minute))
	g := describe("stuck")
	w.Require("a lag that doesn't grow is no stall", g.StalledSince.IsZero() && g.LagPerSecond == 0, "%+v", g)
	w.Require("ten minutes of samples stay", len(g.History) == 31, "%d samples", len(g.History))

	for step := range int64(9) {
		grow()
		commit("slow", step+1)
		commit("stuck", 0) // its client repeats its offset
		must(testkit.Sleep(ctx, 10*time.Second))
		w.Require("a group has time to answer", step >= 3 || describe("stuck").StalledSince.IsZero(), "step %d", step)
	}
	list, err := inspector.List(ctx)
	must(err)
	slow, stuck := list[0], list[1]
	w.Require("a slow group isn't stalled", slow.StalledSince.IsZero() && slow.LagPerSecond > 0 && slow.LastCommit.After(first), "%+v", slow)
	w.Require("a stuck group is stalled", !stuck.StalledSince.IsZero() && stuck.LagPerSecond > slow.LagPerSecond, "%+v", stuck)
	w.Require("a repeated offset keeps its time", !first.IsZero() && stuck.LastCommit.Equal(first), "%v, then %v", first, stuck.LastCommit)

	commit("stuck", 20)
	w.Require("a commit ends the stall at once", describe("stuck").StalledSince.IsZero(), "")
	must(testkit.Sleep(ctx, 30*time.Second))
	g = describe("stuck")
	w.Require("the lag shrinks", g.LagPerSecond < 0, "%+v", g)

	// The group's client has assigned itself partition 0, and has read all of it.
	for range 9 {
		_, err := logs.Append(ctx, "orders", 1, []byte("honey"))
		must(err)
		must(testkit.Sleep(ctx, 10*time.Second))
	}
	g = describe("stuck")
	w.Require("a partition that the group doesn't read is no stall",
		g.StalledSince.IsZero() && g.Uncommitted == 1, "%+v", g)
}
