package keymap

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func TestEachKeyHasOnePartitionAfterAnySplits(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, initial := range []uint32{1, 2, 3, 16} {
		moduli, parents := map[uint32]uint32{}, map[uint32]uint32{}
		for range 40 {
			k := NewKind(1, initial, func(index uint32) uint32 { return moduli[index] })
			all := k.All()
			if len(all) != int(initial)+len(parents) {
				t.Fatalf("%v after %d splits of %d", all, len(parents), initial)
			}
			for _, index := range all {
				want, isChild := parents[index]
				if got, ok := k.Parent(index); ok != isChild || ok && got != want || k.Modulus(index) != moduli[index] {
					t.Fatalf("partition %d has the parent %d and the modulus %d, want %d and %d", index, got, k.Modulus(index), want, moduli[index])
				}
			}
			for i := range 200 {
				key := strconv.Itoa(i)
				owners := slices.DeleteFunc(slices.Clone(all), func(index uint32) bool { return PartitionOf(key, cmp.Or(moduli[index], initial)) != index })
				if !slices.Equal(owners, []uint32{k.Of(key)}) {
					t.Fatalf("key %s is in %v, and goes to %d", key, owners, k.Of(key))
				}
			}
			parent := all[r.IntN(len(all))]
			if child := k.NextChild(parent); child < 512 {
				moduli[parent], moduli[child], parents[child] = 2*(child-parent), 2*(child-parent), parent
			}
		}
	}
}
