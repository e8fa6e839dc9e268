package keystates

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cespare/xxhash/v2"
)

func noise(seed uint64, size int) []byte {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8), byte(seed >> 16)}).Read(data)
	return data
}

// cart looks like JSON whose lines have much in common.
func cart(seed uint64, size int) (data []byte) {
	for r := rand.New(rand.NewPCG(seed, 0)); len(data) < size; {
		data = fmt.Appendf(data, `{"Sku":"sku-%06d","Title":"Article %016x","Count":1,"Cents":1000,"Added":"2023-11-14T22:13:20Z"},`, len(data), r.Uint64())
	}
	return data[:size]
}

func zeros(_ uint64, size int) []byte { return make([]byte, size) }

// sentBytes checks the patch between two states, and returns how much of the next state has to travel.
func sentBytes(t *testing.T, old, next []byte) int {
	t.Helper()
	p := Diff("", old, next)
	if p == nil {
		return len(next)
	}
	if got, err := p.Apply(old); err != nil || !bytes.Equal(got, next) || p.SizeVT() > len(next)/2+pieceBytes {
		t.Fatalf("a patch of %d bytes gives a state of %d instead of %d: %v", p.SizeVT(), len(got), len(next), err)
	}
	return p.SizeVT()
}

func TestPatchesCostWhatHasChanged(t *testing.T) {
	for seed := range uint64(300) {
		r := rand.New(rand.NewPCG(seed, 1))
		old := []func(uint64, int) []byte{noise, cart, zeros}[seed%3](seed, 8<<10<<r.IntN(7))
		next, allowed := slices.Clone(old), 0
		for range 1 + r.IntN(4) {
			at, added := r.IntN(len(next)-100), noise(r.Uint64(), r.IntN(100))
			next = slices.Replace(next, at, at+r.IntN(100), added...)
			allowed += len(added) + 300 + len(old)/500
		}
		if r.IntN(4) == 0 {
			at := r.IntN(len(next))
			next, allowed = slices.Concat(next[at:], next[:at]), 2*allowed
		}
		if sent := sentBytes(t, old, next); sent > allowed {
			t.Errorf("seed %d: %d of %d bytes travel, want at most %d", seed, sent, len(next), allowed)
		}
	}
}

func TestALargeInsertionIsSkipped(t *testing.T) {
	old := noise(1, 50_000)
	for _, at := range []int{0, 20_000, len(old)} {
		if sent := sentBytes(t, old, slices.Concat(old[:at], noise(2, 30_000), old[at:])); sent > 30_100 {
			t.Errorf("%d bytes travel for 30,000 new ones at %d", sent, at)
		}
	}
}

func TestSmallStatesAndRewritesTravelWhole(t *testing.T) {
	large := noise(1, 50_000)
	for name, c := range map[string][2][]byte{
		"small": {large[:minPatched-1], large[:minPatched-1]}, "new": {nil, large}, "deleted": {large, nil}, "rewritten": {large, noise(2, 50_000)},
	} {
		if p := Diff("", c[0], c[1]); p != nil {
			t.Errorf("a %s state has a patch of %d bytes", name, p.SizeVT())
		}
	}
}

func FuzzPatch(f *testing.F) {
	f.Add([]byte("old"), []byte("new"), uint32(1), uint32(2))
	f.Add([]byte("old"), []byte{}, uint32(1<<32-1), uint32(2))
	f.Fuzz(func(t *testing.T, old, literal []byte, offset, length uint32) {
		p := &Patch{OldHash: xxhash.Sum64(old), Pieces: []*Patch_Piece{{Literal: literal, Offset: offset, Length: length}}}
		if _, err := p.Apply(old); (err == nil) != (int64(offset)+int64(length) <= int64(len(old))) {
			t.Errorf("%d bytes at %d of %d: %v", length, offset, len(old), err)
		}
		common := cart(0, 2*minPatched)
		at := offset % minPatched
		sentBytes(t, slices.Concat(old, common), slices.Concat(common[:at], literal, common[at:], old))
	})
}

func BenchmarkDiff(b *testing.B) {
	for _, size := range []int{minPatched, 50_000} {
		old := cart(1, size)
		for name, next := range map[string][]byte{"edit": slices.Concat(old[:size/2], []byte("new"), old[size/2:]), "rewrite": noise(2, size), "new values": cart(2, size)} {
			b.Run(fmt.Sprint(name, "/", size), func(b *testing.B) {
				for b.Loop() {
					Diff("key", old, next)
				}
			})
		}
	}
}
