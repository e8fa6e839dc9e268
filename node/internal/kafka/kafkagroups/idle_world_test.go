//go:build long

package kafkagroups_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups"
	"github.com/hupe1980/rivven-cluster/node/internal/kafka/kafkagroups/groupspb"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/topic"
	"github.com/hupe1980/rivven-cluster/ringactor/topiclog"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestIdleGroupGoesWithItsRecords(t *testing.T) {
	script := func(ctx context.Context, w *testkit.World) {
		must := func(err error) { w.Require("the call succeeds", err == nil, "%v", err) }
		n, groups := w.Node(1).Running(), via(w, 1)
		must(n.Topics().Ensure(ctx, "orders", topic.Config{Partitions: 1}))
		d, err := n.Topics().Describe(ctx, "orders")
		must(err)
		logs := topiclog.NewClient(n)
		var cursors []topiclog.Cursor
		for range 3 {
			at, err := logs.Append(ctx, "orders", 0, []byte("tea"))
			must(err)
			cursors = append(cursors, at)
		}
		for offset, name := range []string{"first", "second", "third", "up to date"} {
			offsets := offsetsAt(0, int64(offset))
			offsets.TopicId = d.ID
			must(groups.Commit(ctx, name, outsider, offsets))
			if name != "second" { // this stands for the reminder after seven days
				_, err = ringactor.Request[*groupspb.Answer](ctx, n, kafkagroups.Kinds()[0], name, &groupspb.RetentionOver{})
				must(err)
			}
		}
		expect := func(want ...string) {
			must(testkit.Sleep(ctx, time.Minute))
			var got []string
			must(groups.List(ctx, func(name string, _ *groupspb.Group) { got = append(got, name) }))
			w.Require("the right groups stay", slices.Equal(got, want), "got %q, want %q", got, want)
		}
		expect("first", "second", "third", "up to date")
		_, err = logs.Trim(ctx, "orders", 0, cursors[2])
		must(err)
		expect("second", "third", "up to date")
		must(n.Topics().Delete(ctx, "orders"))
		expect("second")
	}
	playWithLogs(t, script)
}

func playWithLogs(t *testing.T, script func(context.Context, *testkit.World)) {
	t.Helper()
	testkit.Run(t, testkit.Scenario{
		Kinds: kafkagroups.CheckedKinds(t), For: time.Millisecond,
		Configure: func(_ int, cfg *node.Config) { cfg.Logs.Topics = "*" },
		Setup: func(w *testkit.World) {
			w.RunFor(15 * time.Second)
			running := errors.New("it is still running")
			w.Go("script", func(ctx context.Context) {
				script(ctx, w)
				running = nil
			})
			w.Await("the script ends", time.Hour, func(testkit.View) error { return running })
		},
	})
}

// Two teams take a new group for each run of a job, and meet the limit with about 2,800 each.
func TestIdleGroupMakesRoomForItsOwnersNewOne(t *testing.T) {
	playWithLogs(t, func(ctx context.Context, w *testkit.World) {
		must := func(err error) { w.Require("the call succeeds", err == nil, "%v", err) }
		n := w.Node(1).Running()
		must(n.Topics().Ensure(ctx, "orders", topic.Config{Partitions: 1}))
		d, err := n.Topics().Describe(ctx, "orders")
		must(err)
		run := func(team string, number int) error {
			offsets := offsetsAt(0, 0)
			offsets.TopicId = d.ID
			return via(w, 1).For(team).Commit(ctx, fmt.Sprint(team, number), outsider, offsets)
		}
		runs := 0
		for run("a", runs) == nil {
			_ = run("b", runs) // it may meet the limit a little earlier
			runs++
		}
		w.Require("both teams meet the limit", runs > kafkagroups.MaxGroups/2, "after %d runs", runs)
		for _, name := range []string{"b0", "a7", "a3"} { // this stands for the reminder after seven days
			_, err = ringactor.Request[*groupspb.Answer](ctx, n, kafkagroups.Kinds()[0], name, &groupspb.RetentionOver{})
			must(err)
		}
		must(testkit.Sleep(ctx, 30*time.Second))

		expectGone := func(want ...string) {
			gone := []string{"a3", "a7", "b0"}
			must(via(w, 1).List(ctx, func(name string, _ *groupspb.Group) {
				gone = slices.DeleteFunc(gone, func(idle string) bool { return idle == name })
			}))
			w.Require("the right groups go", slices.Equal(gone, want), "got %q, want %q", gone, want)
		}
		expectGone()
		must(run("a", runs+1))
		expectGone("a7")
		must(run("a", runs+2))
		err = run("a", runs+3)
		w.Require("a team without idle groups is refused", errors.Is(err, kafkagroups.TooManyGroups), "%v", err)
		expectGone("a3", "a7")
	})
}
