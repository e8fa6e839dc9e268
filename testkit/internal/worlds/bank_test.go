package worlds_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestBank moves money between durable actors under the faults of TestDurable: with messages, calls
// and activities, in cycles, with full outboxes, and through backups and restores. Watchers follow
// the events.
func TestBank(t *testing.T) { testkit.Run(t, randomDurable(varyBank)) }

// shorten gives a world few nodes, a short time and slow timers, so that a seed is cheap.
func shorten(r *rand.Rand, s *testkit.Scenario) {
	s.Nodes = []int{1, 1, 2, 2, 3, 3, 3, 3, 3, 3, 4, 5}[r.IntN(12)]
	s.For = time.Duration(7+r.IntN(5)) * time.Second
	s.Disk.File = s.Disk.File && r.IntN(4) == 0
	if s.Limits.MetadataReplicas > 0 {
		s.Limits.MetadataReplicas = s.Nodes + r.IntN(2)
	}
	configure, election := s.Configure, time.Duration(600+400*r.IntN(2))*time.Millisecond
	s.Configure = func(id int, cfg *node.Config) { // most turns would be ticks otherwise
		configure(id, cfg)
		cfg.Raft.ElectionTimeoutMin, cfg.Raft.Heartbeat = election, election*2/5
		cfg.Gossip.ProtocolPeriod = max(cfg.Gossip.ProtocolPeriod, 500*time.Millisecond)
	}
}

func varyBank(r *rand.Rand, s *testkit.Scenario) {
	varySums(r, s)
	varyTiming(r, &s.Chaos)
	shorten(r, s)
	s.Workload = testkit.Workload{
		Accounts: 1 + r.IntN(8), Rate: 4 + 8*r.Float64(),
		Backups: time.Duration(r.IntN(3)) * 1500 * time.Millisecond, Restore: r.IntN(3) == 0,
	}
	if r.IntN(4) == 0 { // among all other faults, few transfers get far
		s.Chaos = testkit.Plan{Aimed: time.Second, Transfer: time.Second, Lose: 2 * time.Second, Jump: s.Chaos.Jump}
	}
	if r.IntN(6) == 0 { // they take long
		addErrands(s)
	}
}
