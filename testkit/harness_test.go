package testkit_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/ringactor"
	"github.com/hupe1980/rivven-cluster/ringactor/workflow"
	"github.com/hupe1980/rivven-cluster/testkit"
)

func TestFakesTakeVirtualTimeInAHarness(t *testing.T) {
	var h *ringactor.Harness
	var ends []string
	nap := ringactor.DefineActivity[int, bool]("Nap")
	naps := workflow.Define("naps", func(w *workflow.Run, minutes int) (bool, error) { return workflow.Do(w, nap, minutes).Get() })
	kind := naps.With(nap.Implement(func(ctx context.Context, _ string, minutes int) (bool, error) {
		err := testkit.Sleep(ctx, time.Duration(minutes)*time.Minute)
		ends = append(ends, fmt.Sprint(minutes, h.Now().UTC().Format(" at 2006 15:04 "), err))
		return true, err
	}, ringactor.AttemptTimeout(time.Hour), ringactor.MaxAttempts(1), ringactor.Concurrency(3)))
	t.Run("naps", func(t *testing.T) {
		h = ringactor.NewHarnessWith(t, ringactor.HarnessOptions{Start: time.Date(2031, 5, 1, 9, 0, 0, 0, time.UTC)}, kind)
		for _, minutes := range []int{10, 50, 90, 5} {
			_, _ = naps.Start(t.Context(), h, fmt.Sprint(minutes), minutes)
		}
		h.Advance(20 * time.Minute)
		rested, err := naps.Run(h, "5").Result(t.Context())
		if err = errors.Join(err, naps.Run(h, "50").Cancel(t.Context())); !rested || err != nil {
			t.Errorf("got %v, %v", rested, err)
		}
		h.Advance(100 * time.Minute)
		_, _ = naps.Start(t.Context(), h, "outlasts the test", 1)
	})
	want := []string{
		"10 at 2031 09:10 <nil>", "5 at 2031 09:15 <nil>", "50 at 2031 09:20 context canceled",
		"90 at 2031 10:00 context deadline exceeded", "1 at 2031 11:00 context canceled",
	}
	if !slices.Equal(ends, want) {
		t.Errorf("the naps end as %q, want %q", ends, want)
	}
}

func TestHarnessWithFaultsFindsBugs(t *testing.T) {
	kiosks := []kiosk{notIdempotent, correctKiosk, noCompensation, retryWithoutID}
	for _, k := range await.Scale(kiosks[:1], kiosks) {
		const count = 100
		ctx, provider, orders := t.Context(), newFakeProvider(), k.orders(1)
		h := ringactor.NewHarnessWith(t, ringactor.HarnessOptions{Faults: 0.05, Seed: 1}, k.kinds(1, provider)...)
		for i := range count {
			id := fmt.Sprint(i)
			_, _ = orders.Start(ctx, h, id, nil)
			if k == retryWithoutID {
				id = ""
			}
			for err := ringactor.ErrUnavailable; err != nil; {
				_, err = kioskAdd.Request(ctx, h, "ann", 1, ringactor.WithRequestID(id))
			}
		}
		h.Advance(time.Hour)
		h.Heal()
		balance, err := kioskAdd.Request(ctx, h, "ann", 0)
		isRight := err == nil && balance == count && len(h.Stuck()) == 0
		for run, err := range orders.Runs(ctx, h) {
			charges := provider.charges[run.ID]
			isRight = isRight && err == nil && (run.Phase == workflow.Completed && charges == 1 || run.Phase == workflow.Failed && charges == 0)
		}
		if isRight != (k == correctKiosk) {
			t.Errorf("%s: the result is right: %v", k, isRight)
		}
	}
}
