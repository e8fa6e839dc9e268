package worlds_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

// TestDurable uses all that durable actors offer while nodes crash, pause, are cut off, have wrong
// clocks, lose their disks, join, drain and leave. Backups are taken meanwhile, and some seeds end
// with a restore.
func TestDurable(t *testing.T) {
	testkit.Run(t, randomDurable(func(r *rand.Rand, s *testkit.Scenario) {
		varyCalls(r, s)
		inside.OfScenario(s).VaryContinents()
	}))
}

// TestSums only counts in durable actors.
func TestSums(t *testing.T) { testkit.Run(t, randomDurable(varySums)) }

func randomDurable(vary func(*rand.Rand, *testkit.Scenario)) testkit.Scenario {
	return testkit.Scenario{
		Vary: vary, Parallel: true,
		Setup: func(w *testkit.World) {
			// It comes after the workload's expectations, which stop the clients.
			w.After(0, func() { w.Eventually("all replicas agree", 60*time.Second, testkit.SameIndexes) })
		},
	}
}

func varySums(r *rand.Rand, s *testkit.Scenario) {
	testkit.VaryCluster(r, s)
	s.Workload = testkit.Workload{Sums: 1 + r.IntN(12), Rate: 2 + 20*r.Float64(), Keys: 1 + r.IntN(20)}
	s.Chaos.Move, s.Chaos.Drain = time.Duration(r.IntN(3))*4*time.Second, time.Duration(r.IntN(3))*5*time.Second
	s.Chaos.Factor, s.Chaos.Lose = time.Duration(r.IntN(3))*4*time.Second, time.Duration(r.IntN(3))*5*time.Second
	s.Workload.Backups, s.Workload.Restore = time.Duration(r.IntN(4))*3*time.Second, r.IntN(2) == 0
}

func varyCalls(r *rand.Rand, s *testkit.Scenario) {
	varySums(r, s)
	s.Workload.Callers = s.Workload.Sums
	if r.IntN(8) > 0 { // the other seeds have two kinds
		s.Workload.Sums = 0
	}
	varyTiming(r, &s.Chaos)
	if r.IntN(4) == 0 { // among all other faults, few requests get as far as a moment
		s.Chaos = testkit.Plan{Aimed: time.Second, Jump: s.Chaos.Jump}
	}
}
