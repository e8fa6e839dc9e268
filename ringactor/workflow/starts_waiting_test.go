package workflow_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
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
			r.start("a", 0)
			r.Advance(0)
			r.expect(r.flow.Run(r.Harness, "a"), "completed x+y")
			r.expectStuck("")
		})
	}
}

// descend starts a chain of so many children, and the last one calls f. No function waits for its child.
func descend(f func(*desk, *workflow.Run) error) func(*desk, *workflow.Run, int) (string, error) {
	return func(d *desk, w *workflow.Run, depth int) (string, error) {
		switch {
		case depth < 0:
			return listener(d, w, depth)
		case depth == 0:
			return "", f(d, w)
		}
		workflow.Start(w, d.flow, fmt.Sprint(depth-1), depth-1)
		return "", nil
	}
}

func TestADescendantSignalsTheRunAfterItsAncestor(t *testing.T) {
	for depth := range 4 {
		d := newDesk(t, descend(func(d *desk, w *workflow.Run) error {
			said.SendTo(w, d.flow.OrStart(-1), "a", "x")
			return nil
		}))
		d.start("a", depth)
		d.Advance(time.Minute)
		d.expect(d.run("a"), "completed -1x")
		d.expectStuck("")
	}
}

func TestADescendantDoesNotWaitForAChildInPlaceOfItsAncestor(t *testing.T) {
	for depth := 1; depth < 4; depth++ {
		d := newDesk(t, descend(func(d *desk, w *workflow.Run) error {
			_, err := workflow.Start(w, d.flow.Using(workflow.ReuseID()), "a", -1).Get()
			return err
		}))
		run := d.start("a", depth)
		d.Advance(time.Minute)
		d.expect(run, "completed")
		d.expect(d.run("0"), "while it waits for the sender")
	}
}

// newEndingDesk has a run "a" whose function has returned, and that ends in ten seconds. Other inputs than 0 go to f.
func newEndingDesk(t *testing.T, f func(*desk, *workflow.Run, int) (string, error)) *desk {
	d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
		if in != 0 {
			return f(d, w, in)
		}
		workflow.Do(w, work, "slow")
		return "old", nil
	})
	d.start("a", 0)
	return d
}

func (d *desk) sayOrStart(texts ...string) {
	d.t.Helper()
	d.must(d.inTurn(func(t *ringactor.Turn) {
		for _, text := range texts {
			said.SendFrom(t, d.flow.OrStart(1), "a", text)
		}
	}))
}

func TestWaitingMessagesKeepTheirOrderThroughSeveralRuns(t *testing.T) {
	d := newEndingDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
		text, err := listener(d, w, in)
		if err == nil {
			workflow.Do(w, work, "slow"+text)
		}
		return "", err
	})
	d.sayOrStart("x", "y")
	d.must(d.inTurn(func(t *ringactor.Turn) {
		d.flow.Using(workflow.ReuseID()).StartFrom(t, "a", 2)
		d.flow.StartFrom(t, "a", 2)
		said.SendFrom(t, d.flow, "a", "z")
		d.flow.Using(workflow.ReuseID()).StartFrom(t, "a", 3)
		d.flow.StartFrom(t, "a", 4)
		d.flow.CancelFrom(t, "a")
	}))
	d.expectStuck("")
	d.Advance(40 * time.Second)
	d.expectDone("slow slow1x slow1y slow2z")
	d.expect(d.run("a"), "cancelled")
	d.expectStuck("conflict")
}

func TestWaitingMessagesHaveALimitThatSparesACancellation(t *testing.T) {
	for size, fit := range map[int]int{1: 1000, 400 << 10: 3} {
		t.Run(fmt.Sprint(fit), func(t *testing.T) {
			await.Long(t)
			d := newEndingDesk(t, func(_ *desk, w *workflow.Run, _ int) (string, error) {
				for count := 0; ; count++ {
					if _, _ = said.Receive(w, 0); w.Cancelled() {
						return fmt.Sprint(count), nil
					}
				}
			})
			for range fit + 1 {
				d.sayOrStart(strings.Repeat("x", size))
			}
			d.must(d.inTurn(func(t *ringactor.Turn) { d.flow.CancelFrom(t, "a") }))
			for range 30 { // the key can still defer requests
				_, err := d.flow.Execute(t.Context(), d.Harness, "a", 0)
				d.expectOutcome("", err, "open")
			}
			d.Advance(time.Minute)
			d.expect(d.run("a"), fmt.Sprint("completed ", fit))
			d.expectStuck("too_large")
		})
	}
}

func TestAChildWaitsForItsIDUnlessItIsCancelled(t *testing.T) {
	d := newEndingDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
		if in == 1 {
			return listener(d, w, in)
		}
		child := workflow.Start(w, d.flow.Using(workflow.ReuseID()), "a", 1)
		said.SendToChild(w, child, w.ID())
		return child.Get()
	})
	patient, cancelled, killed := d.start("p", 2), d.start("c", 2), d.start("k", 2)
	d.must(cancelled.Cancel(t.Context()))
	d.must(killed.Kill(t.Context()))
	d.expect(cancelled, "cancelled")
	d.Advance(time.Minute)
	d.expect(patient, "completed 1p")
	d.expect(d.run("a"), "completed 1p")
	d.expectStuck("")
}

func TestAWaitingSignalOutlastsAFailedCompensation(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
		if in == 1 {
			return listener(d, w, in)
		}
		undoWith(w, "no")
		undoWith(w, "slow")
		return "", errDeclined
	})
	run := d.start("a", 0)
	d.sayOrStart("x")
	d.Advance(time.Hour)
	d.expect(run, "failed")
	d.must(run.Kill(t.Context()))
	d.Advance(time.Minute)
	d.expect(d.run("a"), "completed 1x")
	d.expectStuck("")
}

func TestOperatorsAndWaitingSignals(t *testing.T) {
	t.Run("kill", func(t *testing.T) {
		d := newEndingDesk(t, listener)
		d.sayOrStart("x")
		d.expectNote(d.run("a"), "wait for the next run")
		d.must(d.run("a").Kill(t.Context()))
		d.Advance(9 * time.Second)
		d.expect(d.run("a"), "killed")
		d.Advance(time.Second)
		d.expect(d.run("a"), "completed 1x")
	})
	t.Run("purge", func(t *testing.T) {
		d := newEndingDesk(t, listener)
		d.sayOrStart("x")
		d.purgeRuns("a")
		d.must(d.run("a").Retry(t.Context()))
		d.Advance(time.Minute)
		d.expect(d.run("a"), "completed old")
		d.expectStuck("")
	})
	t.Run("delete", func(t *testing.T) {
		d := newEndingDesk(t, listener)
		d.sayOrStart("x")
		d.operate("flow", &protocol.DeleteKey{Key: "a"})
		d.expectStuck("deleted")
	})
}

func TestAnUpdateFromAKeyDoesNotHoldUpItsSignals(t *testing.T) {
	d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
		if in == 1 {
			return listener(d, w, in)
		}
		workflow.Do(w, work, "slow")
		return "", workflow.Continue(w, 1)
	})
	asMethod := ringactor.Handle(ringactor.Define[int]("flow"), "Edit", func(*ringactor.Turn, *int, string) (string, error) { return "", nil })
	run := d.start("a", 0)
	d.must(d.inTurn(func(t *ringactor.Turn) {
		asMethod.Send(t, "a", "")
		said.SendFrom(t, d.flow, "a", "x")
	}))
	d.Advance(10 * time.Second)
	d.expect(run, "completed 1x")
	d.expectStuck("busy: the run is about to continue")
}

func TestWaitingMessagesBecomeDeadLettersInTheirOrder(t *testing.T) {
	completed := &protocol.KeyRecord{Key: "a", State: &protocol.Payload{Json: []byte(`{"Phase":"completed"}`)}}
	for name, removal := range map[string]proto.Message{
		"delete":    &protocol.DeleteKey{Key: "a"},
		"at once":   &protocol.ImportKeys{Existing: protocol.ImportKeys_EXISTING_OVERWRITE, Records: []*protocol.KeyRecord{completed}, Check: true, ThenStore: true},
		"overwrite": &protocol.ImportKeys{Existing: protocol.ImportKeys_EXISTING_OVERWRITE, Records: []*protocol.KeyRecord{completed}},
	} {
		t.Run(name, func(t *testing.T) {
			d := newEndingDesk(t, listener)
			d.must(d.inTurn(func(t *ringactor.Turn) {
				d.flow.Using(workflow.ReuseID()).StartFrom(t, "a", 1)
				d.flow.StartFrom(t, "a", 1)
				said.SendFrom(t, d.flow, "a", "x")
				d.flow.CancelFrom(t, "a")
			}))
			d.operate("flow", removal)
			d.Advance(time.Minute)
			if got := strings.Join(d.Stuck(), ", "); !regexp.MustCompile(`\._Start:.*\.Start:.*\.Said:.*\.Cancel:`).MatchString(got) {
				t.Errorf("the dead letters are %q", got)
			}
		})
	}
}
