package manager

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/ringactor/placement"
)

func equalWeights(uint64) uint32 { return 1 }

func TestEvenLeaders(t *testing.T) {
	all := []uint64{1, 2, 3}
	for name, c := range map[string]struct {
		candidates    [][]uint64
		present, want []uint64
		weight        func(uint64) uint32
	}{
		"a chain":        {[][]uint64{{1, 2}, {1, 2}, {2, 3}}, []uint64{1, 1, 2}, []uint64{2, 1, 3}, equalWeights},
		"even already":   {[][]uint64{all, all, all, all}, []uint64{3, 1, 2, 3}, []uint64{3, 1, 2, 3}, equalWeights},
		"no candidates":  {[][]uint64{nil, {2}}, []uint64{1, 1}, []uint64{0, 2}, equalWeights},
		"a heavier node": {[][]uint64{{1, 2}, {1, 2}, {1, 2}}, []uint64{1, 1, 1}, []uint64{2, 2, 1}, func(node uint64) uint32 { return uint32(node) }},
	} {
		if got := evenLeaders(c.candidates, c.present, c.weight); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

// Wherever the planner puts the replicas, and whichever nodes lead now, the nodes' counts differ by at most one afterwards. Any of
// the planned moves may happen first, and they still come to an end.
func TestPlannedReplicasAllowEvenLeaders(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes := make([]placement.Node, rapid.IntRange(1, 9).Draw(t, "nodes"))
		counts := map[uint64]int{}
		for i := range nodes {
			nodes[i] = placement.Node{ID: uint64(i + 1), Weight: 1, Status: placement.Alive}
			counts[nodes[i].ID] = 0
		}
		var sets []placement.ReplicaSet
		partitions := rapid.IntRange(1, 60).Draw(t, "partitions")
		for _, kind := range []string{"before", "feed", "other"} {
			for i := range partitions {
				sets = append(sets, placement.ReplicaSet{Name: kind, Index: uint32(i), Factor: 3})
			}
		}
		moves, err := planReplicas(sets, nodes, func(kind string) bool { return kind == "feed" }, false)
		if err != nil {
			t.Fatal(err)
		}
		candidates, present := make([][]uint64, partitions), make([]uint64, partitions)
		for _, m := range moves {
			if m.Name == "feed" {
				candidates[m.Index], present[m.Index] = m.Replicas, rapid.SampledFrom(m.Replicas).Draw(t, "leader")
			}
		}
		leaders := evenLeaders(candidates, present, equalWeights)
		for p, leader := range leaders {
			if counts[leader]++; !slices.Contains(candidates[p], leader) {
				t.Fatalf("partition %d gets node %d, want one of %v", p, leader, candidates[p])
			}
		}
		if all := slices.Collect(maps.Values(counts)); slices.Max(all)-slices.Min(all) > 1 {
			t.Fatalf("the nodes lead %v", counts)
		}
		for round := 0; !slices.Equal(leaders, present); round++ {
			if round > 2*partitions {
				t.Fatalf("the moves don't end: from %v to %v", present, leaders)
			}
			var open []int
			for p := range leaders {
				if leaders[p] != present[p] {
					open = append(open, p)
				}
			}
			p := rapid.SampledFrom(open).Draw(t, "move")
			present[p] = leaders[p]
			leaders = evenLeaders(candidates, present, equalWeights)
		}
	})
}

// BenchmarkEvenLeaders measures the largest kind after a node's return.
func BenchmarkEvenLeaders(b *testing.B) {
	for _, nodes := range []int{5, 100} {
		candidates, present := make([][]uint64, 1024), make([]uint64, 1024)
		for p := range candidates {
			for i := range 3 {
				candidates[p] = append(candidates[p], uint64((p+i)%nodes+1))
			}
			if present[p] = candidates[p][0]; present[p] == 1 {
				present[p] = candidates[p][1]
			}
		}
		b.Run(fmt.Sprint(nodes), func(b *testing.B) {
			for b.Loop() {
				evenLeaders(candidates, present, equalWeights)
			}
		})
	}
}
