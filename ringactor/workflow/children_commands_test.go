package workflow_test

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// The inputs of the runs in newFamily.
const (
	asParent    = iota
	asListener  // returns its first signal
	asEnding    // has returned, and ends in ten seconds
	asLingering // ends after a second, and its work goes on for nine more
	asCollector // returns its signals when it is cancelled
)

// newFamily starts the run "p" with a function.
func newFamily(t *testing.T, parent func(*desk, *workflow.Run) (string, error)) *desk {
	d := newDesk(t, func(d *desk, w *workflow.Run, in int) (all string, _ error) {
		switch in {
		case asParent:
			return parent(d, w)
		case asListener:
			return listener(d, w, in)
		case asCollector:
			for !w.Cancelled() {
				text, _ := said.Receive(w, 0)
				all += text
			}
			return all, nil
		case asEnding:
			workflow.Do(w, work, "slow")
		case asLingering:
			workflow.Do(w, work, "slow", ringactor.Timeout(time.Second))
		}
		return "old", nil
	})
	d.start("p", asParent)
	return d
}

// child starts a child with the id "a" and with ReuseID.
func (d *desk) child(w *workflow.Run, in int, options ...workflow.StartOption) workflow.Future[string] {
	return workflow.Start(w, d.flow.Using(workflow.ReuseID()).Using(options...), "a", in)
}

func TestACommandReachesOnlyTheChildOfItsStep(t *testing.T) {
	for name, parent := range map[string]func(*desk, *workflow.Run){
		"cancel the old child": func(d *desk, w *workflow.Run) {
			old := d.child(w, asEnding)
			d.child(w, asListener)
			old.Cancel()
		},
		"cancel one of two that wait": func(d *desk, w *workflow.Run) {
			d.child(w, asEnding)
			first := d.child(w, asCollector)
			d.child(w, asListener)
			first.Cancel()
		},
		"cancel a refused child": func(d *desk, w *workflow.Run) {
			d.child(w, asListener)
			d.child(w, asEnding).Cancel()
		},
		"cancel with the parent": func(d *desk, w *workflow.Run) {
			d.child(w, asEnding, workflow.CancelWithParent())
			d.child(w, asListener, workflow.Detached())
		},
		"signal the old child": func(d *desk, w *workflow.Run) {
			old := d.child(w, asEnding)
			d.child(w, asListener)
			said.SendToChild(w, old, "stray")
		},
		"signal a replaced child": func(d *desk, w *workflow.Run) {
			old := d.child(w, asEnding)
			_, _ = old.Get()
			d.child(w, asListener)
			said.SendToChild(w, old, "stray")
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newFamily(t, func(d *desk, w *workflow.Run) (string, error) {
				parent(d, w)
				return "", nil
			})
			if name == "signal the old child" { // which never reads it
				d.Advance(time.Minute)
				d.expectStuck("unread signals (1)")
				d.operate("flow", &protocol.ResolvePending{Selection: &protocol.Selection{Key: "a", Type: "go.workflow.runtime.LeftWork"}, Drop: true})
			}
			d.expectUntouchedListener()
			d.expect(d.run("p"), "completed")
		})
	}
}

func (d *desk) expectUntouchedListener() {
	d.t.Helper()
	d.Advance(time.Minute)
	d.must(said.Send(d.t.Context(), d.run("a"), "x"))
	d.expect(d.run("a"), "completed 1x")
	d.expectStuck("")
}

func TestCancellingAWaitingChildSparesTheOldOne(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
		switch in {
		case asListener:
			return listener(d, w, in)
		case asEnding:
			workflow.Start(w, d.flow, "grandchild", asListener)
		default:
			d.child(w, asEnding)
			d.child(w, asListener).Cancel()
		}
		return "", nil
	})
	d.start("p", asParent)
	d.Advance(time.Minute)
	d.expect(d.run("grandchild"), "running")
}

func TestAKillSparesADetachedChildThatWaitsForItsID(t *testing.T) {
	d := newFamily(t, func(d *desk, w *workflow.Run) (string, error) {
		return joined(w, d.child(w, asEnding), d.child(w, asListener, workflow.Detached()))
	})
	d.must(d.run("p").Kill(t.Context()))
	d.expect(d.run("a"), "killed")
	d.expectUntouchedListener()
}

func TestAStepThatWasCutOffDoesNotCancelTheNextRun(t *testing.T) {
	d := newFamily(t, func(d *desk, w *workflow.Run) (string, error) { return d.child(w, asListener).Get() })
	d.purgeRuns("p")
	d.must(d.run("a").Kill(t.Context()))
	_, err := d.flow.Using(workflow.ReuseID()).Start(t.Context(), d.Harness, "a", asListener)
	d.must(err)
	d.must(d.run("p").Cancel(t.Context()))
	d.expectUntouchedListener()
}

func TestACompensationWaitsForTheOldChildAndNotForTheNextRun(t *testing.T) {
	d := newFamily(t, func(d *desk, w *workflow.Run) (string, error) {
		undoWith(w, "undo")
		d.child(w, asLingering)
		d.child(w, asListener, workflow.Detached())
		return "", errDeclined
	})
	d.Advance(time.Minute)
	d.expectDone("slow undo")
	d.expectUntouchedListener()
}

func TestCommandsDoNotOvertakeTheSignalsThatWaitedWithAChild(t *testing.T) {
	d := newFamily(t, func(d *desk, w *workflow.Run) (string, error) {
		d.child(w, asEnding)
		next := d.child(w, asCollector)
		first := said.SendToChild(w, next, "a")
		for _, text := range "bcdefg" {
			said.SendTo(w, d.flow, "a", string(text))
		}
		_, _ = first.Get()
		said.SendToChild(w, next, "h")
		next.Cancel()
		return next.Get()
	})
	d.Advance(time.Minute)
	d.expect(d.run("a"), "completed abcdefgh")
}
