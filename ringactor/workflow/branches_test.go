package workflow_test

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func TestBranchesTakeTheirStepsSideBySide(t *testing.T) {
	d := newDesk(t, func(_ *desk, w *workflow.Run, _ int) (string, error) {
		nested := workflow.Go(w, func(w *workflow.Run) (string, error) {
			return joined(w, workflow.Go(w, sequence("3s", "c")), workflow.Go(w, sequence("1s", "a", "4s", "e")))
		})
		return joined(w, nested, workflow.Go(w, sequence("2s", "b", "2s", "d")))
	})
	run := d.start("a", 0)
	d.Advance(2 * time.Second)
	stacks := make([]byte, 1<<20)
	if stacks = stacks[:runtime.Stack(stacks, true)]; bytes.Contains(stacks, []byte("coroutine.inside")) {
		t.Errorf("a branch has outlived its turn:\n%s", stacks)
	}
	d.Advance(3 * time.Second)
	d.expect(run, "completed c+e+d")
	d.expectDone("a b c d e")
}

func TestACancellationReachesBranchesAndWaitsToCompensate(t *testing.T) {
	d := newDesk(t, func(_ *desk, w *workflow.Run, _ int) (string, error) {
		return joined(w, workflow.Go(w, func(w *workflow.Run) (string, error) {
			undoWith(w, "undo")
			return sequence("slow", "never")(w)
		}), workflow.Go(w, func(w *workflow.Run) (string, error) {
			_, err := said.Receive(w, 0)
			_, _ = sequence("clean", "up")(w)
			return "", err
		}))
	})
	run := d.start("a", 0)
	d.must(run.Cancel(t.Context()))
	d.Advance(time.Minute)
	d.expect(run, "cancelled")
	d.expectDone("clean up slow undo")
}

func TestCancellingABranchLeavesTheOthers(t *testing.T) {
	d := newDesk(t, func(_ *desk, w *workflow.Run, _ int) (string, error) {
		loser := workflow.Go(w, func(w *workflow.Run) (string, error) {
			_, err := workflow.Go(w, sequence("slow", "never")).Get()
			return fmt.Sprint(w.Cancelled(), errors.Is(err, workflow.ErrCancelled)), nil
		})
		bystander := workflow.Go(w, sequence("20s", "last"))
		_, _ = workflow.First(w, loser, workflow.Go(w, sequence("1s", "quick")))
		loser.Cancel()
		_ = loser.AwaitStop()
		return joined(w, loser, workflow.Do(w, work, fmt.Sprint(w.Cancelled())), bystander)
	})
	run := d.start("a", 0)
	d.Advance(time.Minute)
	d.expect(run, "completed true true+false+last")
	d.expectDone("quick slow false last")
}

func TestTheEndOfARunWaitsOnlyForBranchesThatWork(t *testing.T) {
	d := newDesk(t, func(_ *desk, w *workflow.Run, round int) (string, error) {
		if round == 1 {
			return drain(w), nil
		}
		workflow.Go(w, sequence("1s", "never"))
		workflow.Go(w, sequence("no"))
		workflow.Go(w, func(w *workflow.Run) (string, error) {
			_, _ = sequence("slow", "next")(w)
			return said.Receive(w, 0)
		})
		return "", workflow.Continue(w, 1)
	})
	run := d.start("a", 0)
	d.say(run, "kept")
	d.Advance(10 * time.Second)
	d.expect(run, "completed kept")
	d.expectDone("slow next")
	d.expectNote(run, "a branch failed, and the function never asked for its result: not no")
}

func TestAMistakeInABranchParksTheRun(t *testing.T) {
	for want, mistake := range map[string]func(*workflow.Run){
		"the function panicked before step 2: boom": func(*workflow.Run) { panic("boom") },
		"a condition of Await or When takes a step": func(w *workflow.Run) { _ = w.Await(func() bool { return w.Sleep(1) == nil }) },
		"SendToChild needs a future of Start":       func(w *workflow.Run) { said.SendToChild(w, w.After(1), "") },
		"the function waits on another goroutine": func(w *workflow.Run) {
			done := make(chan error)
			go func() { done <- w.Sleep(time.Second) }()
			<-done
		},
	} {
		d := newDesk(t, func(d *desk, w *workflow.Run, _ int) (string, error) {
			return joined(w, workflow.Go(w, sequence("2s", "a")), workflow.Go(w, func(w *workflow.Run) (string, error) {
				_ = w.Sleep(time.Second)
				if d.down {
					mistake(w)
				}
				return "b", nil
			}))
		})
		run := d.start("a", 0)
		d.Advance(time.Minute)
		d.expect(run, "parked "+want)
		d.down = false
		d.Advance(time.Minute)
		d.expect(run, "completed a+b")
	}
}

func TestRetryRepeatsABranchUnlessStepsDependOnItsFailure(t *testing.T) {
	d := newDesk(t, func(_ *desk, w *workflow.Run, compensates int) (string, error) {
		_, _ = workflow.Go(w, sequence("not needed")).Get()
		if compensates == 1 {
			undoWith(w, "undo")
		}
		return joined(w, workflow.Go(w, sequence("no", "then")), workflow.Go(w, sequence("1s", "other")))
	})
	simple, undone := d.start("a", 0), d.start("b", 1)
	d.Advance(time.Second)
	d.expect(simple, "failed")
	d.down = false
	d.expectNoRetry(undone)
	d.must(simple.Retry(t.Context()))
	d.expect(simple, "completed then+other")
	d.expectDone("other other undo no then")
}

func TestBranchesOfACompensationRunInOrderAndAreRetried(t *testing.T) {
	d := newDesk(t, func(_ *desk, w *workflow.Run, _ int) (string, error) {
		w.Compensate(func() {
			workflow.Go(w, sequence("a", "no", "b"))
			workflow.Go(w, sequence("c"))
		})
		return "", errDeclined
	})
	run := d.start("a", 0)
	d.expect(run, "a compensation has failed")
	d.down = false
	d.must(run.Retry(t.Context()))
	d.expectDone("a c no b")
}

func TestOpenBranchesHaveALimit(t *testing.T) {
	d := newDesk(t, func(_ *desk, w *workflow.Run, _ int) (string, error) {
		idle := func(w *workflow.Run) (string, error) { return said.Receive(w, 0) }
		for range 999 {
			workflow.Go(w, idle)
		}
		last, _ := workflow.Go(w, func(*workflow.Run) (string, error) { return "fits", nil }).Get()
		workflow.Go(w, idle)
		_, err := workflow.Go(w, idle).Get()
		w.SetStatus(last + " " + ringactor.RefusalReason(err))
		return idle(w)
	})
	d.expect(d.start("a", 0), "running fits too_large")
}

func TestALimitInABranchBlocksNoCancellation(t *testing.T) {
	for _, obeys := range []bool{true, false} {
		d := newDesk(t, func(_ *desk, w *workflow.Run, _ int) (string, error) {
			undoWith(w, "undo")
			return joined(w, workflow.Go(w, sequence("1h", "never")), workflow.Go(w, func(w *workflow.Run) (string, error) {
				_ = w.Sleep(time.Second)
				for !obeys {
					w.After(time.Hour)
				}
				return workflow.Call(w, ringactor.Declare[int, string](ringactor.Define[int]("void"), "Do"), "", 0).Get()
			}))
		})
		run := d.start("a", 0)
		d.Advance(time.Second)
		d.expect(run, "parked")
		d.must(run.Cancel(t.Context()))
		d.expect(run, "cancelled")
		d.expectDone("undo")
	}
}

func TestACompensationDoesNotWaitForADroppedBranch(t *testing.T) {
	d := newDesk(t, func(_ *desk, w *workflow.Run, _ int) (string, error) {
		sleeper := workflow.Go(w, sequence("1h"))
		w.Compensate(func() {
			_, err := sleeper.Get()
			workflow.Do(w, work, ringactor.RefusalReason(err))
		})
		return "", errDeclined
	})
	d.expect(d.start("a", 0), "failed")
	d.expectDone("cancelled")
}
