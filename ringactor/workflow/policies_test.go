package workflow_test

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// family starts the run "child", which takes a minute, and then does what a signal says.
func family(policy workflow.StartOption) func(*desk, *workflow.Run, int) (string, error) {
	return func(d *desk, w *workflow.Run, in int) (string, error) {
		switch in {
		case 1:
			undoWith(w, "slow-undo")
			return sequence("1m", "child")(w)
		case 2:
			return "", nil
		}
		child := workflow.Start(w, d.flow.Using(policy), "child", 1)
		how, err := said.Receive(w, 0)
		switch how {
		case "continue":
			return "", workflow.Continue(w, 2)
		case "drop":
			child.Cancel()
		case "undo":
			child.Compensate(func(string) { workflow.Do(w, work, "undo") })
			return "", errDeclined
		case "fail":
			if _, err = sequence("no")(w); err == nil {
				return child.Get()
			}
		}
		return "", err
	}
}

func TestADetachedChildOutlivesItsParent(t *testing.T) {
	for end, phase := range map[string]string{"return": "completed", "continue": "completed", "fail": "failed", "cancel": "cancelled", "kill": "killed"} {
		d := newDesk(t, family(workflow.Detached()))
		run := d.start("a", 0)
		switch end {
		case "cancel":
			d.must(run.Cancel(t.Context()))
		case "kill":
			d.must(run.Kill(t.Context()))
		default:
			d.say(run, end)
		}
		d.expect(run, phase)
		d.startUsing("a", 2, workflow.ReuseID())
		d.Advance(time.Minute)
		d.expect(d.run("child"), "completed child")
		d.expectStuck("")
	}
}

func TestAParentNeedNotWaitForAChildThatItCancels(t *testing.T) {
	d := newDesk(t, family(workflow.Detached()))
	d.say(d.start("a", 0), "drop")
	d.expect(d.run("a"), "completed")
	d.expect(d.run("child"), "running")
	d.Advance(10 * time.Second)
	d.expect(d.run("child"), "cancelled")
}

func TestADetachedChildIsRejoinedAndCompensated(t *testing.T) {
	d := newDesk(t, family(workflow.Detached()))
	d.say(d.start("a", 0), "fail")
	d.Advance(time.Hour)
	d.down = false
	d.must(d.run("a").Retry(t.Context()))
	d.expect(d.run("a"), "completed child")
	d.expectDone("child no")

	d = newDesk(t, family(workflow.Detached()))
	d.say(d.start("a", 0), "undo")
	d.Advance(time.Hour)
	d.expectDone("child undo")
}

func TestAParentNotesThatADetachedChildDidNotStart(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, _ int) (string, error) {
		workflow.Start(w, d.flow.Using(workflow.Detached()), w.ID(), 1)
		return "", nil
	})
	d.expectNote(d.start("a", 0), "was started with another input")
}

func TestAChildIsCancelledWhenItsParentReturns(t *testing.T) {
	for end, phase := range map[string]string{"return": "completed", "continue": "completed", "fail": "failed"} {
		d := newDesk(t, family(workflow.CancelWithParent()))
		d.say(d.start("a", 0), end)
		d.expect(d.run("a"), "running")
		d.Advance(10 * time.Second)
		d.expect(d.run("a"), phase)
		d.expect(d.run("child"), "cancelled")
		d.expectDone("slow-undo")
	}
}

func TestAStepSaysThatItsDetachedChildExistedAlready(t *testing.T) {
	d := newDesk(t, family(workflow.Detached()))
	second := d.olderRun() // its step 0 is the delay
	first := d.start("b", 0)
	d.Advance(time.Second)
	d.say(second, "return")
	if d.step(first, 0).Reused || !d.step(second, 1).Reused {
		t.Errorf("the steps are %+v and %+v", d.step(first, 0), d.step(second, 1))
	}
	d.expectStuck(`the child flow for "child" did no new work`)
}

func TestARetryRepeatsADetachedChildOnlyIfTheFunctionSawItFail(t *testing.T) {
	for _, waits := range []bool{false, true} {
		d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
			if in == 1 {
				return sequence("1s", "no")(w)
			}
			child := workflow.Start(w, d.flow.Using(workflow.Detached()), "child", 1)
			if waits {
				return child.Get()
			}
			undoWith(w, "slow")
			return "", errDeclined
		})
		run := d.start("a", 0)
		d.Advance(time.Minute)
		d.down = false
		if err := run.Retry(t.Context()); waits {
			d.expect(run, "completed no")
		} else {
			d.expectOutcome("", err, "refused not_retryable")
			d.expectDone("slow")
		}
	}
}
