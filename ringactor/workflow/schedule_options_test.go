package workflow_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

func TestAScheduleTakesTimeoutAndDelay(t *testing.T) {
	r := newScheduleRig(t)
	r.body = func(w *workflow.Run, _ int) (string, error) { return sequence(w.Now().Format("2T15:04"), "9999h")(w) }
	flow := r.flow.Using(workflow.Timeout(time.Hour), workflow.Delay(time.Minute), workflow.ReuseID(), workflow.RequestID("x"))
	first := r.Now()
	r.must(flow.ScheduleWith(t.Context(), r.Harness, "s", daily, 0, workflow.Policy{Overlap: workflow.OverlapSkip}))
	r.Advance(72 * time.Hour)
	_, err := r.schedule().Backfill(t.Context(), first, r.Now())
	r.must(err)
	r.Advance(time.Hour)
	r.expectDone("1T02:01 2T02:01 3T02:01")
}

func TestAScheduleLearnsTheResultOfARetriedRun(t *testing.T) {
	r := newScheduleRig(t)
	r.body = func(w *workflow.Run, _ int) (string, error) {
		last, _ := workflow.LastResult[string](w)
		return sequence("no" + last)(w)
	}
	r.set(daily, 0)
	r.Advance(3 * time.Hour)
	r.down = false
	r.must(r.flow.Run(r.Harness, "s/2000-01-01T02:00Z").Retry(t.Context()))
	r.Advance(24 * time.Hour)
	r.expectDone("no nono")
	if recent := r.describe().Recent; len(recent) != 2 || recent[0].Phase != workflow.Completed {
		t.Errorf("the recent runs are %+v", recent)
	}
}

func TestTheInputOfAScheduleIsMeasured(t *testing.T) {
	type wide struct{ Cells [64]int }
	flow := workflow.Define("flow", func(*workflow.Run, []wide) (int, error) { return 0, nil }, workflow.ExposeOnly("Schedule"))
	r := &rig{t: t, Harness: ringactor.NewHarness(t, flow.Kind)}
	body := `{"Do":"set","Cron":"@daily","Input":[{}` + strings.Repeat(",{}", 170_000) + `]}`
	for _, name := range []protoreflect.FullName{"go.flow.Schedule", "go.workflow.runtime.Schedule"} {
		if size := r.partition("flow").Settings.Plain.Messages[name].Footprint([]byte(body)); size < 170_000*512 {
			t.Fatalf("%s counts as %d bytes", name, size)
		}
	}
	w, request := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/v1/kinds/flow/keys/s/go.workflow.runtime.Schedule", strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	ringactor.Handler(r.Harness, flow.Kind).ServeHTTP(w, request)
	if w.Code != http.StatusRequestEntityTooLarge {
		t.Errorf("got %d %.200s", w.Code, w.Body)
	}
}

func TestFurtherSpellingsOfTimes(t *testing.T) {
	for cron, want := range map[string]string{"0 2 * * 7": "Sun 02:00", "0 2 * * MON-7/2": "Sun 02:00", "0 2 * * 3,5-7": "Sat 02:00", "@every 1d": "Sun 00:00", "@every 0d12h": "Sat 12:00"} {
		r := newScheduleRig(t)
		r.set(cron, 0)
		if got := r.describe().Next.Format("Mon 15:04"); got != want {
			t.Errorf("%s is due on %s, want %s", cron, got, want)
		}
	}
	r := newScheduleRig(t)
	for _, cron := range []string{"0 2 * * 8", "0 2 * * 17", "0 2 * * 8-7", "0 2 * * 1-7/0", "@every d", "@every 1d-1h", "@every -1d", "@every 1.5d"} {
		if err := r.flow.Schedule(t.Context(), r.Harness, "s", cron, 0); !errors.Is(err, ringactor.ErrInvalid) {
			t.Errorf("%s: %v", cron, err)
		}
	}
}

// warnings counts those that a harness logs.
type warnings struct {
	*testing.T
	count int
}

func (w *warnings) Logf(format string, args ...any) {
	w.count += strings.Count(fmt.Sprintf(format, args...), "WARN")
}

func TestAStepBeyondItsFieldWarns(t *testing.T) {
	for cron, want := range map[string]int{"*/90 * * * *": 1, "TZ=Europe/Berlin 0 */36 * * *": 1, "*/60 * * * *": 0} {
		r, log := newScheduleRig(t), &warnings{T: t}
		r.Harness = ringactor.NewHarness(log, r.flow.Kind)
		r.set(cron, 0)
		if log.count != want {
			t.Errorf("%s has %d warnings, want %d", cron, log.count, want)
		}
	}
}
