package tree

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

// counted is a key that counts its comparisons.
type counted int

var comparisons int

func (k counted) Compare(other counted) int {
	comparisons++
	return cmp.Compare(k, other)
}

func TestDiffFindsTheChangesAndLooksAtLittleElse(t *testing.T) {
	const keys = 20_000
	r := rand.New(rand.NewPCG(1, 2))
	var before Tree[counted, int]
	for range keys {
		before = before.With(counted(r.IntN(keys)), 1)
	}
	for round := range 200 {
		after, touched := before, make([]counted, 1+r.IntN(20))
		for i := range touched {
			touched[i] = counted(r.IntN(keys))
			if after = after.With(touched[i], 2+round); r.IntN(2) == 0 {
				after = after.Without(touched[i])
			}
		}
		slices.Sort(touched)
		var got, want [][3]int
		for _, k := range slices.Compact(touched) {
			old, _ := before.Get(k)
			if now, _ := after.Get(k); now != old {
				want = append(want, [3]int{int(k), old, now})
			}
		}
		comparisons = 0
		Diff(before, after, func(k counted, old, now int) bool {
			got = append(got, [3]int{int(k), old, now})
			return true
		})
		if !slices.Equal(got, want) || comparisons > 100*len(touched) {
			t.Fatalf("round %d: %v after %d comparisons, want %v", round, got, comparisons, want)
		}
		before = after
	}
	all := 0
	Diff(Tree[counted, int]{}, before, func(counted, int, int) bool { all++; return true })
	if all != before.Len() {
		t.Errorf("%d of %d keys differ from an empty tree", all, before.Len())
	}
}
