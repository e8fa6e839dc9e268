package replies

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/storage/store"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// The numbers come in runs that overlap each other and the answers that are there already.
func TestAnswersThatAreAddedTogetherEqualThoseAddedAlone(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	for round := range 200 {
		var together, alone store.Tx
		for range 6 {
			all := &Answered{NodeId: 1 + random.Uint64N(3), Incarnation: 1, UpTo: random.Uint64N(30)}
			for range 3 {
				number := 1 + random.Uint64N(100)
				for range 1 + random.IntN(12) {
					all.Replies = append(all.Replies, &protocol.Reply{Number: number})
					number += random.Uint64N(8)/7 + random.Uint64N(16)/15 + min(random.Uint64N(16), 1)
				}
			}
			AddToSession(&together, all, 0)
			for one := range slices.Chunk(all.Replies, 1) {
				AddToSession(&alone, &Answered{NodeId: all.NodeId, Incarnation: 1, UpTo: all.UpTo, Replies: one}, 0)
			}
		}
		got, want := slices.Collect(Answers.From(&together, "")), slices.Collect(Answers.From(&alone, ""))
		same := slices.EqualFunc(got, want, func(a, b *Answer) bool { return a.NodeId == b.NodeId && a.Reply == b.Reply })
		if !same || Answers.Len(&together) != len(want) || together.Sum(store.Keys) != alone.Sum(store.Keys) {
			t.Fatalf("round %d: got %v with the sums %v, want %v with %v", round, got, together.Sum(store.Keys), want, alone.Sum(store.Keys))
		}
	}
}
