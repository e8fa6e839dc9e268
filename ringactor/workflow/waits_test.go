package workflow_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func TestAStepHasItsOwnRetryPolicy(t *testing.T) {
	policies := []ringactor.WorkOption{
		{},
		ringactor.Retry(ringactor.MaxAttempts(2), ringactor.Backoff(time.Hour, time.Hour)),
		ringactor.Retry(ringactor.MaxAttempts(0)),
		ringactor.Retry(ringactor.MaxAttempts(-1)),
		ringactor.Retry(ringactor.Backoff(time.Hour, time.Second)),
		ringactor.Retry(ringactor.Concurrency(1)),
	}
	d := newDesk(t, func(_ *desk, w *workflow.Run, i int) (string, error) {
		if i < 0 {
			workflow.Call(w, count, "c", 1, policies[1])
		}
		return workflow.Do(w, work, "flaky", policies[i]).Get()
	})
	usual, patient, endless := d.start("a", 0), d.start("b", 1), d.start("c", 2)
	d.Advance(29 * time.Minute)
	d.expect(usual, "error 5")
	d.expect(patient, "running")
	d.Advance(31 * time.Minute)
	d.expect(patient, "the last of 2 attempts")
	d.expect(endless, "running")
	for i := 3; i < len(policies); i++ {
		d.expect(d.start(fmt.Sprint(i), i), "parked a retry policy")
	}
	d.expect(d.start("call", -1), "parked a call has a retry policy")
}

func TestAnAttemptWithoutProgressIsEndedAndResumed(t *testing.T) {
	d := newDesk(t, func(_ *desk, w *workflow.Run, attempts int) (string, error) {
		policy := ringactor.Retry(ringactor.ProgressTimeout(2*time.Second), ringactor.AttemptTimeout(time.Hour), ringactor.MaxAttempts(attempts))
		reached, err := workflow.Do(w, beat, 20, policy).Get()
		return fmt.Sprint(reached), err
	})
	run := d.start("a", 4)
	d.Advance(40 * time.Second)
	d.expect(run, "completed 20")
	d.expectDone("0 6 12 18")
	run = d.start("b", 1)
	d.Advance(8*time.Second - time.Millisecond)
	d.expect(run, "running")
	d.Advance(time.Millisecond)
	d.expect(run, "has reported no progress for 2s")
}

func TestARunCanWaitUntilCancelledWorkHasStopped(t *testing.T) {
	for in, want := range []string{"next slow", "slow next", "slow next"} {
		d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
			var slow workflow.Future[string]
			switch in {
			case -1:
				return sequence("slow")(w)
			case 2:
				slow = workflow.Start(w, d.flow, "", -1)
			default:
				slow = workflow.Do(w, work, "slow")
			}
			_ = w.Sleep(time.Second)
			slow.Cancel()
			_, _ = slow.Get()
			if in > 0 {
				_ = slow.AwaitStop()
			}
			return sequence("next")(w)
		})
		run := d.start("a", in)
		d.Advance(5 * time.Second)
		if status := d.status(run); status.Phase == workflow.Parked {
			t.Error(status.Problem)
		}
		d.Advance(6 * time.Second)
		d.expectDone(want)
	}
}

func TestPollDrainsTheSameSignalsInEveryReplay(t *testing.T) {
	d := newDesk(t, func(_ *desk, w *workflow.Run, _ int) (all string, _ error) {
		for range 3 {
			all += drain(w) + "|"
			_ = w.Sleep(time.Second)
		}
		return all + drain(w), nil
	})
	run := d.start("a", 0)
	d.say(run, "a")
	d.say(run, "b")
	d.Advance(2 * time.Second)
	d.say(run, "c")
	d.Advance(time.Second)
	d.expect(run, "completed |ab||c")
	d.expectUnread(run, "map[]")
}

func TestASignalMovesADeadline(t *testing.T) {
	d := newDesk(t, func(_ *desk, w *workflow.Run, minutes int) (string, error) {
		began := w.Now()
		for wait := time.Duration(minutes) * time.Minute; ; {
			text, err := said.ReceiveUntil(w, began.Add(wait))
			if err != nil {
				return fmt.Sprint(w.Now().Sub(began).Round(time.Second), errors.Is(err, workflow.ErrTimeout)), nil
			}
			wait, _ = time.ParseDuration(text)
		}
	})
	moved, due, past, early := d.start("a", 30), d.start("b", 0), d.start("c", -5), d.flow.OrStart(-5).Run(d.Harness, "d")
	d.say(early, "1m")
	d.Advance(10 * time.Minute)
	d.say(moved, "40m")
	d.Advance(time.Hour)
	d.expect(moved, "completed 40m0s true")
	d.expect(due, "completed 0s true")
	d.expect(past, "completed 0s true")
	d.expect(early, "completed 1m0s true")
}
