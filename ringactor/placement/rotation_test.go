package placement

import (
	"math"
	"strconv"
	"testing"
)

func TestRotationGivesEachNodeItsShare(t *testing.T) {
	for _, size := range []int{3, 4, 5, 6, 9, 30} {
		for _, partitions := range []uint32{16, 64, 1000} {
			var nodes []Node
			for i := range size {
				nodes = append(nodes, Node{ID: uint64(i + 1), Status: Alive, Weight: uint32(1 + i%2)})
			}
			var sets []ReplicaSet
			for i := range partitions {
				sets = append(sets, ReplicaSet{Name: "cart", Index: i, Factor: 3})
			}
			moves, err := PlanReplicas(sets, nodes, len(sets))
			if err != nil || len(moves) != len(sets) {
				t.Fatalf("%d of %d partitions are placed: %v", len(moves), len(sets), err)
			}
			rotation, surplus := NewRotation("cart"), map[uint64]float64{}
			for _, m := range moves {
				surplus[rotation.Next(m.Replicas)]++
				for _, node := range m.Replicas {
					surplus[node] -= 1.0 / 3
				}
			}
			for node, s := range surplus {
				if math.Abs(s) > 2 {
					t.Errorf("%d partitions on %d nodes: node %d leads %+.1f more than its share", partitions, size, node, s)
				}
			}
		}
	}
}

func TestRotationSpreadsKindsWithOnePartition(t *testing.T) {
	leads := map[uint64]int{}
	for i := range 30 {
		leads[NewRotation("kind"+strconv.Itoa(i)).Next([]uint64{1, 2, 3})]++
	}
	if min(leads[1], leads[2], leads[3]) < 5 {
		t.Errorf("the nodes lead %v", leads)
	}
}
