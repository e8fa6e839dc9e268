package manager

import (
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

// A durable kind has its replicas on the nodes 2, 3 and 4, as an earlier plan or version has left them.
func TestReplicasFollowTheNodesThatRunAKind(t *testing.T) {
	for _, c := range []struct {
		name          string
		runners       []uint64
		zones         string // a letter for each node
		dead, drained uint64
		want          []uint64
	}{
		{name: "all run it", runners: []uint64{1, 2, 3, 4, 5, 6}, zones: "aaaaaa", want: []uint64{2, 3, 4}},
		{name: "all run it, and too few can store it", runners: []uint64{1, 2, 3, 4}, zones: "aaaa", dead: 1, drained: 2, want: []uint64{2, 3, 4}},
		{name: "none runs it", zones: "aaaaaa", want: []uint64{2, 3, 4}},
		{name: "one worker", runners: []uint64{6}, zones: "aaaaaa", want: []uint64{2, 3, 6}},
		{name: "two workers", runners: []uint64{5, 6}, zones: "aaaaaa", want: []uint64{2, 5, 6}},
		{name: "the third zone", runners: []uint64{5, 6}, zones: "abcabc", want: []uint64{4, 5, 6}},
		{name: "a broker restarts", runners: []uint64{3, 4}, zones: "aaaaaa", dead: 2, want: []uint64{2, 3, 4}},
		{name: "a broker drains", runners: []uint64{3, 4}, zones: "aaaaaa", dead: 1, drained: 2, want: []uint64{3, 4, 5}},
	} {
		t.Run(c.name, func(t *testing.T) {
			var state metadata.State
			var nodes []placement.Node
			var replicas []*metadata.KindReplica
			var err error
			for i, zone := range c.zones {
				id := uint64(i + 1)
				n := placement.Node{ID: id, Zone: string(zone), Weight: 1, Status: placement.Alive, Drain: id == c.drained}
				if id == c.dead {
					n.Status = placement.Dead
				}
				if slices.Contains(c.runners, id) {
					n.Kinds = []string{"cart"}
				}
				nodes = append(nodes, n)
				register := &metadata.RegisterNode{Node: &metadata.Node{NodeId: id, Replica: id, Generation: 1, Address: "n:1", FeatureLevel: 3}}
				if state, _, err = state.Apply(id, register); err != nil {
					t.Fatal(err)
				}
				replicas = append(replicas, &metadata.KindReplica{NodeId: id, Replica: id})
			}
			create := &metadata.CreateKind{Name: "cart", Type: metadata.KindDurable, ReplicationFactor: 3, Partitions: []*metadata.KindReplicas{{Replicas: replicas[1:4]}}}
			if state, _, err = state.Apply(10, create); err != nil {
				t.Fatal(err)
			}
			for index := uint64(11); index < 20; index += 2 {
				p, id := state.KindPartition("cart", 0), state.Kind("cart").Id
				if state, _, err = state.Apply(index, &metadata.SettleKindPartition{Kind: "cart", Id: id, Version: p.Version}); err != nil {
					t.Fatal(err)
				}
				hosts := newKindHosts(state, nodes, countRunners(nodes))
				sets := replicaSets(state, hosts)
				moves, err := placement.PlanReplicas(sets, hosts.nodes, 1)
				if err != nil {
					t.Fatal(err)
				}
				if len(moves) == 0 {
					if got := nodeIDs(p.Replicas); !slices.Equal(got, c.want) {
						t.Errorf("the replicas are on %v, want %v", got, c.want)
					}
					return
				}
				move := &metadata.MoveKindPartition{Kind: "cart", Id: id, Version: p.Version, Replicas: replicasAfter(state, p.Replicas, &moves[0])}
				if state, _, err = state.Apply(index+1, move); err != nil {
					t.Fatal(err)
				}
			}
			t.Error("the moves don't end")
		})
	}
}
