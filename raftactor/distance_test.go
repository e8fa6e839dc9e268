package raftactor

import (
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor/wire"
)

// farAway is the time for one way, if a round trip takes nearly a third of the default election timeout.
const farAway = 150 * time.Millisecond

func TestCandidateWaitsForDistantVotes(t *testing.T) {
	for seed := range uint64(6) {
		w := cluster(t, 700+seed, 3, patient)
		old := w.leader()
		old.set("a", "1")
		w.run(100 * time.Millisecond)
		term := old.status().GetTerm()
		first, second := w.nodes[old.id%3], w.nodes[(old.id+1)%3]
		w.filter = func(from, _ int, m proto.Message) bool { // a rival could split the votes
			step, _ := m.(*wire.Step)
			return from != second.id || !slices.ContainsFunc(step.GetMessages(), func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgPreVote })
		}
		w.refuse, w.distance = true, farAway
		old.crash()
		first.reportExit(old)
		second.reportExit(old)
		w.until("another leader", 10*time.Second, func() bool { return first.status().GetRole() == consensus.RoleLeader })
		if now := first.status().GetTerm(); now != term+1 {
			t.Errorf("seed %d: elected in term %d after %d, at %v", seed, now, term, w.Now())
		}
	}
}

// The leader's node has restarted, and answers that it doesn't lead. That takes longer than the pause between two questions.
func TestDistantAnswerOfAFormerLeaderCounts(t *testing.T) {
	w := cluster(t, 710, 3, patient)
	old := w.leader()
	old.set("a", "1")
	follower := w.nodes[old.id%3]
	w.distance = farAway
	old.crash()
	old.start(peersOf(w.nodes), patient)
	follower.reportExit(old)
	w.until("the follower gives up its leader", 3*farAway, func() bool { return follower.status().GetLeader() == nil })
}
