package raftactor

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// patient has the default times, with which an election timeout takes 1 to 2 s.
func patient(c *Config) { c.ElectionTimeoutMin, c.HeartbeatInterval = 0, 0 }

// A leader whose process has exited is replaced long before its followers' election timeouts.
func TestLeaderThatExitedIsReplacedAtOnce(t *testing.T) {
	for name, c := range map[string]struct {
		voters int
		most   time.Duration
		write  bool // a client writes right after the exit
	}{
		"under load":       {3, 20 * time.Millisecond, true},
		"five voters":      {5, 20 * time.Millisecond, true},
		"without requests": {3, 450 * time.Millisecond, false},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range await.Scale[uint64](6, 60) {
				w := cluster(t, 600+seed, c.voters, patient)
				w.refuse = true
				old := w.leader()
				old.set("a", "1")
				w.run(time.Duration(seed) * 17 * time.Millisecond)
				old.crash()
				began := w.Now()
				follower := w.nodes[old.id%c.voters]
				if c.write {
					for committed := false; !committed; { // what was sent to the old leader has an unknown outcome
						_, committed = follower.propose("set a 2").(*consensus.Proposed)
					}
				}
				w.until("another leader", 5*time.Second, func() bool {
					leader := follower.status().GetLeader()
					return leader != nil && leader.GetReplica() != old.replica()
				})
				if took := w.Now() - began; took > c.most {
					t.Errorf("seed %d: %v, want at most %v", seed, took, c.most)
				}
			}
		})
	}
}

// Followers that learn of the exit at different times don't split their votes.
func TestLateReportsOfAnExitSplitNoVotes(t *testing.T) {
	for seed := range await.Scale[uint64](40, 800) {
		w := cluster(t, 660+seed, 3, patient)
		w.refuse = true
		old := w.leader()
		old.set("a", "1")
		w.run(time.Duration(seed) * 17 * time.Millisecond)
		term := old.status().GetTerm()
		old.crash()
		first, second := w.nodes[old.id%3], w.nodes[(old.id+1)%3]
		if seed%2 == 1 {
			first, second = second, first
		}
		first.reportExit(old)
		w.run(time.Duration(seed/2) * 100 * time.Microsecond)
		second.reportExit(old)
		w.until("another leader", 5*time.Second, func() bool {
			return first.status().GetRole() == consensus.RoleLeader || second.status().GetRole() == consensus.RoleLeader
		})
		if now := first.status().GetTerm(); now != term+1 {
			t.Errorf("seed %d: elected in term %d after %d, at %v", seed, now, term, w.Now())
		}
	}
}

// A new group has no leader that an early election could disturb.
func TestNewGroupElectsItsLeaderAtOnce(t *testing.T) {
	for seed := range uint64(10) {
		w := cluster(t, 620+seed, 3, patient)
		if w.Now() > 300*time.Millisecond {
			t.Errorf("seed %d: the first leader after %v", seed, w.Now())
		}
	}
}

// Reports about a leader that runs change nothing, even if all followers get them all the time.
func TestFalseReportsDoNotDisturbTheLeader(t *testing.T) {
	await.Medium(t)
	for name, change := range map[string]func(*Config){"active": func(c *Config) { c.QuiesceAfter = -1 }, "quiesced": func(*Config) {}} {
		t.Run(name, func(t *testing.T) {
			w := cluster(t, 640, 3, patient, change)
			leader := w.leader()
			leader.set("a", "1")
			if name == "quiesced" {
				w.quiesced()
			}
			term := leader.status().GetTerm()
			for range 5000 {
				for _, n := range w.nodes {
					if w.rng.IntN(4) > 0 {
						n.reportExit(leader)
					}
				}
				w.run(time.Millisecond)
			}
			leader.set("a", "2")
			if now := w.leader().status().GetTerm(); now != term {
				t.Errorf("term %d, then %d", term, now)
			}
		})
	}
}
