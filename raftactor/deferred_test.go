package raftactor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
)

// busyCluster returns three voters right after many writes. The leader holds back entries for the follower spare.
func busyCluster(t *testing.T, seed uint64) (w *world, leader, needed, spare *node) {
	t.Helper()
	w = cluster(t, seed, 3, patient)
	leader, needed, spare = w.leader(), w.followers()[0], w.followers()[1]
	for range 100 {
		leader.set("a", "1")
		if needed.status().GetLastIndex() < spare.status().GetLastIndex() {
			needed, spare = spare, needed
		}
		if needed.status().GetLastIndex() > spare.status().GetLastIndex()+5 {
			return w, leader, needed, spare
		}
	}
	t.Fatal("the leader defers no appends")
	return nil, nil, nil, nil
}

func TestBusyGroupSyncsOnAQuorumAndCatchesUpAfterwards(t *testing.T) {
	const values = 300
	w, leader, needed, spare := busyCluster(t, 1)
	before := needed.store.syncs + spare.store.syncs
	w.write(values)
	if syncs := needed.store.syncs + spare.store.syncs - before; syncs < values || syncs > values*5/4 {
		t.Errorf("the followers synced %d times for %d values", syncs, values)
	}
	last := leader.status().GetApplied()
	w.until("followers that have applied all", 6*time.Millisecond, func() bool {
		return needed.status().GetApplied() == last && spare.status().GetApplied() == last
	})
}

func TestSpareFollowerReplacesOneThatFails(t *testing.T) {
	w, leader, needed, _ := busyCluster(t, 2)
	needed.crash()
	for i := range 100 {
		began, most := w.Now(), syncLatency+4*netLatency // one write and the longest round trip
		if i == 0 {
			most = 6 * time.Millisecond
		}
		if leader.set("a", "2"); w.Now()-began > most {
			t.Fatalf("write %d took %v, want at most %v", i, w.Now()-began, most)
		}
	}
	if overdue := leader.metrics.of("commits_overdue_total"); overdue != 1 {
		t.Errorf("%d overdue commits, want 1", overdue)
	}
}

func TestSpareFollowerReplacesOneThatIsSlower(t *testing.T) {
	w, _, needed, spare := busyCluster(t, 3)
	needed.store.delay = 2 * syncLatency
	w.write(40)
	slow, fast := needed.store.syncs, spare.store.syncs
	w.write(100)
	if slow, fast = needed.store.syncs-slow, spare.store.syncs-fast; slow > 20 || fast < 100 {
		t.Errorf("the slow follower synced %d times, the fast one %d times", slow, fast)
	}
}

// The spare follower can't win the election, so the other one doesn't wait for it.
func TestFailoverOfABusyGroup(t *testing.T) {
	for seed := range await.Scale[uint64](4, 40) {
		w, leader, needed, spare := busyCluster(t, 100+seed)
		w.refuse = true
		leader.crash()
		spare.reportExit(leader)
		w.until("another leader", 20*time.Millisecond, func() bool { return needed.status().GetRole() == consensus.RoleLeader })
		needed.set("a", "2")
		w.agree(needed, spare)
	}
}

// Each fault comes while the group is busy, which is rare in other simulations.
func TestBusyGroupUnderFaults(t *testing.T) {
	for seed := range await.Scale[uint64](3, 12) {
		w := cluster(t, 200+seed, 3+int(seed%3), patient)
		w.filter = func(int, int, proto.Message) bool { return w.rng.IntN(100) > 0 }
		var acknowledged []string
		for round := range 12 {
			leader, victim, at := w.leader(), w.nodes[w.rng.IntN(len(w.nodes))], 15+w.rng.IntN(30)
			for i := range 60 {
				if i == at {
					[]func(){
						func() { victim.crash(); victim.start(nil, patient) },
						func() { w.isolate(victim) },
						func() { victim.store.delay = time.Duration(1+w.rng.IntN(20)) * syncLatency },
						func() { leader.ask(&consensus.TransferLeadership{ToReplica: victim.replica()}) },
					}[w.rng.IntN(4)]()
				}
				key := fmt.Sprintf("k%02d-%02d", round, i)
				a := leader.ask(consensus.NewPropose(text("set %s v", key)))
				w.runUntil(3*time.Second, func() bool { return a.got != nil })
				if _, ok := a.got.(*consensus.Proposed); !ok {
					break
				}
				acknowledged = append(acknowledged, key)
			}
			w.heal()
		}
		w.filter = nil
		w.leader().set("a", "1")
		w.agree(w.nodes...)
		if len(acknowledged) < 300 {
			t.Errorf("seed %d: only %d writes were acknowledged", seed, len(acknowledged))
		}
		state := w.leader().machine.dump()
		for _, key := range acknowledged {
			if !strings.Contains(state, key) {
				t.Fatalf("seed %d: %s was acknowledged and is lost", seed, key)
			}
		}
	}
}
