package workflow_test

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness/oldstates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// resume goes on from a state that an old release has stored, and returns the handle of a run in it.
func (r *rig) resume(state, id string) workflow.Handle[string] {
	r.t.Helper()
	oldstates.Load(r.t, r.runtime(), state)
	return r.flow.Run(r.Harness, id)
}

// olderRun returns the run "a" with the input 0, which release 0.12 has started with a delay of one second. Unlike a
// newer run, it shares a child that exists already.
func (r *rig) olderRun() workflow.Handle[string] { return r.resume("delayed-level-12", "a") }

// runtime is for the old states and the operators that a harness doesn't offer.
func (r *rig) runtime() *harness.Local {
	return (*harness.Local)(reflect.ValueOf(r.Harness).Elem().FieldByName("local").UnsafePointer())
}

func (r *rig) operate(kind string, requests ...proto.Message) {
	r.t.Helper()
	for _, request := range requests {
		if failed := r.runtime().Request(kind, "", consensus.Pack(request), nil).GetFailed(); failed != nil {
			r.t.Fatal(failed)
		}
		r.Advance(0)
	}
}

func (r *rig) purgeRuns(key string) {
	r.t.Helper()
	r.operate("flow", &protocol.SetPause{Key: key, Paused: true}, &protocol.Purge{Key: key}, &protocol.Purge{Key: key}, &protocol.SetPause{Key: key})
}

func (r *rig) status(run workflow.Handle[string]) workflow.Status {
	r.t.Helper()
	status, err := run.Status(r.t.Context())
	r.must(err)
	return status
}

func (r *rig) step(run workflow.Handle[string], number int) workflow.Step {
	r.t.Helper()
	steps, err := run.Steps(r.t.Context())
	r.must(err)
	return steps[number]
}

func (r *rig) expectNote(run workflow.Handle[string], want string) {
	r.t.Helper()
	if got := strings.Join(r.status(run).Notes, "\n"); !strings.Contains(got, want) {
		r.t.Errorf("the notes are %q, want %q", got, want)
	}
}

func (r *rig) expectUnread(run workflow.Handle[string], want string) {
	r.t.Helper()
	if got := fmt.Sprint(r.status(run).Unread); got != want {
		r.t.Errorf("unread are %s, want %s", got, want)
	}
}

func (r *rig) expectNoRetry(run workflow.Handle[string]) {
	r.t.Helper()
	if err := run.Retry(r.t.Context()); ringactor.RefusalReason(err) != "not_retryable" {
		r.t.Errorf("the retry has returned %v, want a refusal", err)
	}
}

func TestACallToAPausedKeyTakesEffectOnce(t *testing.T) {
	s := newShop(t, func(s *shop, w *workflow.Run, _ int) (string, error) {
		return workflow.Call(w, s.write, "a", "debit", ringactor.Timeout(time.Second)).Get()
	})
	s.operate("ledger", &protocol.SetPause{Key: "a", Paused: true})
	run := s.start("a", 0)
	s.Advance(time.Second)
	s.operate("ledger", &protocol.SetPause{Key: "a"})
	if step := s.step(run, 0); step.LateResult != `"debit"` || !errors.Is(step.Error, workflow.ErrTimeout) {
		t.Errorf("the step is %+v", step)
	}
	s.must(run.Retry(t.Context()))
	s.expect(run, "completed debit")
	s.expectDone("debit")
}

func TestACallIsSentAgainOnlyAfterARefusal(t *testing.T) {
	s := newShop(t, func(s *shop, w *workflow.Run, in int) (string, error) {
		return workflow.Call(w, []*ringactor.Method[[]string, string, string]{s.write, s.deferWrite}[in], w.ID(), w.ID()).Get()
	})
	s.down = true // with a reason that the runtime has, too
	refused, deleted := s.start("refused", 0), s.start("deleted", 1)
	_, err := s.answer.Request(t.Context(), s.Harness, "deleted", "")
	s.must(err)
	s.down = false
	s.must(refused.Retry(t.Context()))
	s.expectNoRetry(deleted)
	s.expectDone("deleted refused")
}

func TestACompensationDoesNotWaitForAnAnswerThatIsDeferred(t *testing.T) {
	s := newShop(t, func(s *shop, w *workflow.Run, _ int) (string, error) {
		w.Compensate(func() { workflow.Do(w, charge, "withdraw") })
		return workflow.Call(w, s.deferWrite, "a", "ask", ringactor.Timeout(time.Hour)).Get()
	})
	run := s.start("a", 0)
	s.Advance(time.Hour)
	s.expectDone("ask withdraw")
	_, err := s.answer.Request(t.Context(), s.Harness, "a", "yes")
	s.must(err)
	s.expectNote(run, "succeeded after the run had given it up")
}

func TestACompensationWaitsForTheCallOfAChildThatWasKilled(t *testing.T) {
	s := newShop(t, func(s *shop, w *workflow.Run, in int) (string, error) {
		if in == 1 {
			return workflow.Call(w, s.write, "a", "debit").Get()
		}
		w.Compensate(func() { workflow.Do(w, charge, "credit") })
		return workflow.Start(w, s.flow, "child", 1).Get()
	}, workflow.Retention(time.Minute))
	s.closed = true
	run := s.start("a", 0)
	s.must(s.flow.Run(s.Harness, "child").Kill(t.Context()))
	s.Advance(time.Hour)
	s.expectNote(run, "the compensations wait")
	s.closed = false
	s.Advance(time.Minute)
	s.expectDone("debit credit")
}

func TestACompensationWaitsForAChildWhoseCallWasDropped(t *testing.T) {
	s := newShop(t, func(s *shop, w *workflow.Run, in int) (string, error) {
		if in == 1 {
			_ = w.Sleep(time.Hour)
			return workflow.Do(w, charge, "charge").Get()
		}
		w.Compensate(func() { workflow.Do(w, charge, "refund") })
		return workflow.Start(w, s.flow, "child", 1).Get()
	})
	run := s.start("a", 0)
	calls, err := s.runtime().Serve("flow", &protocol.ListPending{Selection: &protocol.Selection{Place: "calls"}})
	s.must(err)
	s.operate("flow", &protocol.DropOpen{Ref: calls.(*protocol.PendingList).GetPending()[0].GetRef()})
	s.Advance(time.Hour)
	s.expect(run, "failed  an operator has dropped it")
	s.expectDone("charge refund")
}

func TestAPurgedRunIsParkedUntilAnOperatorDecides(t *testing.T) {
	for _, key := range []string{"a", ""} {
		for _, cancels := range []bool{false, true} {
			s := newShop(t, func(s *shop, w *workflow.Run, in int) (string, error) {
				if in == 1 {
					return said.Receive(w, 0)
				}
				timer := w.After(3 * time.Hour)
				all, err := workflow.All(w, workflow.Do(w, charge, "charge"), workflow.Call(w, s.write, "a", "debit"), workflow.Start(w, s.flow, "child", 1))
				_, _ = timer.Get()
				return strings.Join(all, " "), err
			})
			s.closed = true
			s.fail("", errors.New("down"))
			run, child := s.start("a", 0), s.flow.Run(s.Harness, "child")
			s.expect(run, "running")
			s.purgeRuns(key)
			s.closed = false
			s.fail("", nil)
			s.Advance(2 * time.Hour)
			s.expectStuck("an operator has purged or dropped the work of step 0")
			if _, err := run.Result(t.Context()); !errors.Is(err, ringactor.ErrUnknownOutcome) {
				t.Errorf("the result of the open run is %v", err)
			}
			if cancels {
				s.must(run.Cancel(t.Context()))
				s.expect(run, "cancelled")
				s.expect(child, "cancelled")
				s.expectDone("debit")
				continue
			}
			s.must(run.Retry(t.Context()))
			s.say(child, "hello")
			s.Advance(time.Hour)
			s.expect(run, "completed charge debit hello")
			s.expectDone("debit charge")
			s.expectIDs(1)
			s.expectStuck("")
		}
	}
}

func TestAPurgeNeitherFailsTheParentNorKeepsAnEndedRun(t *testing.T) {
	s := newShop(t, func(s *shop, w *workflow.Run, in int) (string, error) {
		if in == 1 {
			return said.Receive(w, 0)
		}
		return workflow.Start(w, s.flow, "child", 1).Get()
	}, workflow.Retention(time.Hour))
	run, child := s.start("a", 0), s.flow.Run(s.Harness, "child")
	s.expect(child, "running")
	s.purgeRuns("child")
	if _, err := child.Result(t.Context()); !errors.Is(err, ringactor.ErrUnknownOutcome) {
		t.Errorf("the result of the open child is %v", err)
	}
	s.say(child, "hello")
	s.expect(run, "completed hello")
	s.purgeRuns("a")
	s.Advance(time.Hour)
	if _, err := run.Status(t.Context()); !errors.Is(err, ringactor.ErrNotFound) {
		t.Errorf("after its retention: %v", err)
	}
}

func TestKillGivesUpAFailedCompensation(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, _ int) (string, error) {
		w.Compensate(func() { workflow.Do(w, charge, "refund") })
		return "", errors.New("out of stock")
	}, workflow.Retention(time.Hour))
	s.fail("", errDeclined)
	run := s.start("a", 0)
	s.expectNote(run, "Retry repeats it, and Kill gives it up")
	s.must(run.Kill(t.Context()))
	s.Advance(time.Minute)
	s.expectStuck("")
	if status := s.status(run); status.Phase != workflow.Failed || status.CompensationError.Reason != "declined" {
		t.Errorf("the status is %+v", status)
	}
	s.Advance(time.Hour)
	if _, err := run.Status(t.Context()); !errors.Is(err, ringactor.ErrNotFound) {
		t.Errorf("after its retention: %v", err)
	}
}

func TestARetriedCompensationRepeatsNoStepThatSucceeded(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, _ int) (string, error) {
		w.Compensate(func() {
			for _, what := range []string{"before", "refund", "after"} {
				_, _ = workflow.Do(w, charge, fmt.Sprint(what, w.Now().Hour(), w.Rand().IntN(1000))).Get()
			}
		})
		_ = w.Sleep(time.Hour)
		return "", errors.New("out of stock")
	})
	s.fail("refund", errDeclined)
	run := s.start("a", 0)
	s.Advance(2 * time.Hour)
	s.fail("", nil)
	s.must(run.Retry(t.Context()))
	if len(s.done) != 3 || !strings.HasPrefix(s.done[2], "refund1 ") {
		t.Errorf("the activities were %q", s.done)
	}
}

func TestARunShowsThatItGoesOnAfterACancellation(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, round int) (string, error) {
		before := w.Cancelled()
		_ = w.Sleep(time.Hour) // the optional step
		if round == 0 {
			_, _ = said.Receive(w, 0)
			w.SetStatus(fmt.Sprint(before, w.Cancelled(), " "))
			return "", workflow.Continue(w, 1)
		}
		return fmt.Sprint(before), nil
	})
	run := s.start("a", 0)
	s.must(errors.Join(run.Cancel(t.Context()), run.Cancel(t.Context())))
	s.expectNote(run, "cancelled, but its function goes on: Kill ends it")
	s.say(run, "go")
	s.Advance(time.Hour)
	s.expect(run, "completed false true true")
	if !s.status(run).Cancelled {
		t.Error("the status has forgotten the cancellation")
	}
}

func TestShouldContinueRescuesAFullRun(t *testing.T) {
	asks := false
	s := newShop(t, func(_ *shop, w *workflow.Run, round int) (string, error) {
		for ; round < 9; round++ {
			if asks && w.ShouldContinue() {
				_, _ = workflow.Do(w, charge, "/").Get() // so a later replay has to give the same answer
				return "", workflow.Continue(w, round)
			}
			_, _ = workflow.Do(w, charge, fmt.Sprint(round)).Get()
			for range 299 { // the limit falls into the middle of a round
				w.After(time.Hour)
			}
		}
		return "", nil
	})
	run := s.start("a", 0)
	s.expect(run, "use Continue when ShouldContinue says so")
	asks = true
	s.Advance(time.Minute)
	s.expect(run, "completed")
	s.expectDone("0 1 2 3 4 5 6 / 7 / 8")
}

func TestShouldContinueCountsTheSignalsThatWereRead(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, heard int) (string, error) {
		_, _ = workflow.Do(w, charge, fmt.Sprint(heard)).Get()
		for ; !w.ShouldContinue(); heard++ {
			_, _ = said.Receive(w, 0)
		}
		_ = w.Sleep(time.Second)
		return "", workflow.Continue(w, heard)
	})
	run := s.start("a", 0)
	for range 203 {
		s.say(run, "")
	}
	s.expectUnread(run, "map[Said:3]")
	s.Advance(time.Second)
	s.expectUnread(run, "map[]")
	s.expectDone("0 200")
}

func TestAnEndedRunShowsWhatItsFunctionNeverSaw(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, _ int) (string, error) {
		workflow.Do(w, charge, "mail")
		other.Next(w)
		_, err := workflow.All(w, said.Next(w), said.Next(w))
		return "", err
	})
	s.fail("", errDeclined)
	run := s.start("a", 0)
	s.say(run, "one of two")
	s.must(errors.Join(other.Send(t.Context(), run, ""), run.Cancel(t.Context())))
	s.expectUnread(run, "map[Other:1 Said:1]")
	s.expectNote(run, "never asked for its result: the card is declined")
}

func TestACancelledFutureStillGetsASignalThatWasQuicker(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, _ int) (string, error) {
		early, late := said.Next(w), said.Next(w)
		early.Cancel()
		_ = w.Sleep(time.Second)
		late.Cancel()
		_, err := early.Get()
		text, _ := late.Get()
		return fmt.Sprint(err, ", ", text), nil
	})
	run := s.start("a", 0)
	s.say(run, "hello")
	s.Advance(time.Second)
	s.expect(run, "completed it was cancelled, hello")
}

func TestAStepFailsIfItsChildExistsAlready(t *testing.T) {
	s := newShop(t, billFiveTimes("a/bill"))
	if _, err := s.start("a", 2).Result(t.Context()); !errors.Is(err, workflow.ErrChildExists) {
		t.Errorf("the second of three bills gives %v", err)
	}
	s.expectDone("bill")
}

func TestAStepOfAnOlderRunSaysThatItHasReusedAChild(t *testing.T) {
	s := newShop(t, billFiveTimes("a/bill"))
	older := s.olderRun()
	first := s.step(s.start("b", 4), 0)
	s.Advance(time.Second)
	if fifth := s.step(older, 0); first.Reused || !fifth.Reused {
		t.Errorf("the steps are %+v and %+v", first, fifth)
	}
}

func TestAnOpenRunKeepsSharingItsChildThroughContinue(t *testing.T) {
	s := newShop(t, func(s *shop, w *workflow.Run, month int) (string, error) {
		if month == 0 {
			_ = w.Sleep(time.Hour)
		}
		return billFiveTimes("a/bill")(s, w, month)
	})
	run := s.olderRun()
	s.Advance(time.Second + time.Hour)
	s.expect(run, "completed")
}

func TestAnOpenStepShowsItsLastError(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, _ int) (string, error) { return workflow.Do(w, charge, "").Get() })
	s.fail("", errors.New("400 Bad Request"))
	run := s.start("a", 0)
	s.Advance(time.Minute)
	if step := s.step(run, 0); step.Attempts != len(s.ids) || !strings.HasSuffix(step.LastError, "400 Bad Request") {
		t.Errorf("after %d attempts the step is %+v", len(s.ids), step)
	}
}

func TestInputsMayChangeButNotChangePlaces(t *testing.T) {
	payees := []string{"ann", "bob"}
	s := newShop(t, func(_ *shop, w *workflow.Run, _ int) (string, error) {
		for _, payee := range payees {
			_, _ = workflow.Do(w, charge, payee).Get()
			_, _ = said.Receive(w, 0)
		}
		return "", nil
	})
	swapped, changed := s.start("swapped", 0), s.start("changed", 0)
	slices.Reverse(payees) // as in another process, which has made the list from a map
	s.say(swapped, "")
	s.Advance(time.Hour)
	s.expect(swapped, "parked the function is not deterministic: its steps of go.Charge change their order")
	payees = []string{"Ann", "Bob"}
	s.say(changed, "")
	s.expectNote(changed, "another input in a replay")
	payees = []string{"ann", "bob"}
	s.Advance(time.Minute)
	s.expectDone("ann ann Bob bob")
}

func TestARunOfTheFirstRulesKeepsItsPathAndItsSignals(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, round int) (string, error) {
		for range 2 {
			_ = w.Sleep(time.Second)
			both := []workflow.Future[string]{said.Next(w), other.Next(w)}
			first, _ := workflow.First(w, both[0], both[1])
			both[1-first].Cancel()
			text, _ := both[first].Get()
			_, _ = workflow.Do(w, charge, text).Get()
		}
		return "", workflow.Continue(w, round+1)
	})
	// The run has had the signals "swallowed" as Other and then "a", has charged "a", and sleeps for the second time.
	run := s.resume("signals-level-4", "a")
	s.Advance(time.Second)
	s.expectUnread(run, "map[Other:1]")
	s.say(run, "b")
	s.say(run, "c")
	s.Advance(time.Minute)
	s.expectDone("b swallowed c")
}

func TestAnActivityFromBeforeAnUpgradeKeepsItsIDOrIsNotRetried(t *testing.T) {
	s := newShop(t, func(_ *shop, w *workflow.Run, minutes int) (string, error) {
		return workflow.Do(w, charge, w.ID(), ringactor.Timeout(time.Duration(minutes)*time.Minute)).Get()
	})
	s.fail("", errors.New("down"))
	// Both runs have failed to charge for a minute, which is the timeout of "before". "after" has another minute.
	before, after := s.resume("activities-level-4", "before"), s.flow.Run(s.Harness, "after")
	s.Advance(time.Minute)
	s.fail("", nil)
	s.expectNoRetry(before)
	s.must(after.Retry(t.Context()))
	s.expectDone("after")
	s.ids = append(s.ids, "490f4dcaf8a509c5ef1e7da7935e9b56") // the id of its attempts before the upgrade
	s.expectIDs(1)
}

func TestASignalIsUnreadUntilAllReturnsIt(t *testing.T) {
	r := newRig(t, func(w *workflow.Run, _ int) (string, error) {
		both, err := workflow.All(w, said.Next(w), said.Next(w))
		return fmt.Sprint(both), err
	})
	killed, cancelled, completed := r.start("a", 0), r.start("b", 0), r.start("c", 0)
	for _, run := range []workflow.Handle[string]{killed, cancelled, completed, completed} {
		r.say(run, "hello")
	}
	r.must(killed.Kill(t.Context()))
	r.must(cancelled.Cancel(t.Context()))
	r.expectUnread(killed, "map[Said:1]")
	r.expectUnread(cancelled, "map[Said:1]")
	r.expectUnread(completed, "map[]")
}

// Two harnesses draw the same seed, so the second one stands for a run that a repair has taken back to its start.
func TestAStepKeepsItsIDUnderAnotherNumber(t *testing.T) {
	var all []string
	for _, isPatched := range []bool{false, true} {
		s := newShop(t, func(s *shop, w *workflow.Run, in int) (string, error) {
			if isPatched && w.Patched("wait") {
				w.After(time.Hour).Cancel()
			}
			for range 2 - 2*in {
				workflow.Do(w, charge, "charge")
				workflow.Start(w, s.flow, "", 1)
			}
			return workflow.Do(w, charge, "charge").Get()
		})
		s.start("a", 0)
		s.expectIDs(5)
		all = append(all, fmt.Sprint(slices.Sorted(slices.Values(s.ids))))
	}
	if all[0] != all[1] {
		t.Errorf("the ids were %s, and are now %s", all[0], all[1])
	}
}
