package manager

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/leaderrank"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func TestPreferredZones(t *testing.T) {
	w := newWorld(t, 6, Config{Kinds: []Kind{durableKind("cart", 24)}})
	first := w.node(1)
	for _, n := range w.nodes {
		n.start()
	}
	w.run(10 * time.Millisecond)
	w.elect(first)
	w.run(10 * time.Second)
	w.ask(1, &partition.CreateTopic{Name: "t", Partitions: 24, ReplicationFactor: 3}, time.Second)
	prefer := func(target leaderrank.Target, zone string) {
		first.group(fakePropose{n: first, command: &metadata.SetConfig{Key: target.Key(), Value: []byte(zone), Delete: zone == ""}})
	}
	expect := func(when string, wantKind, wantTopic []uint64) {
		t.Helper()
		w.run(5 * time.Second)
		state, leadsTopic := first.machine.State(), map[uint64]bool{}
		for p := range state.PartitionsOf("t") {
			leadsTopic[p.Leader] = true
		}
		ofKind, ofTopic := slices.Compact(slices.Sorted(maps.Values(preferredLeaders(state, state.Kind("cart"))))), slices.Sorted(maps.Keys(leadsTopic))
		if !slices.Equal(ofKind, wantKind) || !slices.Equal(ofTopic, wantTopic) {
			t.Errorf("%s: %v lead the kind and %v the topic, want %v and %v", when, ofKind, ofTopic, wantKind, wantTopic)
		}
	}
	all, z0, z1, z2 := []uint64{1, 2, 3, 4, 5, 6}, []uint64{1, 4}, []uint64{2, 5}, []uint64{3, 6}

	prefer(leaderrank.Cluster(), "z0")
	expect("with a preference for the cluster", z0, z0)
	prefer(leaderrank.Kind("cart"), "z1")
	prefer(leaderrank.Topic("t"), "z2")
	expect("with preferences of their own", z1, z2)
	prefer(leaderrank.Kind("cart"), "")
	prefer(leaderrank.Topic("t"), "")
	expect("without them", z0, z0)
	prefer(leaderrank.Cluster(), "nowhere")
	expect("with a zone that has no nodes", all, all)
}
