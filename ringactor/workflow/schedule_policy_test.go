package workflow_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

const everyFive = "*/5 * * * *"

func (r scheduleRig) setWith(cron string, policy workflow.Policy) {
	r.t.Helper()
	r.must(r.flow.ScheduleWith(r.t.Context(), r.Harness, "s", cron, 7, policy))
}

func (r scheduleRig) schedule() workflow.ScheduleHandle { return r.flow.Scheduled(r.Harness, "s") }

func (r scheduleRig) describe() workflow.ScheduleStatus {
	r.t.Helper()
	status, err := r.schedule().Describe(r.t.Context())
	r.must(err)
	return status
}

// holdRunsFor lets no run end before a time from now, as if a service were down. Each run takes a millisecond.
func (r scheduleRig) holdRunsFor(d time.Duration) {
	until := r.Now().Add(d)
	r.body = func(w *workflow.Run, _ int) (string, error) {
		return "", w.Sleep(max(until.Sub(w.Now()), time.Millisecond))
	}
}

// expectTally compares the number of runs by phase, of waiting times and of skips by reason. Unless the policy allows
// it, no run may have started before the previous one ended.
func (r scheduleRig) expectTally(want string) {
	r.t.Helper()
	r.Advance(0)
	status, tally := r.describe(), map[string]int{}
	var previous workflow.Status
	for run, err := range r.flow.List(r.t.Context(), r.Harness, workflow.Filter{OldestFirst: true}) {
		r.must(err)
		tally[string(run.Phase)]++
		if status.Policy.Overlap != workflow.OverlapAllow && (previous.Phase == workflow.Running || previous.Ended.After(run.Started)) {
			r.t.Errorf("%s overlaps with %s", run.ID, previous.ID)
		}
		previous = run
	}
	for range status.Waiting {
		tally["waiting"]++
	}
	for _, s := range status.Skips {
		tally[s.Reason] += s.Count
	}
	if got := fmt.Sprint(tally); got != "map["+want+"]" || len(r.Stuck()) > 0 {
		r.t.Errorf("got %s, want %s; stuck: %q", got, want, r.Stuck())
	}
}

func TestAnOutageOfEightHours(t *testing.T) {
	for policy, want := range map[workflow.Policy][2]string{
		{}:                                {"running:96", "completed:96"},
		{Overlap: workflow.OverlapSkip}:   {"overlap:95 running:1", "completed:1 overlap:95"},
		{Overlap: workflow.OverlapQueue}:  {"running:1 waiting:95", "completed:96"},
		{Overlap: workflow.OverlapLatest}: {"overlap:94 running:1 waiting:1", "completed:2 overlap:94"},
		{Overlap: workflow.OverlapCancel}: {"cancelled:95 running:1", "cancelled:95 completed:1"},

		{Overlap: workflow.OverlapQueue, MaxDelay: time.Hour}: {"late:82 running:1 waiting:13", "completed:13 late:83"},
	} {
		t.Run(fmt.Sprint("of a service ", policy), func(t *testing.T) {
			r := newScheduleRig(t)
			r.holdRunsFor(8*time.Hour + time.Minute)
			r.setWith(everyFive, policy)
			r.Advance(8 * time.Hour)
			r.expectTally(want[0])
			r.Advance(2 * time.Minute)
			r.expectTally(want[1])
			if status := r.describe(); len(status.Skips) > 1 || len(status.Open) > 0 || len(status.Recent) > 10 {
				t.Errorf("the status is %+v", status)
			}
		})
	}
	for policy, want := range map[workflow.Policy]string{
		{}:                           "completed:1 missed:95",
		{MaxDelay: time.Minute}:      "completed:1 missed:95",
		{MaxDelay: 59 * time.Second}: "late:1 missed:95",
		{Missed: workflow.MissedAll}: "completed:96",

		{Missed: workflow.MissedAll, Overlap: workflow.OverlapQueue}: "completed:96",
		{Missed: workflow.MissedAll, MaxDelay: 61 * time.Minute}:     "completed:13 late:83",
	} {
		t.Run(fmt.Sprint("of the cluster ", policy), func(t *testing.T) {
			r := newScheduleRig(t)
			r.holdRunsFor(0)
			r.setWith(everyFive, policy)
			harness.Stall(r.local, 8*time.Hour+time.Minute)
			r.setWith(everyFive, policy) // as a node does when it starts
			r.Advance(time.Minute)
			r.expectTally(want)
		})
	}
}

func TestAScheduleRunsAtIntervalsBelowAMinute(t *testing.T) {
	r := newScheduleRig(t)
	r.Advance(500 * time.Millisecond)
	r.set("@every 2s", 7)
	r.Advance(4 * time.Second)
	r.set("@every 2s", 7)
	harness.Stall(r.local, 6*time.Second)
	r.Advance(2 * time.Second)
	r.expectTimes("01T00:00:02Z=7, 01T00:00:04Z=7, 01T00:00:10Z=7, 01T00:00:12Z=7, 2 missed 01T00-01T00")
}

func TestSchedulesAreListedAndDescribed(t *testing.T) {
	r := newScheduleRig(t)
	r.body = func(w *workflow.Run, _ int) (string, error) { return "", w.Sleep(11 * time.Minute) }
	r.setWith(everyFive, workflow.Policy{Overlap: workflow.OverlapQueue})
	for _, set := range [][2]string{{"z", daily}, {"gone", daily}, {"a", daily}, {"gone", ""}} {
		r.must(r.flow.Schedule(t.Context(), r.Harness, set[0], set[1], 1))
	}
	r.Advance(17 * time.Minute)
	var names []string
	for s, err := range r.flow.Schedules(t.Context(), r.Harness) {
		r.must(err)
		names = append(names, s.Name+s.Next.Format(" 15:04"))
	}
	s := r.describe()
	got := strings.ReplaceAll(fmt.Sprint(names, s.Recent, s.Open, s.Waiting), "2000-01-01T", "")
	if want := "[a 02:00 s 00:20 z 02:00] [{s/00:05Z completed <nil>}] [s/00:10Z] [s/00:15Z]"; got != want || s.Cron != everyFive {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestAPausedScheduleRecordsItsTimes(t *testing.T) {
	r := newScheduleRig(t)
	r.holdRunsFor(12 * time.Minute)
	r.setWith(everyFive, workflow.Policy{Overlap: workflow.OverlapQueue})
	r.Advance(11 * time.Minute)
	r.must(r.schedule().Pause(t.Context(), "migration"))
	r.setWith(everyFive, workflow.Policy{Overlap: workflow.OverlapQueue, Missed: workflow.MissedAll})
	r.Advance(time.Hour)
	r.expectTally("completed:1 paused:12 waiting:1")
	if s := r.describe(); !s.Paused || s.Note != "migration" {
		t.Errorf("the status is %+v", s)
	}
	harness.Stall(r.local, 10*time.Minute)
	r.must(r.schedule().Resume(t.Context()))
	r.Advance(5 * time.Minute)
	r.expectTally("completed:3 paused:14")
}

func TestATriggerStartsOneRun(t *testing.T) {
	r := newScheduleRig(t)
	r.holdRunsFor(12 * time.Minute)
	r.setWith(everyFive, workflow.Policy{Overlap: workflow.OverlapCancel, MaxDelay: time.Minute})
	r.must(r.schedule().Pause(t.Context(), ""))
	var ids []string
	for _, request := range []string{"a", "a", "b"} {
		id, err := r.schedule().Trigger(t.Context(), ringactor.WithRequestID(request))
		r.must(err)
		ids = append(ids, strings.TrimPrefix(id, "s/2000-01-01T00:00:"))
	}
	if !slices.Equal(ids, []string{"00.000Z", "00.000Z", "00.001Z"}) {
		t.Errorf("the ids are %q", ids)
	}
	r.expectTally("running:1 waiting:1")
	r.must(r.schedule().Resume(t.Context()))
	r.Advance(13 * time.Minute)
	r.expectTally("completed:2 late:2")
}

func TestABackfillMakesUpForSkips(t *testing.T) {
	r := newScheduleRig(t)
	r.setWith(daily, workflow.Policy{Overlap: workflow.OverlapSkip})
	harness.Stall(r.local, 60*time.Hour)
	r.set(daily, 8)
	for last, want := range map[time.Time]int{r.skips()[0].Last: 2, r.Now().AddDate(1, 0, 0): 3} {
		if count, err := r.schedule().Backfill(t.Context(), r.skips()[0].First, last); err != nil || count != want {
			t.Errorf("%d times until %v: %v", count, last, err)
		}
	}
	r.expectTimes("01T02:00Z=8, 02T02:00Z=8, 03T02:00Z=7, 2 missed 01T02-02T02")
}

func TestAScheduledRunGetsTheLastResult(t *testing.T) {
	r := newScheduleRig(t)
	r.body = func(w *workflow.Run, in int) (string, error) {
		if in > 0 {
			return "", workflow.Continue(w, 0)
		}
		last, err := workflow.LastResult[string](w)
		switch w.Due().Day() {
		case 2:
			return "", ringactor.Refuse("closed", "not today")
		case 5:
			return strings.Repeat("x", 64<<10), nil
		}
		return fmt.Sprint(last, ringactor.RefusalReason(err), ringactor.RefusalReason(w.LastError()), w.Due().Day()), nil
	}
	r.set(daily, 7)
	began := r.Now()
	r.Advance(72 * time.Hour)
	_, err := r.schedule().Backfill(t.Context(), began.Add(-24*time.Hour), began)
	r.must(err)
	r.Advance(72 * time.Hour)
	r.expect(r.flow.Run(r.Harness, "s/2000-01-04T02:00Z"), "completed no_result1closed34 ")
	r.expect(r.flow.Run(r.Harness, "s/2000-01-06T02:00Z"), "completed bad_result6 ")
	r.expect(r.start("by hand", 0), "completed no_result1 ")
}

func TestAPurgeLetsNoRunsOverlap(t *testing.T) {
	for _, key := range []string{"s", "s/2000-01-01T00:05Z", ""} {
		r := newScheduleRig(t)
		r.body = func(w *workflow.Run, _ int) (string, error) { return said.Receive(w, 0) }
		r.setWith(everyFive, workflow.Policy{Overlap: workflow.OverlapQueue})
		r.Advance(11 * time.Minute)
		r.serve(&protocol.SetPause{Key: key, Paused: true})
		r.serve(&protocol.Purge{Key: key})
		r.serve(&protocol.SetPause{Key: key})
		r.Advance(5 * time.Minute)
		r.expectTally("running:1 waiting:2")
		r.say(r.flow.Run(r.Harness, "s/2000-01-01T00:05Z"), "done")
		r.expectTally("completed:1 running:1 waiting:1")
		r.set("", 0)
		r.setWith(everyFive, workflow.Policy{Overlap: workflow.OverlapSkip})
		r.Advance(5 * time.Minute)
		r.expectTally("completed:1 overlap:1 removed:1 running:1")
	}
}

func TestTheQueueOfAScheduleIsBounded(t *testing.T) {
	r := newScheduleRig(t)
	r.holdRunsFor(2 * time.Hour)
	r.setWith("@every 1s", workflow.Policy{Overlap: workflow.OverlapQueue, Missed: workflow.MissedAll})
	harness.Stall(r.local, time.Hour)
	r.expectTally("full:2600 running:1 waiting:999")
	_, tooMany := r.schedule().Backfill(t.Context(), r.Now().Add(-1000*time.Second), r.Now())
	_, err := r.schedule().Backfill(t.Context(), r.Now().Add(-999*time.Second), r.Now())
	r.must(err)
	if _, err = r.schedule().Trigger(t.Context()); ringactor.RefusalReason(err) != "too_large" || ringactor.RefusalReason(tooMany) != "too_large" {
		t.Errorf("beyond the limit: %v, and %v", tooMany, err)
	}
	r.expectTally("full:2600 running:1 waiting:1999")
}

func TestAScheduleStartsMoreRunsThanItFollows(t *testing.T) {
	await.Medium(t)
	r := newScheduleRig(t)
	r.holdRunsFor(time.Hour)
	r.setWith("@every 1s", workflow.Policy{Missed: workflow.MissedAll})
	harness.Stall(r.local, 250*time.Second)
	r.expectTally("running:250")
	if open := r.describe().Open; len(open) != 100 {
		t.Errorf("it follows %d runs", len(open))
	}
}

func TestABackfillOfLargeInputsFitsIntoItsTurns(t *testing.T) {
	await.Medium(t)
	flow := workflow.Define("large", func(_ *workflow.Run, in string) (string, error) { return in[:64<<10-2], nil })
	h := ringactor.NewHarness(t, flow.Kind)
	err := flow.Schedule(t.Context(), h, "s", daily, strings.Repeat("x", 512<<10-2))
	_, backfill := flow.Scheduled(h, "s").Backfill(t.Context(), h.Now().AddDate(0, 0, -9), h.Now())
	status, describe := flow.Scheduled(h, "s").Describe(t.Context())
	if err = errors.Join(err, backfill, describe); err != nil || len(status.Recent) != 9 {
		t.Errorf("the status is %+v: %v", status, err)
	}
}

func TestAScheduleRefusesWhatItCannotDo(t *testing.T) {
	r := newScheduleRig(t)
	r.set(daily, 7)
	r.start("run", 1)
	refused := func(err, want error, cause string) {
		t.Helper()
		if !errors.Is(err, want) || !strings.Contains(err.Error(), cause) {
			t.Errorf("got %v, want %v with %q", err, want, cause)
		}
	}
	for _, cron := range []string{"@every", "@every 0s", "@every -1s", "@every 1500ms", "@every day"} {
		refused(r.flow.Schedule(t.Context(), r.Harness, "s", cron, 8), ringactor.ErrInvalid, "whole seconds")
	}
	for cause, policy := range map[string]workflow.Policy{
		"never": {Overlap: "never"}, "some": {Missed: "some"}, "-1s": {MaxDelay: -time.Second}, "only one": {Missed: workflow.MissedAll, Overlap: workflow.OverlapSkip},
	} {
		refused(r.flow.ScheduleWith(t.Context(), r.Harness, "s", daily, 8, policy), ringactor.ErrInvalid, cause)
	}
	for _, first := range []time.Time{{}, r.Now().Add(time.Hour)} {
		_, err := r.schedule().Backfill(t.Context(), first, r.Now())
		refused(err, ringactor.ErrInvalid, "a backfill")
	}
	for _, name := range []string{"none", "run"} {
		refused(r.flow.Scheduled(r.Harness, name).Pause(t.Context(), ""), ringactor.ErrNotFound, "no schedule")
	}
	r.Advance(3 * time.Hour)
	r.expectTimes("run=1, 01T02:00Z=7")
}

func TestAScheduleGoesOnWhenItsOpenRunIsDeleted(t *testing.T) {
	r := newScheduleRig(t)
	r.holdRunsFor(time.Hour)
	r.setWith(everyFive, workflow.Policy{Overlap: workflow.OverlapQueue})
	r.Advance(11 * time.Minute)
	r.local.Request("flow", "", consensus.Pack(&protocol.DeleteKey{Key: "s/2000-01-01T00:05Z"}), nil)
	r.expectTally("running:1")
}

func TestARunDoesNotOverlapWithAnAttemptThatWasGivenUp(t *testing.T) {
	for _, overlap := range []workflow.Overlap{workflow.OverlapSkip, workflow.OverlapQueue, workflow.OverlapLatest, workflow.OverlapCancel} {
		for _, how := range []string{"cancel", "kill", "timeout", "child", "purge"} {
			t.Run(fmt.Sprint(overlap, " ", how), func(t *testing.T) {
				var first string
				d := newDesk(t, func(d *desk, w *workflow.Run, in int) (string, error) {
					switch {
					case w.ID() != first && in == 0:
						return sequence("next")(w)
					case how == "child" && in == 0:
						return workflow.Start(w, d.flow, "", 1).Get()
					case how == "timeout":
						return workflow.Do(w, work, "slow", ringactor.Timeout(time.Second)).Get()
					}
					return sequence("slow")(w)
				})
				first = "s/" + d.Now().UTC().Add(4*time.Second).Format(time.RFC3339)
				d.must(d.flow.ScheduleWith(t.Context(), d.Harness, "s", "@every 4s", 0, workflow.Policy{Overlap: overlap}))
				d.Advance(6 * time.Second)
				if how == "kill" {
					d.must(d.run(first).Kill(t.Context()))
				} else if overlap != workflow.OverlapCancel {
					d.must(d.run(first).Cancel(t.Context()))
				}
				d.Advance(3 * time.Second)
				if how == "purge" {
					d.purgeRuns("s")
				}
				d.Advance(8 * time.Second)
				if got := strings.Join(d.done, " "); !strings.HasPrefix(got, "slow next") {
					t.Errorf("the activities have ended in the order %q", got)
				}
				d.expectStuck("")
			})
		}
	}
}
