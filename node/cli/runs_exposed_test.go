//go:build long

package cli_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/fortests/shoptest"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var nudge = workflow.DefineSignal[int]("Nudge")

// startLetters runs a workflow whose run "a" has signalled a detached child and has ended. It also returns a service's view.
func startLetters(t *testing.T, exposed workflow.Option) (flow *workflow.Workflow[bool, int], _ *shoptest.Shop, service ringactor.Node) {
	flow = workflow.Define("letter", func(w *workflow.Run, isChild bool) (int, error) {
		if isChild {
			return 0, w.Sleep(time.Hour)
		}
		nudge.SendToChild(w, workflow.Start(w, flow.Using(workflow.Detached()), "kid", true), 1)
		return 0, nil
	}, workflow.Signals(nudge), exposed)
	shop := shoptest.StartWithKind(t, flow.With(ringactor.Replicas(1)))
	shop.Until("the run has ended", func() bool {
		_, err := flow.Using(workflow.Timeout(time.Hour)).Execute(t.Context(), shop.Node, "a", false)
		return err == nil
	})
	c, err := client.New(client.Config{Addresses: []string{shop.AdminAddress()}, Token: shoptest.CallerToken})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return flow, shop, ringactor.Via(c)
}

func lacksExposure(t *testing.T, name string, errs ...error) {
	t.Helper()
	for i, err := range errs {
		if want := fmt.Sprintf("kind letter exposes no message %q", name); !errors.Is(err, ringactor.ErrNotExposed) || err.Error() != want {
			t.Errorf("call %d: got %v, want %s", i, err, want)
		}
	}
}

func TestExposeOpensNeitherSchedulesNorTheReplacementOfRuns(t *testing.T) {
	flow, _, service := startLetters(t, workflow.Expose())
	ctx, daily := t.Context(), flow.Scheduled(service, "daily")
	_, reused := flow.Using(workflow.ReuseID()).Start(ctx, service, "a", true)
	lacksExposure(t, "_Start", reused, nudge.Send(ctx, flow.OrStart(true).Run(service, "a"), 1))
	if _, err := daily.Describe(ctx); !errors.Is(err, client.CodeForbidden) {
		t.Errorf("without the right to read states, Describe returns %v", err)
	}
	_, triggered := daily.Trigger(ctx)
	_, filled := daily.Backfill(ctx, time.Unix(0, 0), time.Unix(1, 0))
	lacksExposure(t, "Schedule", triggered, filled, daily.Pause(ctx, ""), daily.Resume(ctx),
		flow.Schedule(ctx, service, "daily", "@daily", true), flow.ScheduleWith(ctx, service, "daily", "@daily", true, workflow.Policy{Overlap: workflow.OverlapSkip}))
}

func TestACallerSeesWhatIsExposedOfARun(t *testing.T) {
	flow, shop, service := startLetters(t, workflow.ExposeOnly("Status", "_Start"))
	lacksExposure(t, "Nudge", nudge.Send(t.Context(), flow.OrStart(true).Run(service, "a"), 1))
	_, err := flow.Run(service, "a").Result(t.Context())
	lacksExposure(t, "Result", err)
	expect := commandsFor(t, shop)
	t.Setenv("RIVVEN_TOKEN", shoptest.CallerToken)
	expect("runs show letter a", 0, "is completed", "not shown", `no message "Steps"`)
	expect("runs show letter a -o json", 0, `"phase": "completed"`, `"journal_error"`)
}

func TestRunsShowDetachedChildrenAndSignals(t *testing.T) {
	_, shop, _ := startLetters(t, workflow.Expose())
	expect := commandsFor(t, shop)
	expect("runs show letter a", 0, " detached\n", "confirmation  of step 0", " signal ", " letter.Nudge ")
	expect("runs show letter a -o json", 0, `"detached": true`, `"sort": "signal"`)
}
