package workflow_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
)

// labelled sets the attributes "name:value" in its input. It also obeys "again", "fail" and "wait".
var labelled = workflow.Define("labelled", func(w *workflow.Run, words []string) (struct{}, error) {
	for i, word := range words {
		switch word {
		case "again":
			return struct{}{}, workflow.Continue(w, words[i+1:])
		case "fail":
			return struct{}{}, errors.New("as told")
		case "wait":
			if err := w.Sleep(24 * time.Hour); err != nil {
				return struct{}{}, err
			}
		default:
			name, value, _ := strings.Cut(word, ":")
			w.SetAttribute(name, value)
		}
	}
	return struct{}{}, nil
})

func TestRunsAreListedByPhaseTimeAndAttributes(t *testing.T) {
	ctx, h := t.Context(), ringactor.NewHarness(t, labelled.Kind)
	began := h.Now()
	for i, words := range []string{"who:ann shop:a", "who:bob fail", "who:ann again shop:b wait who:", "who:ann shop:b fail", "wait"} {
		if _, err := labelled.Start(ctx, h, fmt.Sprint(i), strings.Fields(words)); err != nil {
			t.Fatal(err)
		}
		h.Advance(time.Hour)
	}
	if err := labelled.Schedule(ctx, h, "yearly", "@yearly", nil); err != nil {
		t.Fatal(err)
	}
	expect := func(f workflow.Filter, want string) {
		t.Helper()
		listed, paged := "", ""
		for run, err := range labelled.List(ctx, h, f) {
			if listed += run.ID; err != nil {
				t.Fatal(err)
			}
		}
		for more := true; more; more = f.After != "" {
			page, err := labelled.Page(ctx, h, 2, f)
			if err != nil {
				t.Fatal(err)
			}
			for _, run := range page.Runs {
				paged += run.ID
			}
			f.After = page.Next
		}
		if listed != want || paged != want {
			t.Errorf("%+v lists %q, and its pages have %q, want %q", f, listed, paged, want)
		}
	}
	ann := map[string]string{"who": "ann"}
	expect(workflow.Filter{}, "43210")
	expect(workflow.Filter{Phase: workflow.Failed, OldestFirst: true}, "13")
	expect(workflow.Filter{Since: began.Add(time.Hour), Before: began.Add(3 * time.Hour)}, "21")
	expect(workflow.Filter{Attributes: ann}, "320")
	expect(workflow.Filter{Attributes: ann, Phase: workflow.Running}, "2")
	expect(workflow.Filter{Attributes: map[string]string{"who": "ann", "shop": "b"}, Since: began.Add(3 * time.Hour)}, "3")
	h.Advance(24 * time.Hour)
	expect(workflow.Filter{Attributes: ann}, "30")
	expect(workflow.Filter{Phase: workflow.Completed}, "420")
	if status, err := labelled.Run(h, "2").Status(ctx); err != nil || fmt.Sprint(status.Attributes) != "map[shop:b]" {
		t.Errorf("the run has %v: %v", status.Attributes, err)
	}
	h.Advance(workflow.DefaultRetention)
	expect(workflow.Filter{}, "")
}

func TestAttributesBeyondTheLimitsParkARun(t *testing.T) {
	h := ringactor.NewHarness(t, labelled.Kind)
	var most []string
	for i := range 16 {
		most = append(most, fmt.Sprintf("%064d:%s", i, strings.Repeat("\x00", 256)))
	}
	for i, c := range []struct {
		words []string
		want  workflow.Phase
	}{
		{most, workflow.Completed}, {append(most[:16:16], "one:more"), workflow.Parked},
		{[]string{":x"}, workflow.Parked}, {[]string{"a=b:x"}, workflow.Parked}, {[]string{most[0] + "x"}, workflow.Parked}, {[]string{"x" + most[0]}, workflow.Parked},
	} {
		run, err := labelled.Start(t.Context(), h, fmt.Sprint(i), c.words)
		status, failure := run.Status(t.Context())
		if err = errors.Join(err, failure); err != nil || status.Phase != c.want {
			t.Errorf("run %d is %s, want %s: %v", i, status.Phase, c.want, err)
		}
	}
}
