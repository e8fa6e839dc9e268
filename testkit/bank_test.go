package testkit_test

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

// varyBank has short worlds with few nodes and frequent faults, so that a seed is cheap.
func varyBank(r *rand.Rand, s *testkit.Scenario) {
	varySums(r, s)
	varyTiming(r, &s.Chaos)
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
	s.Workload = testkit.Workload{
		Accounts: 1 + r.IntN(4), Rate: 1 + 4*r.Float64(),
		Backups: time.Duration(r.IntN(3)) * 1500 * time.Millisecond, Restore: r.IntN(3) == 0,
	}
	if r.IntN(4) == 0 { // among all other faults, few transfers get far
		s.Chaos = testkit.Plan{Aimed: time.Second, Transfer: time.Second, Jump: s.Chaos.Jump}
	}
}
