//go:build long

package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/node/coord"
	"github.com/hupe1980/rivven-cluster/testkit"
)

const (
	jobCount  = 20
	jobTime   = 3 * time.Second
	faultTime = 30 * time.Second
)

// TestJobsUnderFaults checks that each job gets one result, which never changes, while schedulers
// and workers crash, pause and are cut off.
func TestJobsUnderFaults(t *testing.T) {
	var runs int
	var running [6]bool // by node
	testkit.Run(t, testkit.Scenario{
		Nodes: 5, For: faultTime, Chaos: testkit.Mixed, Bubble: true,
		Serve: func(ctx context.Context, n *node.Node) error {
			id := n.Config().ID
			m := member{cluster: n.Coordination(), name: fmt.Sprint("node", id), log: slog.New(slog.DiscardHandler)}
			m.run = func(_ context.Context, input string) (string, error) { // it doesn't notice the end of its lease
				runs++
				output := fmt.Sprint(input, " in run ", runs)
				running[id] = true
				defer func() { running[id] = false }()
				return output, testkit.Sleep(ctx, jobTime)
			}
			if id <= 2 {
				m.keep(ctx, m.schedule)
			} else {
				m.keep(ctx, m.work)
			}
			return nil
		},
		Setup: func(w *testkit.World) {
			runs, running = 0, [6]bool{}
			seen := map[string]string{}
			submitted, paused := false, false
			for second := 0; len(seen) < jobCount; second++ {
				w.Require("all jobs get a result", second < 300, "%d of %d have one", len(seen), jobCount)
				if w.RunFor(time.Second); second == int(faultTime.Seconds()) {
					w.Heal()
				}
				if worker := w.Node(5); running[5] && worker.Up() && !paused {
					worker.Pause(2 * ttl)
					paused = true
				}
				n := w.Node(1 + second%2)
				if !n.Up() || n.Paused() || n.Running() == nil {
					continue
				}
				submitted = submitted || submit(t.Context(), n.Running().Coordination())
				entries, _, _ := n.Running().Coordination().List(t.Context(), results)
				for _, e := range entries {
					earlier, known := seen[e.Key]
					w.Require("a result never changes", !known || earlier == string(e.Value), "%s was %q and is %q", e.Key, earlier, e.Value)
					seen[e.Key] = string(e.Value)
				}
			}
		},
	})
}

// submit adds all jobs once, and reports whether that is known to be done.
func submit(ctx context.Context, c *coord.Client) bool {
	t := coord.Txn{If: []coord.Condition{coord.Missing("submitted")}, Then: []coord.Op{coord.Put("submitted", nil)}}
	for i := range jobCount {
		t.Then = append(t.Then, coord.Put(fmt.Sprint(todo, i), fmt.Append(nil, "job ", i)))
	}
	_, err := c.Txn(ctx, t)
	return err == nil || errors.Is(err, coord.ErrConditionFailed)
}
