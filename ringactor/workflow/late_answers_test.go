package workflow_test

import (
	"errors"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// The ledger sends a signal before its answer. In some seeds that signal is slow, so the answer waits in the run's inbox
// while the operator retries the run.
func TestARetryWaitsForAnAnswerInTheInbox(t *testing.T) {
	for seed := range uint64(12) {
		var flow *workflow.Workflow[int, string]
		closed, answered := true, false
		ledgers := ringactor.Define[int]("ledger")
		write := ringactor.Handle(ledgers, "Write", func(t *ringactor.Turn, _ *int, line string) (string, error) {
			if closed {
				return "", errors.New("closed")
			}
			answered = true
			said.SendFrom(t, flow, "a", "done")
			return line, nil
		})
		flow = workflow.Define("flow", func(w *workflow.Run, _ int) (string, error) {
			return workflow.Call(w, write, "a", "debit", ringactor.Timeout(time.Minute)).Get()
		}, workflow.Signals(said))
		h := ringactor.NewHarnessWith(t, ringactor.HarnessOptions{Faults: 0.05, Seed: seed}, ledgers.Kind, flow.With())
		run := flow.Run(h, "a")
		for _, err := flow.Start(t.Context(), h, "a", 0); err != nil; _, err = flow.Start(t.Context(), h, "a", 0) {
			t.Log(err)
		}
		h.Advance(2 * time.Minute)
		for closed = false; !answered; {
			h.Advance(10 * time.Millisecond)
		}
		h.Heal()
		if err := run.Retry(t.Context()); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if status, err := run.Status(t.Context()); err != nil || status.Phase == workflow.Parked {
			t.Errorf("seed %d: the run is %+v; error %v", seed, status, err)
		}
		h.Advance(10 * time.Minute)
		if result, err := run.Result(t.Context()); result != "debit" || err != nil {
			t.Errorf("seed %d: the run has ended with %q and %v", seed, result, err)
		}
	}
}
