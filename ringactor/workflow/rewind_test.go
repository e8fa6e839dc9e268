package workflow_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var locate = ringactor.DefineActivity[string, string]("Locate")

// depot is a desk whose activity Locate has a bug while the desk is down. It logs each attempt as its input, followed
// by a number for its id.
type depot struct {
	*desk
	ids, hooked []string
	log         *logbook
}

func newDepot(t *testing.T, f func(*depot, *workflow.Run, int) (string, error), options ...workflow.Option) *depot {
	d := &depot{desk: &desk{rig: &rig{t: t, down: true}}, log: &logbook{T: t}}
	options = append(options, workflow.Signals(said), workflow.Updates(edit))
	d.flow = workflow.Define("flow", func(w *workflow.Run, in int) (string, error) { return f(d, w, in) }, options...)
	hook := ringactor.AroundTurns(func(_ *ringactor.Turn, m ringactor.Input, next func() error) error {
		d.hooked = append(d.hooked, m.Name)
		return next()
	})
	once := ringactor.MaxAttempts(1)
	d.Harness = ringactor.NewHarnessWith(d.log, ringactor.HarnessOptions{}, counters.Kind, d.flow.With(locate.Implement(d.attempt, once), work.Implement(d.attempt, once), hook))
	return d
}

func (d *depot) attempt(ctx context.Context, id, in string) (string, error) {
	if !slices.Contains(d.ids, id) {
		d.ids = append(d.ids, id)
	}
	d.done = append(d.done, fmt.Sprint(in, slices.Index(d.ids, id)))
	switch {
	case in == "slow":
		return in, boundary.SleepOf(ctx)(context.WithoutCancel(ctx), 10*time.Second)
	case in == "never", in == "no" && d.down, in == "first" && len(d.done) == 2:
		return "", ringactor.Refuse("no", "not here")
	case in == "lost" && d.down:
		return "", errors.New("no answer")
	case d.down:
		return "wrong", nil
	}
	return "right", nil
}

func toLocate(mayRepeat ...string) workflow.Rewind {
	return workflow.Rewind{To: "Locate", MayRepeat: mayRepeat, ID: workflow.NewID}
}

// rewind fixes the bug first. It checks that the preview changes nothing, and agrees with the rewind.
func (d *depot) rewind(run workflow.Handle[string], r workflow.Rewind) workflow.Rewound {
	d.t.Helper()
	d.down = false
	before := d.stored()
	want, err := run.PreviewRewind(d.t.Context(), r)
	d.must(err)
	d.expectStored(before)
	got, err := run.Rewind(ringactor.WithPrincipal(d.t.Context(), "ann"), r)
	d.must(err)
	if fmt.Sprint(got) != fmt.Sprint(want) {
		d.t.Errorf("the rewind has done %+v, but its preview said %+v", got, want)
	}
	d.Advance(0)
	return got
}

func (d *depot) expectStored(want string) {
	d.t.Helper()
	if got := d.stored(); got != want {
		d.t.Errorf("the runs have changed from %s to %s", want, got)
	}
}

func (d *depot) expectNoRewind(run workflow.Handle[string], r workflow.Rewind, want string) {
	d.t.Helper()
	before := d.stored()
	_, previewed := run.PreviewRewind(d.t.Context(), r)
	_, tried := run.Rewind(d.t.Context(), r)
	for _, err := range []error{previewed, tried} {
		if got := outcomeOf("", err); !strings.HasPrefix(got, "refused not_rewindable") || !strings.Contains(got, want) {
			d.t.Errorf("got %q, want a refusal with %q", got, want)
		}
	}
	d.expectStored(before)
}

func place(w *workflow.Run) string {
	at, _ := workflow.Do(w, locate, "at").Get()
	return at
}

// abortingOrder notes in an actor that Locate has refused it.
func abortingOrder(_ *depot, w *workflow.Run, _ int) (string, error) {
	w.SetAttribute("shop", "north")
	_, _ = sequence("charge")(w)
	at, err := workflow.Do(w, locate, "no").Get()
	if err != nil {
		w.SetStatus("aborted")
		w.SetAttribute("state", "aborted")
		workflow.Call(w, count, "aborted", 1)
	}
	return at, err
}

// waitingOrder holds the result of Locate until it gets a signal.
func waitingOrder(_ *depot, w *workflow.Run, _ int) (string, error) {
	at := place(w)
	text, err := said.Receive(w, time.Hour)
	return at + text, err
}

func TestARewindMendsAWrongRefusal(t *testing.T) {
	d := newDepot(t, abortingOrder)
	run := d.start("a", 0)
	d.expectNoRetry(run)
	d.expectNoRewind(run, toLocate(), `step 2, the call go.counter.Count for "aborted", would be discarded`)
	lifetime := d.status(run).Lifetime
	if got := fmt.Sprint(d.rewind(run, toLocate("counter.Count"))); got != fmt.Sprint("{1 go.Locate refused false [{call go.counter.Count 1 false}] 0 ", lifetime, "}") {
		t.Errorf("got %s", got)
	}
	d.expect(run, "completed right <nil>")
	d.expectDone("charge0 no1 no2")
	d.expectNote(run, "rewound by ann at 2000-01-01T00:00:00Z to step 1, go.Locate, which had failed: not here; shed without undoing: call go.counter.Count (1)")
	for want, filters := range [][]workflow.Filter{
		{{Phase: workflow.Failed}, {Attributes: map[string]string{"state": "aborted"}}},
		{{Phase: workflow.Completed}, {Attributes: map[string]string{"shop": "north"}}},
	} {
		for _, f := range filters {
			if page, err := d.flow.Page(t.Context(), d.Harness, 9, f); err != nil || len(page.Runs) != want {
				t.Errorf("%+v lists %v: %v", f, page.Runs, err)
			}
		}
	}
}

func TestARewindMendsAWrongResult(t *testing.T) {
	for id, want := range map[workflow.IDChoice]string{workflow.SameID: "at0 at0", workflow.NewID: "at0 at1"} {
		d := newDepot(t, waitingOrder)
		run := d.start("a", 0)
		result := ringactor.Declare[struct{}, string](ringactor.Define[int]("flow"), "Result")
		wait := func(want string) {
			got, err := result.Request(t.Context(), d.Harness, "a", struct{}{}, ringactor.WithRequestID("waiter"))
			d.expectOutcome(got, err, want)
		}
		wait("open")
		d.Advance(59 * time.Minute)
		d.expectNoRewind(run, workflow.Rewind{To: "Locate"}, "step 0, the activity go.Locate, has succeeded: choose")
		d.rewind(run, workflow.Rewind{To: "go.Locate", ID: id})
		d.Advance(59 * time.Minute) // the shed timer would end the run
		d.say(run, "!")
		wait("=right!")
		d.expectDone(want)
		d.expectNote(run, `which had returned "wrong"`)
	}
}

func TestTheIDsAfterARewind(t *testing.T) {
	for name, c := range map[string]struct {
		target  string
		then    func(d *depot, at string) []string
		retries bool
		want    string
	}{
		"unknown target": {"lost", func(*depot, string) []string { return nil }, false, "lost0 lost0 lost1"},
		"same inputs":    {"at", func(*depot, string) []string { return []string{"pay", "pay"} }, false, "at0 pay1 pay2 at3 pay1 pay2 at4 pay1 pay2"},
		"other input":    {"at", func(_ *depot, at string) []string { return []string{at} }, false, "at0 wrong1 at2 right3 at4 right3"},
		"refused":        {"at", func(*depot, string) []string { return []string{"no"} }, false, "at0 no1 at2 no3 at4 no3"},
		"retried":        {"at", func(*depot, string) []string { return []string{"no"} }, true, "at0 no1 no2 at3 no2 at4 no2"},
		"asked twice":    {"at", func(*depot, string) []string { return []string{"first"} }, false, "at0 first1 first2 at3 first2 at4 first2"},
		"retried with another input": {"at", func(d *depot, _ string) []string {
			return map[bool][]string{true: {"no"}, false: {"pay"}}[d.down]
		}, true, "at0 no1 pay2 at3 pay2 at4 pay2"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDepot(t, func(d *depot, w *workflow.Run, _ int) (string, error) {
				at, _ := workflow.Do(w, locate, c.target).Get()
				_, err := sequence(c.then(d, at)...)(w)
				if err != nil && name == "asked twice" {
					_, err = sequence("first")(w)
				}
				return at, err
			})
			run := d.start("a", 0)
			if c.retries {
				d.down = false
				d.must(run.Retry(t.Context()))
			}
			d.rewind(run, toLocate("Work"))
			d.rewind(run, toLocate("Work"))
			d.expect(run, "completed right")
			d.expectDone(c.want)
		})
	}
}

// The cut lies in the state or among the items, and the kept signals move from the items into the state.
func TestARewindKeepsSignalsInTheirOrder(t *testing.T) {
	for _, before := range []int{0, 6, 7, 12} {
		d := newDepot(t, func(_ *depot, w *workflow.Run, _ int) (string, error) {
			_, _ = sequence(slices.Repeat([]string{"a"}, before)...)(w)
			all := place(w)
			for range 10 {
				text, _ := said.Receive(w, 0)
				all += strings.TrimSpace(text)
				_, _ = sequence("b")(w)
			}
			return all, nil
		})
		run := d.start("a", 0)
		for i := range 9 {
			d.say(run, fmt.Sprint(i, strings.Repeat(" ", 60*i)))
		}
		if got := d.rewind(run, toLocate("Work")); got.Signals != 9 {
			t.Errorf("got %+v", got)
		}
		d.say(run, "9")
		d.expect(run, "completed right0123456789 <nil>")
	}
}

func TestASignalIsUnreadAgainAfterARewind(t *testing.T) {
	d := newDepot(t, func(_ *depot, w *workflow.Run, _ int) (string, error) {
		if place(w) == "right" {
			return "", nil
		}
		return said.Receive(w, 0)
	})
	run := d.start("a", 0)
	d.say(run, "x")
	d.rewind(run, toLocate())
	d.expectUnread(run, "map[Said:1]")
}

func TestARewindShedsOnlyNamedCompensations(t *testing.T) {
	for undo, want := range map[string]string{"note": "no0 note1 no2 note3", "no": "no0 no1 no2 no3"} {
		d := newDepot(t, func(_ *depot, w *workflow.Run, _ int) (string, error) {
			undoWith(w, undo)
			if _, err := workflow.Do(w, locate, "no").Get(); err != nil {
				return "", err
			}
			return said.Receive(w, 0)
		})
		run := d.start("a", 0)
		d.expectNoRewind(run, toLocate(), "step 1, the activity go.Work, would be discarded")
		d.rewind(run, toLocate("Work"))
		d.Advance(time.Hour)
		d.expectStuck("")
		d.must(run.Cancel(t.Context()))
		d.expect(run, "cancelled")
		d.expectDone(want)
	}
}

func TestARewindKeepsTheOutcomesOfOtherBranches(t *testing.T) {
	d := newDepot(t, func(_ *depot, w *workflow.Run, _ int) (string, error) {
		return joined(w, workflow.Go(w, sequence("slow", "next")), workflow.Do(w, locate, "at"))
	})
	run := d.start("a", 0)
	d.Advance(time.Minute)
	d.done = nil
	d.rewind(run, toLocate("Work"))
	d.expect(run, "completed right+right")
	slices.Sort(d.done)
	d.expectDone("at3 next2")
}

func TestARewindResumesWhatWasStopped(t *testing.T) {
	for _, ends := range []bool{false, true} {
		d := newDepot(t, func(d *depot, w *workflow.Run, in int) (string, error) {
			if in == 1 {
				return "child", w.Sleep(2 * time.Hour)
			}
			child, timer := workflow.Start(w, d.flow.Using(workflow.Detached()), "kid", 1), w.After(time.Hour)
			switch {
			case place(w) == "right":
				_, _ = timer.Get()
				return child.Get()
			case ends:
				return "", errNo
			}
			timer.Cancel()
			return said.Receive(w, 0)
		})
		run := d.start("a", 0)
		d.rewind(run, toLocate())
		d.Advance(2 * time.Hour)
		d.expect(run, "completed child <nil>")
	}
}

func TestARewindRevivesNoUnfinishedUpdate(t *testing.T) {
	for _, ends := range []bool{false, true} {
		d := newDepot(t, func(_ *depot, w *workflow.Run, _ int) (at string, _ error) {
			edit.Handle(w, nil, func(w *workflow.Run, _ string) (string, error) {
				_ = w.Await(func() bool { return at == "right" })
				return sequence("edit")(w)
			})
			_ = w.Sleep(time.Minute)
			at = place(w)
			return at, w.Sleep(time.Minute)
		})
		run, answer, done := d.start("a", 0), "=right", "at0 at1 edit2"
		d.edit(run, "x", "open")
		d.Advance(time.Minute)
		if ends {
			d.Advance(time.Minute)
			answer, done = "rejected unfinished", "at0 at1"
		}
		d.rewind(run, toLocate())
		d.Advance(time.Minute)
		d.expect(run, "completed right")
		d.edit(run, "x", answer)
		d.expectDone(done)
	}
}

func TestPatchesAndLinesBeginAgainAtTheCut(t *testing.T) {
	d := newDepot(t, func(d *depot, w *workflow.Run, _ int) (string, error) {
		located := workflow.Do(w, locate, "at")
		early := !d.down && w.Patched("early")
		w.Logger().Info("before")
		at, _ := located.Get()
		w.Logger().Info(at)
		return fmt.Sprint(early, d.down && w.Patched("old"), !d.down && w.Patched("late")), nil
	})
	run := d.start("a", 0)
	d.log.expect("before, wrong")
	d.rewind(run, toLocate())
	d.log.expect("right")
	d.expect(run, "completed false false true")
}

func TestARewindStaysWithinTheLastContinue(t *testing.T) {
	d := newDepot(t, func(_ *depot, w *workflow.Run, in int) (string, error) {
		if in == 0 {
			w.SetStatus("early ")
			_, _ = sequence("charge")(w)
			return "", workflow.Continue(w, 1)
		}
		return place(w) + place(w), nil
	})
	run := d.start("a", 0)
	d.expectNoRewind(run, workflow.Rewind{To: "Work"}, "since the run's start or its last Continue")
	d.rewind(run, toLocate())
	d.expect(run, "completed early wrongright")
	d.expectNoRewind(run, workflow.Rewind{To: "Locate", Step: new(2)}, "step 2 is no activity")
	d.expectNoRewind(run, workflow.Rewind{To: "Locate", Step: new(0)}, "step 1, the activity go.Locate, would be discarded")
	d.rewind(run, workflow.Rewind{To: "Locate", Step: new(0), ID: workflow.SameID, MayRepeat: []string{"Locate"}})
	d.expect(run, "completed early rightright")
	d.expectDone("charge0 at1 at2 at3 at1 at3")
}

func TestARewindFreesAParkedRun(t *testing.T) {
	d := newDepot(t, func(_ *depot, w *workflow.Run, _ int) (string, error) {
		if place(w) == "wrong" {
			panic("no such place")
		}
		return drain(w), nil
	})
	run := d.start("a", 0)
	d.say(run, "kept")
	d.rewind(run, toLocate())
	d.Advance(time.Hour)
	d.expect(run, "completed kept")
	d.expectStuck("")
}

func TestTimeoutAndRetentionAfterARewind(t *testing.T) {
	d := newDepot(t, func(_ *depot, w *workflow.Run, in int) (string, error) {
		if place(w) == "wrong" && in == 1 {
			return "", errNo
		}
		return said.Receive(w, 0)
	}, workflow.RunTimeout(time.Hour), workflow.Retention(time.Hour))
	open, ended := d.start("open", 0), d.start("ended", 1)
	d.Advance(50 * time.Minute)
	d.rewind(open, toLocate())
	d.rewind(ended, toLocate())
	d.Advance(59 * time.Minute)
	d.expectNoRewind(open, toLocate(), "cancelled or timed out")
	d.expect(ended, "running")
	d.Advance(time.Hour)
	d.expect(ended, "passed its timeout")
	d.Advance(time.Minute)
	_, err := ended.Rewind(t.Context(), toLocate())
	d.expectOutcome("", err, "missing")
}

func TestRunsOfEarlierLevelsCanBeRewound(t *testing.T) {
	for _, level := range []uint32{4, 5} {
		d := newDepot(t, waitingOrder)
		// Both runs have called Locate once. "open" waits for its signal, and "ended" has had it.
		open, ended := d.resume(fmt.Sprint("rewinds-level-", level), "open"), d.flow.Run(d.Harness, "ended")
		if level == 4 {
			d.expectNoRewind(open, workflow.Rewind{To: "Locate", ID: workflow.SameID}, "its id is no longer known")
		}
		d.rewind(open, toLocate())
		d.rewind(open, toLocate())
		d.say(open, "!")
		d.expect(open, "completed right!")
		d.expectDone("at0 at1")
		if level == 4 {
			d.expectNoRewind(ended, toLocate(), "whether a parent has got its outcome")
			continue
		}
		d.rewind(ended, toLocate())
		d.expect(ended, "completed right!")
	}
}

func TestARewindCanBeRepeatedSafely(t *testing.T) {
	d := newDepot(t, waitingOrder)
	run, guarded := d.start("a", 0), toLocate()
	guarded.Lifetime = d.status(run).Lifetime
	for _, want := range []string{"=", "refused changed"} {
		_, err := run.Rewind(t.Context(), guarded)
		d.expectOutcome("", err, want)
		_, err = run.Rewind(t.Context(), toLocate(), ringactor.WithRequestID("once"))
		d.must(err)
	}
	d.expectDone("at0 at1 at2")
	for range 10 {
		d.rewind(run, toLocate())
	}
	if notes := d.status(run).Notes; len(notes) != 8 {
		t.Errorf("the notes are %q", notes)
	}
	d.say(run, "!")
	successor := d.startUsing("a", 1, workflow.ReuseID())
	_, err := run.Rewind(t.Context(), toLocate())
	d.expectOutcome("", err, "missing")
	d.say(successor, "!")
	d.rewind(successor, toLocate())
}

func TestAScheduleLearnsHowARewoundRunHasEnded(t *testing.T) {
	d := newDepot(t, func(_ *depot, w *workflow.Run, _ int) (string, error) {
		_, err := workflow.Do(w, locate, "no").Get()
		return "", cmp.Or(w.Sleep(time.Minute), err)
	})
	d.must(d.flow.Schedule(t.Context(), d.Harness, "s", daily, 0))
	schedule := d.flow.Scheduled(d.Harness, "s")
	for _, age := range []time.Duration{time.Second, time.Minute} {
		d.down = true
		id, err := schedule.Trigger(t.Context())
		d.must(err)
		d.Advance(age)
		d.rewind(d.run(id), toLocate())
		d.Advance(time.Minute)
	}
	about, err := schedule.Describe(t.Context())
	if got := fmt.Sprintf("%+v", about); err != nil || strings.Count(got, "Phase:completed") != 2 || strings.Contains(got, "Phase:failed") {
		t.Errorf("the schedule is %s: %v", got, err)
	}
}
