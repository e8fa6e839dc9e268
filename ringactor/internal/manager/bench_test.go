package manager

import (
	"fmt"
	"testing"

	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// manyPartitions returns a manager whose metadata has 100 nodes and almost 100,000 partitions of kinds, all in place.
func manyPartitions(b *testing.B) *manager {
	m := newManager(Config{NodeID: 1}, newOpenedReplicas(nil, testServers{}))
	m.log, m.metrics, m.monitor.view = zap.NewNop(), newInstruments(actors.NoMetrics), membership.View{}
	state, index := metadata.State{}, uint64(0)
	apply := func(command proto.Message) {
		index++
		next, _, err := state.Apply(index, command)
		if err != nil {
			b.Fatal(err)
		}
		state = next
	}
	var kinds []string
	for i := range 48 {
		kinds = append(kinds, fmt.Sprintf("kind%02d", i))
	}
	for id := uint64(1); id <= 100; id++ {
		apply(&metadata.RegisterNode{Node: &metadata.Node{NodeId: id, Replica: id, Generation: 1, Address: "n:1", Weight: 1, FeatureLevel: metadata.FeatureLevel, Kinds: kinds}})
	}
	var sets []placement.ReplicaSet
	for i := range 97 {
		for p := range metadata.MaxKindPartitions {
			sets = append(sets, placement.ReplicaSet{Name: fmt.Sprintf("kind%02d", i), Index: uint32(p), Factor: 3})
		}
	}
	moves, err := placement.PlanReplicas(sets, m.controller.nodes(state), placement.Unlimited)
	if err != nil {
		b.Fatal(err)
	}
	commands := map[string]*metadata.CreateKind{}
	for i := range moves {
		move := &moves[i]
		c := commands[move.Name]
		if c == nil {
			c = &metadata.CreateKind{Name: move.Name, Type: metadata.KindDurable, ReplicationFactor: 3, Partitions: make([]*metadata.KindReplicas, metadata.MaxKindPartitions)}
			commands[move.Name] = c
		}
		c.Partitions[move.Index] = &metadata.KindReplicas{Replicas: replicasAfter(state, nil, move)}
	}
	for i := range 97 {
		name := fmt.Sprintf("kind%02d", i)
		apply(commands[name])
		id := index
		for p := range uint32(metadata.MaxKindPartitions) {
			apply(&metadata.SettleKindPartition{Kind: name, Id: id, Partition: p, Version: 1})
		}
	}
	m.cache.state, m.cache.index, m.cache.loaded = state, index, true
	m.controller.start()
	return m
}

func BenchmarkPlanWithoutMoves(b *testing.B) {
	m := manyPartitions(b)
	b.ReportAllocs()
	for b.Loop() {
		m.controller.kinds.balancedState = nil // as after a change
		t := &commandBatch{state: m.cache.state, index: m.cache.index + 1}
		m.controller.kinds.plan(nil, t)
		if len(t.commands) > 0 {
			b.Fatalf("%d commands", len(t.commands))
		}
	}
}

func BenchmarkWantedGroups(b *testing.B) {
	m := manyPartitions(b)
	b.ReportAllocs()
	for b.Loop() {
		wanted := wantedGroups{state: m.cache.state, index: m.cache.index, node: 1, opened: m.groups.opened}
		if n := len(wanted.onThisNode()); n < 2900 {
			b.Fatalf("%d groups", n)
		}
	}
}
