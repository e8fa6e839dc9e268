package worlds_test

import (
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/node"
	"github.com/hupe1980/rivven-cluster/testkit"
)

// TestClusterThatRests runs five nodes with little load through random faults: the group quiesces between two requests, so most faults meet it
// quiesced.
func TestClusterThatRests(t *testing.T) {
	testkit.Run(t, endingAtRest(testkit.Scenario{
		Nodes: 5, For: 30 * time.Second, Chaos: testkit.Mixed,
		Net: testkit.NetModel{
			Latency: testkit.Dist{Min: 200 * time.Microsecond, Tail: 300 * time.Microsecond, Max: 30 * time.Millisecond},
			Loss:    0.005,
		},
		Configure: func(_ int, cfg *node.Config) { cfg.Raft.SnapshotThreshold = 10 },
		Setup: func(w *testkit.World) {
			w.Load(3, 5, 0.5)
			w.Linearizable(testkit.KVModel)
			w.Sometimes("its leader rests", false)
			for at := time.Second; at < 30*time.Second; at += time.Second {
				w.At(at, func() {
					for _, n := range w.Nodes() {
						n.Request(metaActor, &consensus.GetStatus{}, time.Second, func(answer any, _ error) {
							st, ok := answer.(*consensus.Status)
							w.Sometimes("its leader rests", ok && st.GetQuiesced() && st.GetRole() == consensus.RoleLeader)
						})
					}
				})
			}
			w.Eventually("writes go through again", 60*time.Second, testkit.Progress(2))
			w.Eventually("all members see each other", 60*time.Second, testkit.AllSeeEachOther)
			w.Eventually("all replicas agree", 20*time.Second, testkit.SameIndexes)
		},
	}))
}
