package manager

import (
	"fmt"
	"slices"
	"testing"
)

func TestPartitionsReturnToTheirUsualOwners(t *testing.T) {
	for name, c := range map[string]struct{ usual, owners, want []uint64 }{
		"after a restart":              {[]uint64{1, 1, 2, 3}, []uint64{2, 3, 2, 3}, []uint64{1, 1, 2, 3}},
		"the last of them":             {[]uint64{1, 1, 2, 3}, []uint64{1, 3, 2, 3}, []uint64{1, 1, 2, 3}},
		"one makes room for another":   {[]uint64{1, 1, 2, 2, 3, 3}, []uint64{3, 1, 1, 1, 3, 3}, []uint64{1, 1, 2, 2, 3, 3}},
		"a singleton stays":            {[]uint64{1}, []uint64{2}, []uint64{2}},
		"a swap has no reason":         {[]uint64{1, 1, 2, 2}, []uint64{1, 2, 1, 2}, []uint64{1, 2, 1, 2}},
		"a new node keeps its share":   {[]uint64{1, 1, 1, 1}, []uint64{1, 1, 2, 2}, []uint64{1, 1, 2, 2}},
		"the usual owner can't lead":   {[]uint64{4, 4}, []uint64{1, 1}, []uint64{1, 1}},
		"the present owner can't lead": {[]uint64{1, 1}, []uint64{1, 4}, []uint64{1, 1}},
	} {
		candidates := slices.Repeat([][]uint64{{1, 2, 3}}, len(c.owners))
		if got := withReturns(candidates, c.owners, c.usual, equalWeights); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestSingletonsBeginOnAllNodes(t *testing.T) {
	counts := map[uint64]int{}
	for i := range 90 {
		counts[firstOwners(fmt.Sprint("singleton-", i), [][]uint64{{1, 2, 3}}, equalWeights)[0]]++
	}
	if min(counts[1], counts[2], counts[3]) < 20 {
		t.Errorf("the nodes run %v", counts)
	}
}
