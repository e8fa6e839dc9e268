package worlds_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestCheckpoints is TestSplits with checkpoints that follow each other, while disks fail and lose
// their power. Half of the seeds have real files, of which a power failure leaves what was synced.
func TestCheckpoints(t *testing.T) {
	await.Medium(t)
	testkit.Run(t, randomDurable(varyCheckpoints))
}

func varyCheckpoints(r *rand.Rand, s *testkit.Scenario) {
	varySplits(r, s)
	s.For = 6 * time.Second
	s.Disk.File, s.Disk.Cache = r.IntN(2) == 0, 4<<10
	s.Chaos = testkit.Plan{
		Crash: 1200 * time.Millisecond, WriteErr: 2 * time.Second, Snapshot: time.Second, Split: 4 * time.Second,
		Damage: time.Duration(r.IntN(2)) * 3 * time.Second,
		Down:   testkit.Dist{Min: 50 * time.Millisecond, Tail: 400 * time.Millisecond, Max: 2 * time.Second},
	}
}
