package raftactor

import (
	"strings"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
)

// restartWithoutSnapshots starts a node again whose snapshot files are lost.
func (n *node) restartWithoutSnapshots() {
	n.crash()
	n.files = snapshots.NewMemory()
	n.start(nil, small)
}

func compactedCluster(t *testing.T, seed uint64) *world {
	w := cluster(t, seed, 3, small)
	w.write(70)
	w.agree(w.nodes...)
	w.run(3 * time.Second)
	return w
}

func TestEachReplicaInTurnIsRebuilt(t *testing.T) {
	w := compactedCluster(t, 84)
	want := w.leader().machine.dump()
	for _, n := range w.nodes {
		n.restartWithoutSnapshots()
		w.until("a rebuild", 10*time.Second, func() bool { return n.metrics.of("rebuilds_total") == 1 })
		w.agree(w.nodes...)
		if s := n.status(); n.machine.dump() != want || s.GetHalted() != "" || s.GetDamaged() || n.metrics.of("halted") != 0 {
			t.Fatalf("node %d has %s: %v", n.id, n.machine.dump(), s)
		}
	}
	w.leader().crash()
	w.leader().set("a", "after")
}

// The damaged replica and a stopped one have a write that the third lacks.
func TestDamagedReplicaWaitsForAQuorum(t *testing.T) {
	w := compactedCluster(t, 85)
	leader, n, behind := w.leader(), w.followers()[0], w.followers()[1]
	w.isolate(behind)
	leader.set("a", "acknowledged")
	leader.crash()
	before := n.store.State("kv")
	n.restartWithoutSnapshots()
	w.heal()
	w.run(10 * time.Second)
	if s := n.store.State("kv"); !n.status().GetDamaged() || behind.status().GetLeader() != nil ||
		s.FirstIndex != before.FirstIndex || s.LastIndex != before.LastIndex {
		t.Fatal(w.describe())
	}
	leader.start(nil, small)
	w.agree(w.nodes...)
	if got := n.get("a"); got != "acknowledged" {
		t.Fatalf("a = %q", got)
	}
}

func TestRebuildSurvivesAKillAtAnyTime(t *testing.T) {
	w := compactedCluster(t, 86)
	n := w.followers()[0]
	for after, done := time.Duration(0), false; !done; after += syncLatency / 2 {
		n.restartWithoutSnapshots()
		w.until("the snapshot's data", 10*time.Second, func() bool {
			refs, _ := n.files.List("kv")
			return len(refs) > 0
		})
		w.run(after)
		done = n.status().GetHalted() == ""
		n.crash()
		n.start(nil, small)
		w.leader().set("a", after.String())
		w.agree(w.nodes...)
	}
}

func TestRebuildsAreLimited(t *testing.T) {
	w := compactedCluster(t, 87)
	n := w.followers()[0]
	n.crash()
	n.store.Store = &damaged{Store: n.store.Store, on: true}
	n.start(nil, small)
	for i := 0; !strings.Contains(n.status().GetHalted(), "replace the disk"); i++ {
		if i == 5000 {
			t.Fatal(w.describe())
		}
		w.leader().ask(consensus.NewPropose(text("add n")))
		w.run(syncLatency / 2 << (i % 8))
	}
	w.run(10 * time.Second)
	if got := n.metrics.of("rebuilds_total"); got != 3 || n.status().GetDamaged() {
		t.Fatalf("%d rebuilds: %v", got, n.status())
	}
}

func TestLeaderReplacesASnapshotThatItCannotSend(t *testing.T) {
	w := cluster(t, 88, 3, small)
	leader, away := w.leader(), w.followers()[0]
	away.crash()
	w.write(70)
	w.run(time.Second)
	if err := leader.files.Remove(*leader.store.State("kv").Snapshot); err != nil {
		t.Fatal(err)
	}
	away.start(nil, small)
	w.agree(w.nodes...)
}
