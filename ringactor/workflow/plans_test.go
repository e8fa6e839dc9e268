package workflow_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// post sends an operator's message to the run "a", and returns the answer. fields is a JSON object without its braces.
func (d *depot) post(message, fields, want string) []byte {
	d.t.Helper()
	w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/v1/kinds/flow/keys/a/"+message, strings.NewReader("{"+fields+"}"))
	r.Header.Set("Content-Type", "application/json")
	ringactor.HandlerForOperators(d.Harness, d.flow.Kind).ServeHTTP(w, r)
	if !strings.Contains(w.Body.String(), want) {
		d.t.Errorf("%s {%.200s}: got %d %s, want %s", message, fields, w.Code, w.Body, want)
	}
	return w.Body.Bytes()
}

// plan previews an action, and returns the fields of its line.
func (d *depot) plan(id, action, want string) string {
	d.t.Helper()
	var preview struct{ Guard, Reason string }
	before := d.stored()
	d.must(json.Unmarshal(d.post("_Plan", action, want), &preview))
	d.expectStored(before)
	if (preview.Guard == "") == (preview.Reason == "") {
		d.t.Errorf("got %+v, want either a guard or a reason", preview)
	}
	return fmt.Sprintf(`%s, "Plan": %q, "Guard": %q`, action, id, preview.Guard)
}

const (
	planToRewind = `"Action": "rewind", "Rewind": {"To": "Locate", "ID": "new", "MayRepeat": ["counter.Count"]}`
	planToSignal = `"Action": "signal", "Signal": "Said", "Value": "x"`
	planToRetry  = `"Action": "retry"`
	planToCancel = `"Action": "cancel"`
	planToKill   = `"Action": "kill"`

	appliedNow, appliedBefore = `"Repeated":false`, `"Repeated":true`
)

// relocating locates once more after each signal, and continues after every second signal.
func relocating(_ *depot, w *workflow.Run, _ int) (string, error) {
	for range 2 {
		place(w)
		if _, err := said.Receive(w, 0); err != nil {
			return "", err
		}
	}
	return "", workflow.Continue(w, 0)
}

func TestALineTakesEffectOnce(t *testing.T) {
	failing := func(_ *depot, w *workflow.Run, _ int) (string, error) { return sequence("no")(w) }
	undoing := func(_ *depot, w *workflow.Run, _ int) (string, error) {
		undoWith(w, "no")
		return "", errNo
	}
	for _, c := range []struct {
		f                                     func(*depot, *workflow.Run, int) (string, error)
		action, message, summary, phase, done string
	}{
		{abortingOrder, planToRewind, "_Rewind", "(refused) runs again with a new id; the call go.counter.Count may come again, as a second effect", "failed", "charge0 no1 no2"},
		{failing, planToRetry, "Retry", "failed steps are repeated", "failed", "no0 no1"},
		{undoing, planToRetry, "Retry", "failed compensations are repeated", "failed", "no0 no1"},
		{undoing, planToKill, "Kill", "compensation is given up", "failed", "no0"},
		{relocating, planToSignal, "Said", "gets the signal Said", "running", "at0 at1"},
		{relocating, planToCancel, "Cancel", "asked to end", "cancelled", "at0"},
		{relocating, planToKill, "Kill", "end at once", "killed", "at0"},
	} {
		d := newDepot(t, c.f)
		run := d.start("a", 0)
		line := d.plan("p", c.action, c.summary)
		d.post("_Apply_"+c.message, line, appliedNow)
		d.Advance(2 * time.Hour)
		d.post("_Apply_"+c.message, line, appliedBefore)
		d.expect(run, c.phase)
		d.expectDone(c.done)
		if !slices.Contains(d.hooked, strings.TrimPrefix(c.message, "_")) {
			t.Errorf("the hook has seen %q, but no %s", d.hooked, c.message)
		}
	}
}

func TestALineThatNoLongerFitsIsRefused(t *testing.T) {
	d := newDepot(t, relocating)
	d.plan("p", planToKill, `"Reason":"gone"`)
	run := d.start("a", 0)
	d.plan("p", planToRetry, `"Reason":"not_retryable"`)
	d.plan("p", planToKill+`, "Attributes": {"a": "b"}`, `"Reason":"changed"`)
	d.plan("p", strings.Replace(planToSignal, "x", strings.Repeat("x", 600<<10), 1), `"Reason":"too_large"`)
	d.plan("p", `"Action": "rewind", "Rewind": {"To": "Locate"}`, `"Summary":"the activity go.Locate has succeeded`)

	line := d.plan("p", planToRewind, "")
	d.say(run, "x")
	d.post("_Apply__Rewind", line, "another step")

	line = d.plan("p", planToKill, "")
	d.post("_Apply__Rewind", d.plan("q", planToRewind, ""), appliedNow)
	d.expectNote(run, "with the plan q")
	d.post("_Apply_Kill", line, "retried or rewound")

	line, filtered := d.plan("p", planToKill, ""), d.plan("p", planToKill+`, "Phase": "running"`, "")
	d.must(run.Cancel(t.Context()))
	d.post("_Apply_Kill", line, `"ended"`)
	d.post("_Apply_Kill", filtered, "no longer matches the filter")
	successor := d.startUsing("a", 0, workflow.ReuseID())
	d.post("_Apply_Kill", line, `"gone"`)
	d.expect(successor, "running")
}

func TestAPlanRetriesAParkedRunOnlyAfterTheFix(t *testing.T) {
	d := newDepot(t, func(d *depot, w *workflow.Run, _ int) (string, error) {
		if d.down {
			panic("a bug")
		}
		return sequence("1h")(w)
	})
	run := d.start("a", 0)
	d.plan("p", planToRetry, "would stay parked")
	d.down = false
	d.post("_Apply_Retry", d.plan("p", planToRetry, "is replayed"), appliedNow)
	d.purgeRuns("a")
	d.post("_Apply_Retry", d.plan("q", planToRetry, "purged work"), appliedNow)
	d.Advance(time.Hour)
	d.expect(run, "completed")
}

func TestAForgottenPlanNeverTakesEffectAgain(t *testing.T) {
	d := newDepot(t, relocating)
	d.start("a", 0)
	first := d.plan("first", planToSignal, "")
	d.post("_Apply_Said", first, appliedNow)
	for i := range 32 {
		d.post("_Apply_Said", first, appliedBefore)
		d.post("_Apply_Said", d.plan(fmt.Sprint(i), planToSignal, ""), appliedNow)
	}
	d.post("_Apply_Said", first, "no longer knows")
	if len(d.done) != 34 {
		t.Errorf("the run has read %d signals, want 33", len(d.done)-1)
	}
}

func TestAMalformedLineIsInvalid(t *testing.T) {
	d := newDepot(t, relocating)
	d.start("a", 0)
	before := d.stored()
	for _, c := range [][2]string{
		{"_Plan", `"Action": "erase"`},
		{"_Plan", `"Action": "rewind"`},
		{"_Plan", `"Action": "signal", "Signal": "Edit"`},
		{"_Plan", `"Action": "signal", "Signal": "Said", "Value": 7`},
		{"_Rewind", `"To": "Locate", "Repeat": []`},
		{"_Apply_Kill", planToKill + `, "Plan": "p"`},
		{"_Apply_Kill", d.plan("", planToKill, "")},
		{"_Apply_Kill", d.plan(strings.Repeat("p", 65), planToKill, "")},
		{"_Apply_Cancel", d.plan("p", planToKill, "")},
	} {
		d.post(c[0], c[1], `"code":"invalid`)
	}
	d.expectStored(before)
}

func TestAnAppMayHaveASignalNamedRewind(t *testing.T) {
	d := newDepot(t, waitingOrder, workflow.Signals(workflow.DefineSignal[int]("Rewind")))
	run := d.start("a", 0)
	d.post("_Apply_Rewind", d.plan("p", `"Action": "signal", "Signal": "Rewind"`, ""), appliedNow)
	d.post("_Rewind", `"To": "Locate", "ID": "same"`, `"Signals":1`)
	d.expectUnread(run, "map[Rewind:1]")
}

func TestAnErasedRunKeepsNothingOfItsRewinds(t *testing.T) {
	d := newDepot(t, waitingOrder)
	run := d.start("a", 0)
	d.say(run, "!")
	d.rewind(run, toLocate())
	line := d.plan("p", planToRewind, "")
	d.must(d.flow.Erase(t.Context(), d.Harness, "a"))
	d.post("_Apply__Rewind", line, `"gone"`)
	d.plan("p", planToRetry, `"Reason":"gone"`)
	d.expectNoRewind(run, toLocate(), "the run is erased")
	if left := d.stored(); strings.Contains(left, "wrong") {
		t.Errorf("the old result is still in %s", left)
	}
}
