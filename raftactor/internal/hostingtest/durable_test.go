//go:build long

package hostingtest

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/logstore"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// Nothing is written after a move. All nodes lose power as soon as the old replica is deleted, and
// a bare majority of the new replicas comes back.
func TestMoveSurvivesAPowerFailure(t *testing.T) {
	for name, c := range map[string]struct {
		before    []int
		after     []int
		restarted []int
	}{
		"three replicas": {[]int{1, 2, 3}, []int{1, 2, 4}, []int{2, 3, 4}},
		"one replica":    {[]int{3}, []int{4}, []int{1, 2, 3, 4}},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, testkit.Scenario{Nodes: 4}, func(w *testkit.World, k *kinds) {
				k.want(group, c.before...)
				k.settled(group, 10*time.Second)
				must(w, 1, w.Node(3), group, "a", "1")
				k.want(group, c.after...)
				gone(w, group, 30*time.Second, 3)
				for _, n := range w.Nodes() {
					n.Crash(testkit.LoseUnsynced)
				}
				for _, id := range c.restarted {
					w.Node(id).Restart()
				}
				must(w, 1, w.Node(4), group, "a", "2")
			})
		})
	}
}

func TestDamagedReplicaIsRebuiltUnderLoad(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 3}, func(w *testkit.World, k *kinds) {
		k.want(group, 1, 2, 3)
		k.settled(group, 10*time.Second)
		n := w.Node(3)
		must(w, 1, n, group, "a", "1")
		stop := load(w, group, 10, 11)
		taken, err := consensus.Reply[*consensus.SnapshotTaken](n.Ask(actors.RaftName(group), &consensus.TakeSnapshot{}, time.Second))
		w.Require("a snapshot is taken", err == nil, "%v", err)
		n.Disk().DamageSnapshot(group, taken.GetIndex())
		n.Restart()
		must(w, 1, n, group, "a", "2")
		w.Node(1).Crash(testkit.LoseUnsynced)
		must(w, 1, n, group, "a", "3")
		stop()
		w.RunFor(4 * time.Second)
	})
}

// A replica with a committed entry that its group lacks returns after it was replaced.
func TestReplacedReplicaKeepsLostWrites(t *testing.T) {
	play(t, testkit.Scenario{Nodes: 4}, func(w *testkit.World, k *kinds) {
		k.want(group, -1, -2, 3)
		k.settled(group, 10*time.Second)
		n := leader(w, group, 10*time.Second, 3)
		must(w, 1, n, group, "a", "1")
		w.RunFor(time.Second)
		state := n.Disk().State(group)
		hard := &raftpb.HardState{Term: state.HardState.Term, Vote: state.HardState.Vote, Commit: new(state.LastIndex + 1)}
		lost := logstore.GroupWrite{Group: group, HardState: hard, Entries: []*raftpb.Entry{{Index: hard.Commit, Term: hard.Term}}}
		_, err := n.Ask(actors.NameStore, &logstore.Write{GroupWrite: lost}, time.Second)
		w.Require("the entry is written", err == nil, "%v", err)
		n.Crash(testkit.KeepPageCache)
		n.Disk().DamageSnapshot("unused", 1) // the test kit lets replicas halt only on a damaged disk
		k.want(group, 1, 2, 4)
		k.settled(group, 30*time.Second)
		n.Restart()
		w.RunFor(15 * time.Second)
		st := status(n, group)
		w.Require("the replica is kept", st.GetConflict() && n.Disk().State(group).LastIndex == hard.GetCommit(), "%v", st)
	})
}
