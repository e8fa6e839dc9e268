package workflow_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func TestAStartDoesNotHoldUpTheAnswersThatTheOldRunNeeds(t *testing.T) {
	for name, start := range map[string]func(*ringactor.Turn, *workflow.Workflow[int, string]){
		"OrStart": func(t *ringactor.Turn, flow *workflow.Workflow[int, string]) {
			said.SendFrom(t, flow.OrStart(1), "a", "x")
		},
		"ReuseID": func(t *ringactor.Turn, flow *workflow.Workflow[int, string]) {
			flow.Using(workflow.ReuseID()).StartFrom(t, "a", 1)
			said.SendFrom(t, flow, "a", "x")
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, clerks := &rig{t: t}, ringactor.Define[int]("clerk")
			report := ringactor.Handle(clerks, "Report", func(t *ringactor.Turn, _ *int, restarts bool) (int, error) {
				if restarts {
					start(t, r.flow)
					said.SendFrom(t, r.flow, "a", "y")
				}
				return 0, nil
			})
			r.flow = workflow.Define("flow", func(w *workflow.Run, in int) (string, error) {
				if in == 1 {
					return joined(w, said.Next(w), said.Next(w))
				}
				w.Compensate(func() { workflow.Call(w, report, "c", false) })
				workflow.Call(w, report, "c", true)
				return "", errDeclined
			}, workflow.Signals(said))
			r.Harness = ringactor.NewHarness(t, clerks.Kind, r.flow.Kind)
			r.expect(r.start("a", 0), "completed x+y")
			r.expectStuck("")
		})
	}
}

func TestAStartDoesNotWaitForARunThatWaitsForItsSender(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
		restart := said.SendTo(w, d.flow.OrStart(2), "a", "")
		if in == 0 {
			workflow.Start(w, d.flow, "child", 1)
			return "", nil
		}
		_, err := restart.Get()
		return fmt.Sprint(in, ringactor.RefusalReason(err)), nil
	})
	parent := d.start("a", 0)
	d.Advance(time.Minute)
	d.expect(d.run("child"), "completed 1ended")
	d.expect(parent, "completed")
	d.expectStuck("")
}
