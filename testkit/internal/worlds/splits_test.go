package worlds_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestSplits is TestDurable or TestBank while partitions split all the time. Faults are aimed at
// each step of a split. Some worlds are those of TestDisasters.
func TestSplits(t *testing.T) { testkit.Run(t, randomDurable(varySplits)) }

func varySplits(r *rand.Rand, s *testkit.Scenario) {
	if r.IntN(3) == 0 {
		varyCalls(r, s)
		shorten(r, s)
		s.Workload.Callers, s.Workload.Rate = 4*s.Workload.Callers, 15+30*r.Float64()
		s.Workload.Backups /= 4
	} else {
		varyBank(r, s)
	}
	s.Chaos.Split = s.For / time.Duration(4+r.IntN(20))
	s.Chaos.Link = time.Duration(r.IntN(3)) * s.For / 2
	if r.IntN(4) == 0 {
		varyDisaster(r, s)
	}
}

// TestDisasters loses most disks at some step of a split, and repairs, recovers or restores the cluster.
func TestDisasters(t *testing.T) {
	testkit.Run(t, testkit.Scenario{Vary: varyDisaster, Parallel: true})
}
