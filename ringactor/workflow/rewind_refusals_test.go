package workflow_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow/internal/openwork"
)

func TestWhatIsInTheWayOfARewind(t *testing.T) {
	located := func(_ *depot, w *workflow.Run) { place(w) }
	then := func(in string, options ...ringactor.WorkOption) func(*depot, *workflow.Run) {
		return func(_ *depot, w *workflow.Run) {
			place(w)
			workflow.Do(w, work, in, options...)
		}
	}
	after := func(pause time.Duration) func(*depot) { return func(d *depot) { d.Advance(pause) } }
	deploy := func(d *depot) { d.down = false }
	for _, c := range []struct {
		want  string
		steps func(*depot, *workflow.Run)
		event func(*depot)
	}{
		{"the run is killed", located, func(d *depot) { d.must(d.run("a").Kill(t.Context())) }},
		{"was cancelled or timed out", located, func(d *depot) { d.must(d.run("a").Cancel(t.Context())) }},
		{"accepted the update Edit", located, func(d *depot) { d.edit(d.run("a"), "1h", "open") }},
		{"step 1, the timer, has lost its work", located, func(d *depot) { d.purgeRuns("a") }},
		{"step 1, the activity go.Work, is open", then("slow"), after(0)},
		{"step 1, the activity go.Work, is open or may still take effect", then("slow", ringactor.Timeout(time.Second)), after(time.Second)},
		{"step 1, the activity go.Work, has an unknown outcome", then("lost"), after(0)},
		{"step 0, the activity go.Locate, is open or may still take effect", func(_ *depot, w *workflow.Run) {
			workflow.Do(w, locate, "slow", ringactor.Timeout(time.Second))
		}, after(time.Second)},
		{"step 0, the activity go.Locate, was cancelled", func(_ *depot, w *workflow.Run) { workflow.Do(w, locate, "slow").Cancel() }, after(time.Minute)},
		{"step 0, the activity go.Work, was cancelled after", func(_ *depot, w *workflow.Run) {
			other := workflow.Do(w, work, "slow")
			place(w)
			other.Cancel()
		}, after(time.Minute)},
		{"the update Edit, has answered its caller", func(_ *depot, w *workflow.Run) {
			_ = w.Sleep(time.Minute)
			place(w)
		}, func(d *depot) {
			d.edit(d.run("a"), "2m", "open")
			d.Advance(2 * time.Minute)
		}},
		{"step 1, the call go.counter.Count+go.counter.Count", func(_ *depot, w *workflow.Run) {
			place(w)
			workflow.Transact(w, count.On("a", 1), count.On("b", 1))
		}, after(0)},
		{"would be given up at once", func(_ *depot, w *workflow.Run) {
			_, _ = workflow.First(w, workflow.Do(w, locate, "at"), w.After(time.Minute))
		}, after(time.Minute)},
		{"would be given up at once", func(_ *depot, w *workflow.Run) {
			at := workflow.Go(w, func(w *workflow.Run) (string, error) { return place(w), nil })
			_, _ = workflow.First(w, at, w.After(time.Minute))
			at.Cancel()
		}, after(time.Minute)},
		{"the journal has the activity go.Locate as step 0", func(d *depot, w *workflow.Run) {
			if d.down {
				place(w)
			}
		}, deploy},
		{"can't go on from the activity: the function panicked", func(d *depot, w *workflow.Run) {
			if !d.down {
				panic("a secret")
			}
			place(w)
		}, deploy},
		{"gives the input of a step of go.Work to another step", func(d *depot, w *workflow.Run) {
			_, _ = sequence(fmt.Sprint(d.down), fmt.Sprint(!d.down))(w)
			place(w)
		}, deploy},
		{"have more than 1048576 bytes", func(_ *depot, w *workflow.Run) {
			place(w)
			for range 3 {
				_, _ = said.Receive(w, 0)
			}
		}, func(d *depot) {
			for range 3 {
				d.say(d.run("a"), strings.Repeat("x", 350<<10))
			}
		}},
		{"more than 256 discarded activities", func(_ *depot, w *workflow.Run) {
			place(w)
			for range 257 {
				workflow.Do(w, work, "never")
			}
		}, after(0)},
		{"step 1, the activity go.Locate, belongs to a compensation that Retry has repeated", func(_ *depot, w *workflow.Run) {
			w.Compensate(func() { workflow.Do(w, locate, "never") })
		}, func(d *depot) {
			d.Advance(time.Hour)
			d.must(d.run("a").Retry(t.Context()))
		}},
	} {
		t.Run(c.want, func(t *testing.T) {
			d := newDepot(t, func(d *depot, w *workflow.Run, _ int) (string, error) {
				edit.Handle(w, nil, func(w *workflow.Run, in string) (string, error) { return sequence(in)(w) })
				c.steps(d, w)
				return said.Receive(w, time.Hour)
			})
			run := d.start("a", 0)
			c.event(d)
			d.expectNoRewind(run, toLocate("Work"), c.want)
		})
	}
}

func TestAChildCanBeRewoundOnlyWhileItIsOpen(t *testing.T) {
	for _, how := range []string{"started", "detached", "joined", "replacing"} {
		d := newDepot(t, func(d *depot, w *workflow.Run, in int) (string, error) {
			if in == 1 {
				return waitingOrder(d, w, in)
			}
			options := map[string][]workflow.StartOption{"detached": {workflow.Detached()}, "replacing": {workflow.Detached(), workflow.ReuseID()}}
			return workflow.Start(w, d.flow.Using(options[how]...), "kid", 1).Get()
		})
		switch how {
		case "joined": // which only an older run does
			d.olderRun()
			d.start("kid", 1)
			d.Advance(time.Second)
		case "replacing":
			d.say(d.start("kid", 1), "?")
		}
		parent, child := d.start("a", 0), d.run("kid") // a repeated start does nothing
		d.rewind(child, toLocate())
		d.say(child, "!")
		d.expect(parent, "completed right!")
		d.expectNoRewind(child, toLocate(), "sent to its parent")
	}
}

func TestAMalformedRewindIsInvalid(t *testing.T) {
	d := newDepot(t, waitingOrder)
	run := d.start("a", 0)
	for _, r := range []workflow.Rewind{{}, {To: "Locate", ID: "old"}, {To: "Locate", Step: new(-1)}, toLocate(make([]string, 257)...)} {
		_, err := run.Rewind(t.Context(), r)
		d.expectOutcome("", err, "invalid")
	}
}

// observeRewind is observe for a rewind. The work begins after the cut, or with isEarlier before it.
func (o openWork) observeRewind(t *testing.T, isEarlier bool) openwork.Fate {
	y, ctx := newYard(t, func(y *yard, w *workflow.Run, in int) (string, error) {
		c := &cell{yard: y, w: w}
		if in == asChild {
			return heldUp(w)
		}
		if isEarlier {
			o.begin(c)
			_ = w.Sleep(time.Second)
		}
		if _, err := workflow.Do(w, work, "no").Get(); err == nil {
			return c.pass()
		}
		if !isEarlier {
			o.begin(c)
		}
		_, err := goOn.Receive(w, 0)
		return "", err
	}), t.Context()
	run := y.start("a", asFirst)
	if o.sort == openwork.Signal {
		y.say(run, "effect")
	}
	_, _ = edit.Send(ctx, run, "") // as in observe
	y.Advance(30 * time.Second)
	y.down = false
	r := workflow.Rewind{To: "Work", MayRepeat: []string{"Work", "More", "flow", "gate.Knock", "gate.Enter"}}
	if !isEarlier {
		r.Step = new(0)
	}
	_, err := run.Rewind(ctx, r)
	y.release()
	if err != nil {
		if _, err = run.Rewind(ctx, r); ringactor.RefusalReason(err) == "not_rewindable" {
			return openwork.Refuses
		}
		y.must(err)
		return openwork.Waits
	}
	y.Advance(10 * time.Minute)
	y.expect(run, "failed passed the end")
	y.expectNote(run, "rewound by")
	if slices.Contains(y.done, "effect") {
		return openwork.Keeps
	}
	return openwork.Drops
}

func TestARewindKeepsAllEarlierWork(t *testing.T) {
	for _, o := range allOpenWork {
		if got := o.observeRewind(t, true); got != openwork.Keeps {
			t.Errorf("%s: the run %s it", o.name, got)
		}
	}
}

func TestARewindPassesALostRaceIfTheFunctionWaitsAgain(t *testing.T) {
	d := newDepot(t, func(_ *depot, w *workflow.Run, _ int) (string, error) {
		at := workflow.Do(w, locate, "at")
		_, _ = workflow.First(w, at, w.After(time.Minute))
		got, _ := at.Get()
		return got, w.Sleep(time.Hour)
	})
	run := d.start("a", 0)
	d.Advance(time.Minute)
	d.rewind(run, toLocate())
	d.Advance(time.Hour)
	d.expect(run, "completed right")
}

func TestASuccessIsCompensatedIfItsRepetitionFails(t *testing.T) {
	d := newDepot(t, func(_ *depot, w *workflow.Run, _ int) (string, error) {
		return workflow.Do(w, locate, "lost").Compensate(func(at string) { workflow.Do(w, work, "undo-"+at) }).Get()
	})
	d.down = false
	run := d.start("a", 0)
	d.down = true
	_, err := run.Rewind(t.Context(), workflow.Rewind{To: "Locate", ID: workflow.SameID})
	d.must(err)
	d.expect(run, "failed")
	d.expectDone("lost0 lost0 undo-right1")
}
