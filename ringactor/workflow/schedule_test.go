package workflow_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/harness/oldstates"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/settings"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

const daily = "0 2 * * *"

// scheduleRig has a schedule named "s", whose runs return their input. Its clock begins on 1 January 2000.
type scheduleRig struct {
	*rig
	local *harness.Local // for the outages and the operators that a harness doesn't offer
}

func newScheduleRig(t *testing.T) scheduleRig {
	r := newRig(t, func(_ *workflow.Run, in int) (string, error) { return fmt.Sprint(in), nil })
	return scheduleRig{r, r.runtime()}
}

func (r scheduleRig) set(cron string, in int) {
	r.t.Helper()
	r.must(r.flow.Schedule(r.t.Context(), r.Harness, "s", cron, in))
}

func (r scheduleRig) serve(request proto.Message) proto.Message {
	r.t.Helper()
	answer, err := r.local.Serve("flow", request)
	r.must(err)
	return answer
}

func (r scheduleRig) skips() []workflow.Skip {
	r.t.Helper()
	skips, err := r.flow.Skips(r.t.Context(), r.Harness, "s")
	if !errors.Is(err, ringactor.ErrNotFound) {
		r.must(err)
	}
	return skips
}

// expectTimes compares the runs with their results, followed by the skips. Times begin with the day of January.
func (r scheduleRig) expectTimes(want string) {
	r.t.Helper()
	r.Advance(0)
	var all []string
	for status, err := range r.flow.Runs(r.t.Context(), r.Harness) {
		r.must(err)
		result, err := r.flow.Run(r.Harness, status.ID).Result(r.t.Context())
		r.must(err)
		all = append(all, strings.TrimPrefix(status.ID, "s/2000-01-")+"="+result)
	}
	for _, s := range r.skips() {
		all = append(all, fmt.Sprintf("%d %s %s-%s", s.Count, s.Reason, s.First.Format("02T15"), s.Last.Format("02T15")))
	}
	if got := strings.Join(append(all, r.Stuck()...), ", "); got != want {
		r.t.Errorf("got %q, want %q", got, want)
	}
}

// setDaily sets the schedule to daily with the input 7. An old one has only its reminder, and no timetable.
func (r scheduleRig) setDaily(isOld bool) {
	if isOld {
		oldstates.Load(r.t, r.local, "schedule-level-4")
	} else {
		r.set(daily, 7)
	}
}

func TestSettingAScheduleKeepsItsOverdueRun(t *testing.T) {
	for name, c := range map[string]struct {
		cron string
		in   int
		want string
	}{
		"unchanged":          {daily, 7, "01T02:00Z=7, 02T02:00Z=7"},
		"another input":      {daily, 8, "01T02:00Z=7, 02T02:00Z=8"},
		"another expression": {"0 1 * * *", 8, "01T02:00Z=7, 02T01:00Z=8"},
		"removed":            {"", 0, "01T02:00Z=7"},
	} {
		for _, isOld := range []bool{true, false} {
			t.Run(fmt.Sprint(name, ", old ", isOld), func(t *testing.T) {
				r := newScheduleRig(t)
				r.setDaily(isOld)
				harness.Stall(r.local, 3*time.Hour)
				r.set(c.cron, c.in)
				r.set(c.cron, c.in)
				r.Advance(24 * time.Hour)
				r.expectTimes(c.want)
			})
		}
	}
}

func TestAScheduleRunsOnceForMissedTimesAndRecordsTheOthers(t *testing.T) {
	for _, isOld := range []bool{true, false} {
		r := newScheduleRig(t)
		r.setDaily(isOld)
		harness.Stall(r.local, 98*time.Hour-time.Millisecond)
		r.Advance(time.Millisecond)
		r.expectTimes("04T02:00Z=7, 05T02:00Z=7, 3 missed 01T02-03T02")
	}
}

func TestAScheduleKeepsTheTimeThatAPauseHeld(t *testing.T) {
	r := newScheduleRig(t)
	r.set(daily, 7)
	r.serve(&protocol.SetPause{Key: "s", Paused: true})
	r.Advance(30 * time.Hour)
	r.serve(&protocol.SetPause{Key: "s"})
	r.set(daily, 7)
	r.expectTimes("02T02:00Z=7, 1 missed 01T02-01T02")
}

func TestAScheduleRecordsAStartThatConflicts(t *testing.T) {
	r := newScheduleRig(t)
	r.start("s/2000-01-01T02:00Z", 1)
	r.start("s/2000-01-02T02:00Z", 7)
	r.set(daily, 7)
	r.Advance(72 * time.Hour)
	r.expectTimes("01T02:00Z=1, 02T02:00Z=7, 03T02:00Z=7, 1 conflict 01T02-01T02")
}

func TestARemovedScheduleKeepsItsSkipsForTheRetention(t *testing.T) {
	r := newScheduleRig(t)
	r.set(daily, 7)
	harness.Stall(r.local, 30*time.Hour)
	r.set("", 0)
	r.Advance(workflow.DefaultRetention - time.Second)
	r.set("", 0)
	r.expectTimes("02T02:00Z=7, 1 missed 01T02-01T02")
	r.Advance(time.Second)
	r.expectTimes("")
}

func TestTheNameOfARemovedScheduleIsFree(t *testing.T) {
	r := newScheduleRig(t)
	r.set(daily, 7)
	harness.Stall(r.local, 30*time.Hour)
	r.set("", 0)
	r.Advance(48 * time.Hour)
	r.set(daily, 8)
	r.Advance(24 * time.Hour)
	r.expectTimes("02T02:00Z=7, 05T02:00Z=8, 1 missed 01T02-01T02")
	r.set("", 0)
	r.body = func(w *workflow.Run, _ int) (string, error) { return said.Receive(w, 0) }
	run := r.start("s", 1)
	r.Advance(2 * workflow.DefaultRetention)
	r.expect(run, "running")
}

func TestTheSkipsOfAScheduleAreBounded(t *testing.T) {
	r := newScheduleRig(t)
	r.set("* * * * *", 7)
	for range 150 {
		harness.Stall(r.local, 3*time.Minute)
		r.Advance(0)
	}
	if skips := r.skips(); len(skips) != 100 || skips[0].Count != 2*51 || skips[0].Reason != "earlier" {
		t.Fatalf("the skips are %v", skips)
	}
	harness.Stall(r.local, 50*365*24*time.Hour)
	r.Advance(0)
	if last := r.skips()[99]; last.Count != 10_000 || r.Now().Sub(last.Last) != time.Minute {
		t.Errorf("at %v the last skip is %v", r.Now(), last)
	}
}

// purge removes the work of the schedule's key, before any of that has had its turn.
func (r scheduleRig) purge() {
	r.serve(&protocol.SetPause{Key: "s", Paused: true})
	r.serve(&protocol.Purge{Key: "s"}) // one step removes all
	r.serve(&protocol.SetPause{Key: "s"})
}

func TestAPurgedScheduleRecordsWhatItLostAndGoesOn(t *testing.T) {
	for down, want := range map[time.Duration]string{time.Hour: "01T02:00Z=7", 30 * time.Hour: "03T02:00Z=7, 2 dropped 01T02-02T02"} {
		r := newScheduleRig(t)
		r.set(daily, 7)
		harness.Stall(r.local, down)
		r.purge()
		r.Advance(24 * time.Hour)
		r.expectTimes(want)
	}
}

func TestAScheduleRecordsAStartThatWasPurged(t *testing.T) {
	r := newScheduleRig(t)
	r.set(daily, 7)
	harness.Stall(r.local, 3*time.Hour)
	r.local.Request("flow", "s", settings.Named("go.flow.Schedule", []byte("{}")), nil) // a removal, whose start stays in the outbox
	r.purge()
	r.expectTimes("1 dropped 01T02-01T02")
	r.Advance(workflow.DefaultRetention)
	r.expectTimes("")
}
