package testkit

import (
	"slices"
	"strings"
	"testing"

	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
)

// maxShrinkRuns bounds the runs that shrinking one failure takes.
const maxShrinkRuns = 64

// shrinker removes faults for as long as the same invariant fails.
type shrinker struct {
	t        testing.TB
	scenario Scenario
	best     result // its injected faults are the plan that it has run
	runs     int
}

// shrink returns the failing run with the fewest faults that it finds. It returns r and false if the failure
// depends on more than the faults.
func shrink(t testing.TB, s Scenario, r result) (result, bool) {
	x := &shrinker{t: t, scenario: s, best: r}
	replays := x.try(r.injected)
	if !replays {
		return r, false
	}
	if slices.ContainsFunc(r.injected, Fault.isAtBoundary) { // there may be hundreds, so guesses come first
		x.tryOnly(func(Fault) bool { return false })
		x.tryOnly(Fault.isAtBoundary)
		x.tryOnly(func(f Fault) bool { return f.isAtBoundary() || f.Kind == rollout })
		x.tryOnly(func(f Fault) bool { return !f.isAtBoundary() || slices.ContainsFunc(x.best.named, f.hits) })
	}
	x.bisect()
	return x.best, true
}

func (f Fault) isAtBoundary() bool { return f.Site != "" }

func (f Fault) hits(a boundary.Actor) bool { return strings.HasPrefix(f.Site, a.String()+": ") }

// try runs the seed with some faults, and keeps the run if it fails in the same way.
func (x *shrinker) try(faults []Fault) bool {
	x.runs++
	r := runSeed(x.t, x.best.seed, x.scenario, runOptions{faults: append([]Fault{}, faults...), vary: x.best.vary})
	if r.failure == nil || r.failure.Invariant != x.best.failure.Invariant {
		return false
	}
	r.injected = faults
	x.best = r
	return true
}

func (x *shrinker) tryOnly(keep func(Fault) bool) {
	kept := slices.DeleteFunc(slices.Clone(x.best.injected), func(f Fault) bool { return !keep(f) })
	if len(kept) < len(x.best.injected) {
		x.try(kept)
	}
}

// bisect removes ever smaller stretches of the faults (delta debugging).
func (x *shrinker) bisect() {
	for size := (len(x.best.injected) + 1) / 2; size >= 1 && x.runs < maxShrinkRuns; {
		before := len(x.best.injected)
		for at := 0; at < len(x.best.injected) && x.runs < maxShrinkRuns; {
			faults := x.best.injected
			fails := x.try(slices.Concat(faults[:at], faults[min(at+size, len(faults)):]))
			if !fails {
				at += size
			}
		}
		if size == 1 && len(x.best.injected) == before {
			return
		}
		size = (min(size, len(x.best.injected)) + 1) / 2
	}
}
