package worlds_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestRestorePoints lets a cluster write restore points to a bucket that fails, among all other faults.
// Each point that is ever listed must be a whole backup, and stay so until it expires. The bucket may also
// lose objects, which must be reported and healed, and one node may have other settings. At the end, the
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
	addPoints(r, s)
}

// TestExpiryAcrossChains writes so many points that chains outgrow their snapshots and begin again. Only then are
// there objects that an older point needs and the newest one doesn't.
func TestExpiryAcrossChains(t *testing.T) {
	await.Medium(t)
	testkit.Run(t, randomDurable(varyLongChains))
}

func varyLongChains(r *rand.Rand, s *testkit.Scenario) {
	*s = testkit.Scenario{
		Nodes: 3, For: 90 * time.Second, Net: lossy,
		Chaos:    testkit.Plan{Transfer: 10 * time.Second, Crash: 30 * time.Second},
		Workload: testkit.Workload{Sums: 1, Keys: 6, Rate: 2},
	}
	addPoints(r, s)
}
