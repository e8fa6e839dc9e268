package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// crowding returns the most replicas that one zone has, and the most that one rack has.
func crowding(nodes []Node, replicas []uint64) (zone, rack int) {
	zones, racks := map[string]int{}, map[[2]string]int{}
	for _, id := range replicas {
		n := nodes[id-1]
		zones[n.Zone]++
		racks[[2]string{n.Zone, n.Rack}]++
		if zone, rack = max(zone, zones[n.Zone]), max(rack, 1); n.Rack != "" {
			rack = max(rack, racks[[2]string{n.Zone, n.Rack}])
		}
	}
	return zone, rack
}

// leastCrowding tries all choices of nodes. The zones count first.
func leastCrowding(nodes []Node, factor int) (zone, rack int) {
	zone, rack = factor, factor
	for choice := range 1 << len(nodes) {
		var replicas []uint64
		for i, n := range nodes {
			if choice>>i&1 == 1 {
				replicas = append(replicas, n.ID)
			}
		}
		if z, r := crowding(nodes, replicas); len(replicas) == factor && (z < zone || z == zone && r < rack) {
			zone, rack = z, r
		}
	}
	return zone, rack
}

func emptySets(count, factor int) (sets []ReplicaSet) {
	for i := range uint32(count) {
		sets = append(sets, ReplicaSet{Name: "orders", Index: i, Factor: factor})
	}
	return sets
}

func TestSixNodesInThreeRacks(t *testing.T) {
	var nodes []Node
	for id := range uint64(6) {
		nodes = append(nodes, Node{ID: id + 1, Weight: 1, Status: Alive, Rack: fmt.Sprint("r", id/2)})
	}
	sets := emptySets(30, 3)
	sets = carryOut(t, sets, plan(t, sets, nodes, Unlimited))
	for _, set := range sets {
		if _, rack := crowding(nodes, set.Replicas); rack > 1 {
			t.Errorf("partition %d is on the nodes %v", set.Index, set.Replicas)
		}
	}
	for id, load := range replicaLoads(sets) {
		if load != 15 {
			t.Errorf("node %d has %d replicas, want 15", id, load)
		}
	}
}

func TestReplicasSpreadOverZonesAndThenRacks(t *testing.T) {
	for seed := range uint64(400) {
		r := rand.New(rand.NewPCG(seed, 0))
		nodes := make([]Node, 3+r.IntN(7))
		zones, racks := 1+r.IntN(3), 2+r.IntN(3)
		for i := range nodes {
			nodes[i] = Node{ID: uint64(i + 1), Zone: fmt.Sprint(r.IntN(zones)), Weight: uint32(1 + r.IntN(2)), Status: Alive}
		}
		factor := min(len(nodes), 2+r.IntN(4))
		sets := emptySets(1+r.IntN(30), factor)
		if seed%2 == 0 { // they were placed before the racks were known
			sets = carryOut(t, sets, plan(t, sets, nodes, Unlimited))
		}
		for i := range nodes {
			nodes[i].Rack = []string{"a", "b", "", "c"}[r.IntN(racks)]
		}
		sets = carryOut(t, sets, plan(t, sets, nodes, Unlimited))
		wantZone, wantRack := leastCrowding(nodes, factor)
		for _, set := range sets {
			if zone, rack := crowding(nodes, set.Replicas); zone > wantZone || rack > wantRack {
				t.Fatalf("seed %d: %v has %d in a zone and %d in a rack, want %d and %d: %+v", seed, set.Replicas, zone, rack, wantZone, wantRack, nodes)
			}
		}
		if more := plan(t, sets, nodes, Unlimited); len(more) > 0 {
			t.Fatalf("seed %d: a second plan has %d moves, such as %+v: %+v", seed, len(more), more[0], nodes)
		}
	}
}

func TestMoveOutOfARackSaysWhy(t *testing.T) {
	nodes := []Node{{ID: 1, Rack: "a"}, {ID: 2, Rack: "a"}, {ID: 3, Rack: "b"}}
	for i := range nodes {
		nodes[i].Weight, nodes[i].Status = 1, Alive
	}
	moves := plan(t, []ReplicaSet{{Name: "orders", Factor: 2, Replicas: []uint64{1, 2}}}, nodes, Unlimited)
	if len(moves) != 1 || moves[0].Reason != RackSpread || !slices.Contains(moves[0].Replicas, 3) {
		t.Errorf("%+v, want one move to node 3 for the sake of the racks", moves)
	}
}
