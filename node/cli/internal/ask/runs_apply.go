package ask

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/hupe1980/rivven-cluster/node/cli/internal/command"
	"github.com/hupe1980/rivven-cluster/node/cli/internal/runplan"
	"github.com/hupe1980/rivven-cluster/node/client"
	"github.com/hupe1980/rivven-cluster/node/internal/plural"
)

// The rates are in runs per second.
const (
	defaultApplyRate = 100
	maxApplyRate     = 100_000
)

func (a runCommands) apply(o *command.Connection) *cobra.Command {
	var rate int
	var patience time.Duration
	c := &cobra.Command{
		Use: "apply FILE", Short: "Carry out a plan for many runs", Args: cobra.ExactArgs(1),
		Long: `Carry out a plan that rewind, retry, cancel, kill or signal has written with
--plan; "-" is the standard input. It needs the role admin.

A plan that is damaged, or was made for another cluster, is refused before
anything changes. To leave a run out, put "#" before its line.

A plan takes effect on each run at most once, so you can interrupt the command
and repeat it. It prints each run that no longer fits, and then exits with 4.
If requests have failed, it exits with 5 or 6: apply the plan again.`,
	}
	c.RunE = o.Asking(func(ctx context.Context, api *client.Client, args []string) error {
		if rate < 1 || rate > maxApplyRate {
			return command.Usage("--rate is %d, want 1 to %d runs per second", rate, maxApplyRate)
		}
		plan, err := checkPlan(args[0], c.InOrStdin())
		if err != nil {
			return command.Usage("the plan %q is refused, and nothing has changed: %w", args[0], err)
		}
		defer plan.Close()
		cluster, err := clusterOf(ctx, o)
		if err != nil {
			return err
		}
		if cluster != plan.Cluster {
			return command.Usage("the plan %q is refused, and nothing has changed: it is for cluster %.64q, and this is %q\n"+
				"check --server; after a restore, make a new plan", args[0], plan.Cluster, cluster)
		}
		pace := newChangePace(rate)
		defer pace.ticker.Stop()
		requests, ctx := a.newRunRequests(ctx, pace.burst(), patience)
		defer requests.stop(nil)
		return (&applier{Program: a.Program, api: api, plan: plan, requests: requests, pace: pace}).run(ctx)
	})
	c.Flags().IntVar(&rate, "rate", defaultApplyRate, "how many runs to change per second")
	addPatienceFlag(c.Flags(), &patience)
	return c
}

func checkPlan(path string, stdin io.Reader) (*runplan.Checked, error) {
	if path == "-" {
		return runplan.Check(stdin, ".")
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }() // it was only read
	return runplan.Check(f, filepath.Dir(path))
}

// changePace limits the rate at which runs change. A request that has changed nothing gives its permit back, so a
// repeated plan quickly gets to where it was interrupted.
type changePace struct {
	ticker *time.Ticker
	unused chan struct{}
}

func newChangePace(rate int) changePace {
	return changePace{time.NewTicker(time.Second / time.Duration(rate)), make(chan struct{}, min(rate, maxRunsAtOnce))}
}

// burst returns how many requests may be open. It is at most one second's worth.
func (p changePace) burst() int { return cap(p.unused) }

func (p changePace) take(ctx context.Context) error {
	select {
	case <-p.unused: // first, or permits would pile up
	default:
		select {
		case <-p.unused:
		case <-p.ticker.C:
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

func (p changePace) giveBack() {
	select {
	case p.unused <- struct{}{}:
	default:
	}
}

// applyTotals is the last line of the output. Each run of the plan counts in one field.
type applyTotals struct {
	Applied        int `json:"applied"`
	AlreadyApplied int `json:"already_applied"`
	NoLongerFit    int `json:"no_longer_fit"`
	Failed         int `json:"failed"`
	Remaining      int `json:"remaining"`
	LeftOut        int `json:"left_out"`
}

func (t applyTotals) String() string {
	return fmt.Sprintf("%d applied, %d already applied, %d no longer fit, %d failed, %d remaining, %d left out",
		t.Applied, t.AlreadyApplied, t.NoLongerFit, t.Failed, t.Remaining, t.LeftOut)
}

// missedRun is the line of the output for a run that no longer fits, or whose request has failed.
type missedRun struct {
	Run    string `json:"run"`
	Failed bool   `json:"failed,omitempty"`
	Reason string `json:"reason"`
	Text   string `json:"text"`
}

// applier carries out one plan. It stores no progress, because each run remembers the plans that it has taken.
type applier struct {
	*command.Program
	api      *client.Client
	plan     *runplan.Checked
	requests *runRequests
	pace     changePace

	mu         sync.Mutex // also keeps the lines of the output apart
	totals     applyTotals
	hasUnknown bool // a failed request may have taken effect
}

func (a *applier) run(ctx context.Context) error {
	a.totals = applyTotals{Remaining: a.plan.Planned, LeftOut: a.plan.LeftOut}
	err := a.plan.EachPlanned(func(line runplan.Line) error {
		if err := a.pace.take(ctx); err != nil {
			return err
		}
		var result client.MendResult
		a.requests.start(ctx, func() (err error) {
			result, err = a.api.ApplyMend(ctx, a.plan.Workflow, line.Run, a.plan.Mend, a.plan.ID, line.Guard)
			return err
		}, func(failure *client.Error) { a.record(line.Run, result, failure) })
		return nil
	})
	stopped := cmp.Or(a.requests.wait(ctx), err)
	text := fmt.Sprintf("%s %s: %v", a.plan.Mend.Action, a.plan.Workflow, a.totals)
	return cmp.Or(a.PrintLine(a.totals, command.Escape(text)), a.outcome(stopped))
}

func (a *applier) record(id string, result client.MendResult, failure *client.Error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.totals.Remaining--
	switch {
	case failure != nil:
		a.totals.Failed++
		a.hasUnknown = a.hasUnknown || failure.Code == client.CodeUnknownOutcome || failure.Code == client.CodeInternal
		a.report(missedRun{Run: id, Failed: true, Reason: reasonOf(failure), Text: failure.Message}, "has not confirmed the plan")
	case result.Reason != "":
		a.totals.NoLongerFit++
		a.pace.giveBack()
		a.report(missedRun{Run: id, Reason: result.Reason, Text: result.Text}, "no longer fits")
	case result.Repeated:
		a.totals.AlreadyApplied++
		a.pace.giveBack()
	default:
		a.totals.Applied++
	}
	a.requests.progress("%d %%: %v", 100*(a.plan.Planned-a.totals.Remaining)/a.plan.Planned, a.totals)
}

// report stops the plan if the line can't be written, because the operator would never learn of the run.
func (a *applier) report(r missedRun, what string) {
	if err := a.PrintLine(r, command.Escape(fmt.Sprintf("run %q %s (%s): %s", r.Run, what, r.Reason, r.Text))); err != nil {
		a.requests.stop(err)
	}
}

// outcome returns nil only if the plan has taken effect on all its runs.
func (a *applier) outcome(stopped error) error {
	const advice = "to go on, apply the plan again: it changes no run twice"
	switch {
	case stopped != nil:
		return fmt.Errorf("%w\n%s", stopped, advice)
	case a.totals.Failed > 0:
		failure := &client.Error{Code: client.CodeUnavailable, Message: fmt.Sprintf("the requests for %s have failed\n%s", plural.Of(a.totals.Failed, "run"), advice)}
		if a.hasUnknown {
			failure.Code = client.CodeUnknownOutcome
		}
		return failure
	case a.totals.NoLongerFit > 0:
		return &client.Error{Code: client.CodeRefused, Message: fmt.Sprintf("the plan no longer fits %s: a new plan shows what is possible now", plural.Of(a.totals.NoLongerFit, "run"))}
	}
	return nil
}
