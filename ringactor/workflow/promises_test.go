package workflow_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var (
	other  = workflow.DefineSignal[string]("Other")
	charge = ringactor.DefineActivity[string, string]("Charge")
)

// shop is a rig with a payment service that a test scripts, and with a ledger that it can close.
type shop struct {
	*rig
	onCharge func(in string) error
	ids      []string // of all attempts

	write, deferWrite *ringactor.Method[[]string, string, string]
	answer            *ringactor.Method[[]string, string, struct{}]
	closed            bool // the ledger "a" has no turn
	failures          []string
}

func (s *shop) Helper()                  {}
func (s *shop) Context() context.Context { return s.t.Context() }
func (s *shop) Errorf(format string, args ...any) {
	s.failures = append(s.failures, fmt.Sprintf(format, args...))
}

func newShop(t *testing.T, f func(*shop, *workflow.Run, int) (string, error), options ...workflow.Option) *shop {
	s := &shop{rig: &rig{t: t}, onCharge: func(string) error { return nil }}
	s.body = func(w *workflow.Run, in int) (string, error) { return f(s, w, in) }
	s.flow = workflow.Define("flow", func(w *workflow.Run, in int) (string, error) { return s.body(w, in) }, append(options, workflow.Signals(said, other))...)
	ledgers := ringactor.Define[[]string]("ledger")
	s.write = ringactor.Handle(ledgers, "Write", func(t *ringactor.Turn, _ *[]string, line string) (string, error) {
		switch {
		case s.closed && t.Key() == "a":
			return "", errors.New("closed")
		case s.down:
			return "", ringactor.Refuse("timeout", "the ledger says no")
		}
		s.done = append(s.done, line)
		return line, nil
	})
	s.deferWrite = ringactor.Handle(ledgers, "Defer", func(t *ringactor.Turn, tokens *[]string, line string) (string, error) {
		s.done, *tokens = append(s.done, line), append(*tokens, t.Defer())
		return "", nil
	})
	s.answer = ringactor.Handle(ledgers, "Answer", func(t *ringactor.Turn, tokens *[]string, text string) (struct{}, error) {
		if text == "" {
			t.Delete()
		} else {
			s.deferWrite.Reply(t, (*tokens)[0], text)
		}
		return struct{}{}, nil
	})
	s.Harness = ringactor.NewHarness(s, ledgers.Kind, s.flow.With(charge.Implement(func(_ context.Context, id, in string) (string, error) {
		s.ids = append(s.ids, id)
		if err := s.onCharge(in); err != nil {
			return "", err
		}
		s.done = append(s.done, in)
		return in, nil
	})))
	t.Cleanup(func() {
		if len(s.failures) > 0 {
			t.Errorf("the harness has failed the test: %q", s.failures)
		}
	})
	return s
}

// fail makes the charges fail whose input begins with a prefix. A nil error ends that.
func (s *shop) fail(prefix string, err error) {
	s.onCharge = func(in string) error {
		if strings.HasPrefix(in, prefix) {
			return err
		}
		return nil
	}
}

func (s *shop) expectIDs(want int) {
	s.t.Helper()
	if ids := slices.Compact(slices.Sorted(slices.Values(s.ids))); len(ids) != want {
		s.t.Errorf("the service has seen the ids %q, want %d", ids, want)
	}
}

func (r *rig) expectStuck(want string) {
	r.t.Helper()
	if got := strings.Join(r.Stuck(), "\n"); !strings.Contains(got, want) || want == "" && got != "" {
		r.t.Errorf("stuck is %q, want %q", got, want)
	}
}

var errDeclined = ringactor.Refuse("declined", "the card is declined")

func TestTheLoserOfFirstKeepsItsSignal(t *testing.T) {
	for _, cancels := range []bool{true, false} {
		s := newShop(t, func(_ *shop, w *workflow.Run, _ int) (all string, _ error) {
			for range 21 {
				_ = w.Sleep(time.Second)
				both := []workflow.Future[string]{said.Next(w), other.Next(w)}
				first, _ := workflow.First(w, both[0], both[1])
				if cancels {
					both[1-first].Cancel()
				}
				text, _ := both[first].Get()
				all += text
			}
			return all, nil
		})
		run := s.start("a", 0)
		for i := range 21 {
			s.must([]workflow.Signal[string]{other, said}[i%2].Send(t.Context(), run, string(rune('a'+i))))
		}
		s.Advance(time.Minute)
		s.expect(run, "completed abcdefghijklmnopqrstu <nil>")
	}
}

func TestARetryWaitsForTheCallThatTimedOut(t *testing.T) {
	for _, answeredFirst := range []bool{true, false} {
		s := newShop(t, func(s *shop, w *workflow.Run, _ int) (string, error) {
			return workflow.Call(w, s.write, "a", "debit", ringactor.Timeout(2*time.Minute)).Get()
		})
		s.closed = true
		run := s.start("a", 0)
		for range 2 {
			s.Advance(2 * time.Minute)
			s.expect(run, "failed  no answer has come in time")
			s.must(run.Retry(t.Context()))
		}
		s.Advance(2 * time.Minute)
		s.closed = false
		if answeredFirst {
			s.Advance(time.Minute)
		}
		s.must(run.Retry(t.Context()))
		s.Advance(time.Minute)
		s.expect(run, "completed debit")
		s.expectDone("debit")
	}
}

func TestOnlyARefusedActivityGetsANewID(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, _ int) (string, error) {
		return workflow.Do(w, charge, "charge", ringactor.Timeout(time.Minute)).Get()
	})
	s.fail("", errors.New("400 Bad Request"))
	run := s.start("a", 0)
	s.Advance(time.Minute)
	s.expect(run, fmt.Sprintf(`not finished in time; the last of %d attempts failed: key "a": 400 Bad Request`, len(s.ids)))
	s.fail("", errDeclined)
	s.must(run.Retry(t.Context()))
	s.expectIDs(1)
	s.fail("", nil)
	s.must(run.Retry(t.Context()))
	s.expect(run, "completed charge")
	s.expectIDs(2)
}

func TestARetryDoesNotStartAnExpiredChildAgain(t *testing.T) {
	s := newShop(t, func(s *shop, w *workflow.Run, in int) (string, error) {
		if in == 0 {
			child := workflow.Start(w, s.flow, "child", 1)
			_ = w.Sleep(time.Hour)
			return child.Get()
		}
		_, _ = workflow.Do(w, charge, "charge").Get()
		return workflow.Do(w, charge, "ship").Get()
	}, workflow.Retention(time.Minute))
	s.fail("ship", errDeclined)
	run := s.start("a", 0)
	s.Advance(time.Hour)
	for range 2 {
		s.must(run.Retry(t.Context()))
		s.expect(run, "no longer exists")
		s.expect(run, "its error was: the card is declined")
	}
	s.expectDone("charge")
}

func billFiveTimes(id string) func(*shop, *workflow.Run, int) (string, error) {
	return func(s *shop, w *workflow.Run, month int) (string, error) {
		if month < 0 {
			return workflow.Do(w, charge, "bill").Get()
		}
		if _, err := workflow.Start(w, s.flow, id, -1).Get(); err != nil || month == 4 {
			return "", err
		}
		return "", workflow.Continue(w, month+1)
	}
}

func TestAChildWithoutAnIDIsNewInEachStep(t *testing.T) {
	s := newShop(t, billFiveTimes(""))
	s.expect(s.start(strings.Repeat("ä", 512), 0), "completed")
	s.expectDone("bill bill bill bill bill")
	s.expectIDs(5)
	s.expectStuck("")
}

func TestTheHarnessReportsAChildThatIsReused(t *testing.T) {
	s := newShop(t, billFiveTimes("a/bill"))
	run := s.olderRun()
	s.Advance(time.Second)
	s.expect(run, "completed")
	s.expectDone("bill")
	s.expectStuck(`the child flow for "a/bill" did no new work`)
}

func TestARefundWaitsForTheChargeThatWasCancelled(t *testing.T) {
	for depth := range 3 {
		s := newShop(t, func(s *shop, w *workflow.Run, left int) (string, error) {
			if left == depth {
				w.Compensate(func() { workflow.Call(w, s.write, "b", "refund") })
			}
			if left > 0 {
				return workflow.Start(w, s.flow, w.ID()+"/", left-1).Get()
			}
			return workflow.Do(w, charge, "charge").Get()
		})
		s.onCharge = func(string) error {
			s.must(s.flow.Run(s.Harness, "a").Cancel(t.Context()))
			s.Advance(3 * time.Second)
			return nil
		}
		s.expect(s.start("a", depth), "cancelled")
		s.expectDone("charge refund")
	}
}

func TestASuccessAfterTheTimeoutIsCompensated(t *testing.T) {
	s := newShop(t, func(s *shop, w *workflow.Run, in int) (string, error) {
		undo := func(result string) { workflow.Call(w, s.write, "b", "undo-"+result) }
		if in == 0 {
			return workflow.Call(w, s.write, "a", "debit", ringactor.Timeout(time.Second)).Compensate(undo).Get()
		}
		return workflow.Do(w, charge, "charge", ringactor.Timeout(time.Second)).Compensate(undo).Get()
	})
	s.closed = true
	call := s.start("call", 0)
	s.Advance(time.Hour)
	s.closed = false
	s.Advance(time.Minute)
	s.expect(call, "failed  no answer has come in time")
	s.onCharge = func(string) error {
		s.Advance(3 * time.Second)
		return nil
	}
	s.expect(s.start("activity", 1), "failed  the activity has not finished in time")
	s.expectDone("debit undo-debit charge undo-charge")
}

func TestTheHarnessFailsAFunctionThatRangesOverAMap(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, _ int) (string, error) {
		for payee := range map[string]int{"ann": 1, "bob": 2, "cy": 3} {
			_, _ = workflow.Do(w, charge, w.ID()+payee).Get()
		}
		return "", nil
	})
	for i := range 200 {
		s.start(fmt.Sprint(i), 0)
	}
	s.Advance(5 * time.Minute)
	if once := slices.Compact(slices.Sorted(slices.Values(s.done))); len(once) != len(s.done) || len(s.failures) != 200 {
		t.Errorf("%d payments were made twice, and %d of 200 runs have failed the test", len(s.done)-len(once), len(s.failures))
	}
	s.expect(s.flow.Run(s.Harness, "0"), "parked the function is not deterministic")
	s.failures = nil
}

func TestNoLimitBlocksACancellation(t *testing.T) {
	await.Medium(t)
	fill := func(w *workflow.Run, steps int) {
		for range steps {
			w.After(time.Hour)
		}
	}
	large := strings.Repeat("x", 512<<10)
	for name, c := range map[string]struct {
		rest func(*shop, *workflow.Run) (string, error)
		done string
	}{
		"steps": {func(_ *shop, w *workflow.Run) (string, error) {
			fill(w, 1998)
			_ = w.Sleep(0)
			_, err := workflow.Do(w, charge, "beyond").Get()
			workflow.Do(w, charge, "cleanup")
			return "", err
		}, "cleanup "},
		"a fan-out": {func(s *shop, w *workflow.Run) (string, error) {
			for range 2500 {
				workflow.Call(w, s.write, "b", "call")
			}
			return "", w.Sleep(time.Hour)
		}, ""},
		"a loop that ignores errors": {func(_ *shop, w *workflow.Run) (string, error) {
			for {
				fill(w, 700)
				_ = w.Sleep(0)
			}
		}, ""},
		"an input":  {func(_ *shop, w *workflow.Run) (string, error) { return workflow.Do(w, charge, large).Get() }, ""},
		"a key":     {func(s *shop, w *workflow.Run) (string, error) { return workflow.Call(w, s.write, "", "").Get() }, ""},
		"a result":  {func(*shop, *workflow.Run) (string, error) { return large, nil }, ""},
		"continued": {func(_ *shop, w *workflow.Run) (string, error) { return "", workflow.Continue(w, large) }, ""},
		"an attribute": {func(_ *shop, w *workflow.Run) (string, error) {
			w.SetAttribute("note", large)
			return "", w.Sleep(time.Hour)
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShop(t, func(s *shop, w *workflow.Run, _ int) (string, error) {
				_, _ = workflow.Do(w, charge, "charge").Compensate(func(string) { workflow.Do(w, charge, "refund") }).Get()
				return c.rest(s, w)
			})
			run := s.start("a", 0)
			s.expect(run, "parked")
			s.must(run.Cancel(t.Context()))
			s.expect(run, "cancelled  it was cancelled")
			s.expectDone("charge " + c.done + "refund")
		})
	}
}

func TestAFailedRefundIsReportedUntilItIsRetried(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, _ int) (string, error) {
		w.Compensate(func() { workflow.Do(w, charge, "restock") })
		w.Compensate(func() {
			_, _ = workflow.Do(w, charge, "lookup").Get()
			if _, err := workflow.Do(w, charge, "refund", ringactor.Timeout(time.Minute)).Get(); err == nil {
				workflow.Do(w, charge, "notify")
			}
		})
		return said.Receive(w, 0)
	}, workflow.Retention(time.Hour))
	s.fail("refund", errors.New("the bank is down"))
	run := s.start("a", 0)
	s.must(run.Cancel(t.Context()))
	s.Advance(time.Minute)
	s.expect(run, "failed  it was cancelled\na compensation has failed, too")
	s.Advance(2 * time.Hour)
	s.expectStuck("the bank is down")
	s.must(run.Retry(t.Context()))
	s.Advance(time.Minute)
	s.expect(run, "failed  it was cancelled\na compensation has failed, too")
	s.fail("", nil)
	s.must(run.Retry(t.Context()))
	s.Advance(time.Minute)
	s.expect(run, "cancelled  it was cancelled")
	s.expectDone("lookup restock refund notify")
	s.expectIDs(4)
	s.expectStuck("")
}

func TestAWaitForASignalThatCanNeverComeIsReported(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, hours int) (string, error) {
		return workflow.DefineSignal[string]("Unlisted").Receive(w, time.Duration(hours)*time.Hour)
	})
	s.expect(s.start("timed", 1), "running")
	s.expectStuck("the signal Unlisted")
	run := s.start("endless", 0)
	s.expect(run, "parked the function waits for the signal Unlisted, which can never come")
	s.must(run.Cancel(t.Context()))
	s.expect(run, "cancelled")
}

func TestAWaitOnAnotherGoroutineParksTheRun(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, _ int) (string, error) {
		var group sync.WaitGroup
		errs := make(chan error, 3)
		for i := range cap(errs) {
			group.Go(func() {
				_, err := workflow.Do(w, charge, fmt.Sprint(i)).Get()
				errs <- err
			})
		}
		group.Wait()
		return "", <-errs
	})
	s.expect(s.start("a", 0), "parked the function waits on another goroutine")
	s.expectDone("")
}

func TestTheHarnessFindsAFunctionThatIsNotDeterministic(t *testing.T) {
	calls := 0
	s := newShop(t, func(_ *shop, w *workflow.Run, _ int) (string, error) {
		calls++
		return workflow.Do(w, charge, fmt.Sprint(min(calls, 2))).Get()
	})
	run := s.start("a", 0)
	s.Advance(time.Hour) // later replays agree
	s.expect(run, "parked the function is not deterministic")
	s.expectDone("")
	if len(s.failures) != 1 {
		t.Errorf("the test has the failures %q, want one", s.failures)
	}
	s.failures = nil
}
