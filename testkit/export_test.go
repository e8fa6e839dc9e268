package testkit

import (
	"fmt"
	"testing"
)

// Failures runs the first seeds of a scenario in parallel, and returns the reports of those that fail.
func Failures(t *testing.T, s Scenario, seeds int) (reports []string) {
	s.Parallel = true
	run := func(i int) result { return runSeed(t, uint64(i+1), s, runOptions{}) }
	for r := range inOrder(t, s.workers(), seeds, func() bool { return true }, run) {
		if r.failure != nil {
			reports = append(reports, fmt.Sprintf("seed %d: %s", r.seed, r.report))
		}
	}
	return reports
}

// Explain returns what Run prints for a seed that fails.
func Explain(t *testing.T, s Scenario, seed uint64) string {
	r := runSeed(t, seed, s, runOptions{})
	if r.failure == nil {
		t.Fatalf("seed %d passes", seed)
	}
	return explain(t, s, r)
}
