package durable

import (
	"maps"
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/hupe1980/rivven-cluster/actors/partition"
)

// Stored digests were computed by adding one answer after the other.
func TestAnswersAddedTogetherGiveTheSameState(t *testing.T) {
	numbers := rapid.OneOf(rapid.Uint64Range(0, 30), rapid.Just[uint64](math.MaxUint64))
	reply := rapid.Custom(func(rt *rapid.T) *Reply {
		return &Reply{Number: numbers.Draw(rt, "number"), Failed: &partition.Failed{Message: rapid.StringN(0, 3, -1).Draw(rt, "text")}}
	})
	rapid.Check(t, func(rt *rapid.T) {
		var got, want State
		for range 6 {
			node, above := rapid.Uint64Range(1, 3).Draw(rt, "node"), rapid.Uint64Range(0, 10).Draw(rt, "above")
			replies := rapid.SliceOfN(reply, 0, 12).Draw(rt, "replies")
			got.putAnswers(node, above, replies)
			for _, r := range replies {
				if r.GetNumber() > above {
					want.putAnswer(&Answer{NodeId: node, Reply: r})
				}
			}
		}
		same := maps.EqualFunc(maps.Collect(got.answers.All()), maps.Collect(want.answers.All()), func(a, b *Answer) bool { return a.Reply == b.Reply })
		if !same || got.digest != want.digest || got.memory != want.memory || got.answers.Len() != want.answers.Len() {
			rt.Fatalf("same answers: %v; digest %x, want %x; memory %d, want %d", same, got.digest, want.digest, got.memory, want.memory)
		}
	})
}
