package worlds_test

import (
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/raftactor"
	"github.com/hupe1980/rivven-cluster/testkit"
	"github.com/hupe1980/rivven-cluster/testkit/internal/stage"
)

const counterGroup = "counter"

// spawnCounter starts a replica of a Raft group without the partition manager, for tests that remove replicas themselves.
func spawnCounter(w *testkit.World, n *testkit.Node) {
	props, err := raftactor.Props(raftactor.Config{
		Group: counterGroup, Machine: func() consensus.Machine { return &stage.Counter{} }, Store: n.Running().Store(), Peers: n.Running().Peers(),
		SnapshotThreshold: 20, SnapshotTrailing: 5,
	})
	if err == nil {
		_, err = n.Spawn(props, counterGroup)
	}
	w.Require("the counter starts", err == nil, "node %d: %v", n.ID(), err)
}
