package ringactor_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/ringactor"
)

// runOnce lets a key run an activity until it has ended, and returns the key's outcome as text.
func runOnce(t *testing.T, k *ringactor.Typed[string], a *ringactor.TypedActivity[int, int], run func(context.Context, string, int) (int, error)) (*ringactor.Harness, string) {
	t.Helper()
	begin := ringactor.Handle(k, "Begin", func(turn *ringactor.Turn, _ *string, in int) (nothing, error) {
		a.Run(turn, in)
		return nothing{}, nil
	})
	ringactor.OnResult(k, a, func(_ *ringactor.Turn, outcome *string, out int, failed *ringactor.Failure) error {
		*outcome = fmt.Sprint(out)
		if failed != nil {
			in, ok := a.Input(failed.Message)
			_, foreign := begin.Input(failed.Message)
			*outcome = fmt.Sprint(failed.Reason, " ", in, ok, foreign)
		}
		return nil
	})
	h := ringactor.NewHarness(t, k.With(a.Implement(run, ringactor.MaxAttempts(5))))
	if _, err := begin.Request(t.Context(), h, "k", 3); err != nil {
		t.Fatal(err)
	}
	h.Advance(time.Minute)
	return h, statesOf(t, h, k)
}

func TestAnAttemptContinuesFromTypedProgress(t *testing.T) {
	k, upload := ringactor.Define[string]("upload"), ringactor.DefineActivity[int, int]("Upload")
	parts, began := ringactor.DefineProgress[int](upload), ringactor.DefineEvent[string](k, "Began")
	h, outcome := runOnce(t, k, upload, func(ctx context.Context, _ string, total int) (int, error) {
		done, resumed := parts.Last(ctx)
		if done == total {
			return done, nil
		}
		return 0, errors.Join(began.Emit(ctx, fmt.Sprint(done, resumed)), parts.Save(ctx, done+1), errors.New("the connection broke"))
	})
	for e, err := range began.Watch(t.Context(), h, "k") {
		if err != nil {
			t.Fatal(err)
		}
		outcome += ", " + e.Value
	}
	if want := "{k 3} <nil>, 0 false, 1 true, 2 true"; outcome != want {
		t.Errorf("got %q, want %q", outcome, want)
	}

	err := errors.Join(parts.Save(t.Context(), 1), began.Emit(t.Context(), "x"))
	if _, ok := parts.Last(t.Context()); ok || err != nil {
		t.Errorf("outside of an activity: %v, %v", ok, err)
	}
	if err := began.Emit(t.Context(), "\xff"); !errors.Is(err, ringactor.ErrInvalid) {
		t.Errorf("an event that isn't UTF-8: %v", err)
	}
}

func TestProgressThatCannotBeStoredOrRead(t *testing.T) {
	type changed struct {
		Paid   string
		Weight bool
	}
	upload := ringactor.DefineActivity[int, int]("Upload")
	progress := ringactor.DefineProgress[basket](upload)
	ofNextVersion := ringactor.DefineProgress[changed](ringactor.DefineActivity[int, int]("Upload"))
	_, outcome := runOnce(t, ringactor.Define[string]("upload"), upload, func(ctx context.Context, _ string, _ int) (int, error) {
		if _, ok := progress.Last(ctx); !ok {
			return 0, errors.Join(progress.Save(ctx, basket{Paid: "yes", Weight: 1}), errors.New("once more"))
		}
		if got, ok := ofNextVersion.Last(ctx); ok || got != (changed{}) {
			t.Errorf("progress of another type is read as %v, %v", got, ok)
		}
		if err := progress.Save(ctx, basket{Weight: math.NaN()}); !errors.Is(err, ringactor.ErrInvalid) {
			t.Errorf("NaN: %v", err)
		}
		if err := progress.Save(ctx, basket{Paid: strings.Repeat("x", 256<<10)}); !errors.Is(err, ringactor.ErrTooLarge) {
			t.Errorf("more than 256 KiB: %v", err)
		}
		return 7, nil
	})
	if outcome != "{k 7} <nil>" {
		t.Errorf("the outcome is %s", outcome)
	}
}

func TestAFailureGivesItsInputBack(t *testing.T) {
	_, outcome := runOnce(t, ringactor.Define[string]("upload"), ringactor.DefineActivity[int, int]("Upload"), func(context.Context, string, int) (int, error) {
		return 0, ringactor.Refuse("full", "no room")
	})
	if outcome != "{k full 3 true false} <nil>" {
		t.Errorf("the outcome is %s", outcome)
	}
}

// The failure of a call to a deleted kind may carry only the type of its message.
func TestAMissingInputDiffersFromZero(t *testing.T) {
	zero := charge.Message(bill{})
	if _, ok := charge.Input(zero); !ok {
		t.Error("a zero input counts as missing")
	}
	if _, ok := charge.Input(zero.ProtoReflect().New().Interface()); ok {
		t.Error("a missing input counts as zero")
	}
}

// kindWithProgress defines the progress last, because Go may initialize a program's variables in that order.
func kindWithProgress[P any](times int) ringactor.Kind {
	upload := ringactor.DefineActivity[int, int]("Upload")
	k := ringactor.Define[int]("upload").With(upload.Implement(func(context.Context, string, int) (int, error) { return 0, nil }))
	for range times {
		ringactor.DefineProgress[P](upload)
	}
	return k
}

func TestTheTypeOfProgressIsChecked(t *testing.T) {
	file, c := filepath.Join(t.TempDir(), "upload.schema"), &complaints{T: t}
	kindWithProgress[struct{ Parts int }](1).CheckSchema(c, file)
	kindWithProgress[struct{ Chunks int }](1).CheckSchema(c, file)
	ringactor.NewHarness(c, kindWithProgress[chan int](1))
	ringactor.NewHarness(c, kindWithProgress[int](2))
	for _, want := range []string{"Upload.Progress Parts", "chan int can't be stored", "call DefineProgress only once"} {
		if !strings.Contains(c.text, want) {
			t.Errorf("%q is missing in %s", want, c.text)
		}
	}
}
