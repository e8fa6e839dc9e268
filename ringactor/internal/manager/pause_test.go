package manager

import (
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// pausedWorld has a kind and an untracked topic on the first nodes, all in one zone. Their moves for balance are paused.
func pausedWorld(t *testing.T, nodes, started int) *world {
	w := newWorld(t, nodes, Config{Kinds: []Kind{durableKind("cart", 12)}})
	for i, n := range w.nodes {
		if n.tags[TagZone] = "z"; i < started {
			n.start()
		}
	}
	w.run(10 * time.Millisecond)
	w.elect(w.node(1))
	w.run(10 * time.Second)
	w.ask(1, &partition.CreateTopic{Name: "t", Partitions: 12, ReplicationFactor: 3}, time.Second)
	w.pauseBalance(true)
	return w
}

func (w *world) pauseBalance(paused bool) {
	w.leader.group(fakePropose{n: w.leader, command: &metadata.SetConfig{Key: leaderrank.PauseKey, Delete: !paused}})
	w.run(time.Second)
}

func (w *world) expectReplicas(when string, id uint64, want int) {
	w.t.Helper()
	w.run(30 * time.Second)
	state, ofKind, ofTopic := w.leader.machine.State(), 0, 0
	for i := range uint32(12) {
		if slices.Contains(nodeIDs(state.KindPartition("cart", i).Replicas), id) {
			ofKind++
		}
		if slices.Contains(state.Partition("t", i).Replicas, id) {
			ofTopic++
		}
	}
	if ofKind != want || ofTopic != want {
		w.t.Errorf("%s: node %d has %d replicas of the kind and %d of the topic, want %d", when, id, ofKind, ofTopic, want)
	}
}

func TestPauseHoldsBalanceButNoDrain(t *testing.T) {
	w := pausedWorld(t, 5, 3)
	w.node(4).start()
	w.expectReplicas("after a join", 4, 0)
	if plan, ok := w.ask(1, &partition.GetPlan{}, time.Second).(*partition.Plan); !ok || len(plan.Moves) > 0 {
		t.Errorf("the plan is %v", plan)
	}
	w.leader.group(fakePropose{n: w.leader, command: &metadata.UpdateNode{NodeId: 3, Generation: 1, Drain: new(true)}})
	w.expectReplicas("after a drain", 3, 0)
	w.node(5).start()
	w.expectReplicas("after another join", 5, 0)
	w.pauseBalance(false)
	w.expectReplicas("after the pause", 5, 9)
}

func TestPauseHoldsTradesForSize(t *testing.T) {
	w := pausedWorld(t, 6, 6)
	report := &partition.ReportLoad{Processors: 1}
	before := w.leader.machine.State()
	for p := range before.KindPartitionsOf("cart") {
		if slices.Contains(nodeIDs(p.Replicas), 1) {
			report.Groups = append(report.Groups, &partition.GroupLoad{Group: before.Kind("cart").Group(p).Name(), Modulus: p.Modulus, Bytes: 1 << 30})
		}
	}
	for _, paused := range []bool{true, false} {
		w.pauseBalance(paused)
		for range 2 * tradePlans {
			w.leader.Deliver(w.leader.ring, &actors.Inbound{Peer: &actors.PeerInfo{NodeID: 2, ClusterID: "c"}, Message: report})
			w.run(10 * time.Second)
		}
		partitions := slices.Collect(w.leader.machine.State().KindPartitionsOf("cart"))
		if traded := slices.ContainsFunc(partitions, func(p *metadata.KindPartition) bool { return p.Reason == reasonSize }); traded == paused {
			t.Errorf("paused: %t, traded: %t", paused, traded)
		}
	}
}
