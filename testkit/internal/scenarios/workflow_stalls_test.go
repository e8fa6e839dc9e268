//go:build long

package scenarios_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// Each attempt reports for longer than its progress timeout, and then hangs. The first two ignore their context,
// one of them after its partition has moved.
func TestScenarioStalledAttemptsAreReplaced(t *testing.T) {
	t.Parallel()
	crawl := ringactor.DefineActivity[payment, int]("Crawl")
	pages := ringactor.DefineProgress[int](crawl)
	flow := workflow.Define("crawler", func(w *workflow.Run, p payment) (int, error) {
		return workflow.Do(w, crawl, p, ringactor.Retry(ringactor.MaxAttempts(3), ringactor.AttemptTimeout(time.Hour))).Get()
	})
	kind := flow.With(crawl.Implement(func(ctx context.Context, _ string, _ payment) (int, error) {
		page, _ := pages.Last(ctx)
		for range 4 {
			page++
			if err := errors.Join(testkit.Sleep(ctx, time.Second), pages.Save(ctx, page)); err != nil {
				return 0, err
			}
		}
		if ringactor.ActivityOf(ctx).Number < 3 {
			ctx = context.WithoutCancel(ctx)
		}
		return 0, fmt.Errorf("at page %d: %w", page, testkit.Sleep(ctx, time.Hour))
	}, ringactor.ProgressTimeout(2*time.Second)))
	testkit.Run(t, testkit.Scenario{For: time.Millisecond, Kinds: []ringactor.Kind{kind}, Setup: func(w *testkit.World) {
		formed(w)
		w.RunFor(3 * time.Second)
		run, err := flow.Start(context.Background(), leaderOf(w, kind.Name, 0).Running(), "a", payment{})
		w.Require("the run starts", err == nil, "%v", err)
		w.RunFor(time.Second)
		askPartition(w, kind.Name, 0, &consensus.TransferLeadership{})
		failure := fmt.Sprint(awaitRunEnd(w, run).Error)
		w.Require("all attempts stall", strings.Contains(failure, "no progress for 2s") && strings.Contains(failure, "at page 12"), "the error is %s", failure)
	}})
}
