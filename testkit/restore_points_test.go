package testkit_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestRestorePoints lets a cluster write restore points to a bucket that fails, among all other faults.
// Each point that is ever listed must be a whole backup, and stay so until it expires. At the end, the
// cluster is destroyed and restored from one of them.
func TestRestorePoints(t *testing.T) {
	testkit.Run(t, randomDurable(varyPoints))
}

func varyPoints(r *rand.Rand, s *testkit.Scenario) {
	[]func(*rand.Rand, *testkit.Scenario){varyBank, varyBank, varyCalls, varyTransactions}[r.IntN(4)](r, s)
	if s.Chaos.Split == 0 && r.IntN(2) == 0 {
		s.Chaos.Split = s.For / 4
	}
	if r.IntN(3) == 0 { // among all other faults, few points find a majority of every group
		s.Chaos = testkit.Plan{Transfer: 2 * time.Second, Split: s.Chaos.Split, Jump: s.Chaos.Jump}
	}
	testkit.AddPoints(r, s)
}
