package worlds_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/raftactor/snapshots"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/inside"
)

var metaActor = actors.RaftName(actors.GroupMeta)

// TestCluster runs another cluster with every seed: its size, limits, load and faults are drawn. Behind the faults everybody is back and agrees, the
// cluster goes on, and what clients were told is linearizable.
func TestCluster(t *testing.T) { testkit.Run(t, endingAtRest(randomCluster())) }

// endingAtRest lets each seed check at its end that no queue, counter or timer has leaked.
func endingAtRest(s testkit.Scenario) testkit.Scenario {
	inside.EndAtRest(&s)
	return s
}

func randomCluster() testkit.Scenario {
	return testkit.Scenario{
		Parallel: true,
		Vary: func(r *rand.Rand, s *testkit.Scenario) {
			testkit.VaryCluster(r, s)
			if r.IntN(2) == 0 { // with more faults, less work gets done
				varyTiming(r, &s.Chaos)
			}
			inside.OfScenario(s).VaryContinents()
		},
		Setup: func(w *testkit.World) {
			reaches(w)
			w.Eventually("writes go through again", 30*time.Second, testkit.Progress(2))
			w.Eventually("all members see each other", 60*time.Second, testkit.AllSeeEachOther)
			w.Eventually("all replicas agree", 30*time.Second, testkit.SameIndexes)
		},
	}
}

// varyTiming adds wrong clocks, long stalls and faults at moments to some seeds.
func varyTiming(r *rand.Rand, p *testkit.Plan) {
	p.Jump = time.Duration(r.IntN(2)) * 4 * time.Second
	p.Aimed = time.Duration(r.IntN(4)) * time.Second
	if r.IntN(4) == 0 {
		p.Hang = 20 * time.Second
	}
}

// reaches names the states that the chaos must lead to now and then, or it tests less than it says.
func reaches(w *testkit.World) {
	hit := func(name string, m testkit.Match) {
		w.Sometimes(name, false)
		w.On(m, func(testkit.Event) { w.Sometimes(name, true) })
	}
	hit("a snapshot reached a follower", testkit.Match{Message: (*snapshots.Sent)(nil), Where: func(e testkit.Event) bool {
		return e.Message.(*snapshots.Sent).Err == nil
	}})
	hit("a group restored a snapshot", testkit.Match{Message: (*consensus.Restored)(nil), Where: func(e testkit.Event) bool {
		return e.Message.(*consensus.Restored).Index > 0
	}})
	hit("a member was declared dead", testkit.Match{Message: (*membership.Died)(nil)})
	hit("a member that was declared dead came back", testkit.Match{Message: (*membership.Recovered)(nil)})
	steps := func(name string, fits func(*raftpb.Message) bool) {
		hit(name, testkit.Match{Message: (*raftactor.Step)(nil), Where: func(e testkit.Event) bool {
			return slices.ContainsFunc(e.Message.(*raftactor.Step).GetMessages(), fits)
		}})
	}
	steps("a pre-vote was refused", func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgPreVoteResp && m.GetReject() })
	steps("an append did not fit the log", func(m *raftpb.Message) bool { return m.GetType() == raftpb.MsgAppResp && m.GetReject() })
}
