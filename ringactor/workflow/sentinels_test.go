package workflow_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

var errNo = ringactor.Refuse("no", "not at all")

func TestTheErrorsOfStepsAndRunsMatchTheirSentinel(t *testing.T) {
	r := newRig(t, nil)
	r.body = func(w *workflow.Run, in int) (string, error) {
		if in == 0 {
			return workflow.Do(w, work, "no").Get()
		}
		_, ofActivity := workflow.All(w, workflow.Do(w, work, "no"))
		_, ofChild := workflow.Start(w, r.flow, "", 0).Get()
		_, ofWait := said.Receive(w, time.Second)
		return fmt.Sprint(errors.Is(ofActivity, errNo), errors.Is(ofChild, errNo),
			errors.Is(ofChild, ringactor.Refuse("", "")), errors.Is(ofWait, ringactor.Refuse("timeout", "the bank is slow"))), nil
	}
	parent := r.start("parent", 1)
	r.Advance(time.Second)
	r.expect(parent, "completed true true false false")
	_, ofExecute := r.flow.Execute(t.Context(), r.Harness, "a", 0)
	_, ofResult := r.flow.Run(r.Harness, "a").Result(t.Context())
	if !errors.Is(ofExecute, errNo) || !errors.Is(ofResult, errNo) || workflow.ErrCancelled.Is(ringactor.Refuse("cancelled", "the order is")) {
		t.Errorf("Execute returns %#v, and Result %#v", ofExecute, ofResult)
	}
}

func TestARunUnderTheFirstRulesKeepsItsPathPastASentinel(t *testing.T) {
	r := newScheduleRig(t)
	r.body = func(w *workflow.Run, _ int) (string, error) {
		if _, err := workflow.Do(w, work, "no").Get(); errors.Is(err, errNo) {
			return "matched", nil
		}
		return "passed", w.Sleep(time.Hour)
	}
	old := r.resume("sentinel-level-4", "old") // its activity has been refused, and it sleeps
	r.Advance(time.Hour)
	r.expect(old, "completed passed")
	r.expect(r.start("new", 0), "completed matched")
}
