package testkit_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestDurable counts in durable actors while nodes crash, pause, are cut off, lose their disks, join, drain and leave.
// Backups are taken meanwhile, and some seeds end with a restore.
func TestDurable(t *testing.T) {
	testkit.Run(t, testkit.Scenario{
		Vary: func(r *rand.Rand, s *testkit.Scenario) {
			testkit.VaryCluster(r, s)
			s.Workload = testkit.Workload{Sums: 1 + r.IntN(12), Rate: 2 + 20*r.Float64(), Keys: 1 + r.IntN(20)}
			s.Chaos.Move, s.Chaos.Drain = time.Duration(r.IntN(3))*4*time.Second, time.Duration(r.IntN(3))*5*time.Second
			s.Chaos.Factor, s.Chaos.Lose = time.Duration(r.IntN(3))*4*time.Second, time.Duration(r.IntN(3))*5*time.Second
			s.Workload.Backups, s.Workload.Restore = time.Duration(r.IntN(4))*3*time.Second, r.IntN(2) == 0
		},
		Setup: func(w *testkit.World) {
			w.Eventually("all replicas agree", 60*time.Second, testkit.SameIndexes)
		},
	})
}
