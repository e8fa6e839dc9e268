package exchange

import (
	"testing"

	"github.com/hupe1980/rivven-cluster/ringactor/topiclog/internal/logpb"
)

// FuzzPieces sends the pieces of two frames in any order of the two, and loses some. What comes out is what went in, and
// a receipt never vouches for a last piece that has completed nothing.
func FuzzPieces(f *testing.F) {
	f.Add([]byte{0, 1, 0, 1, 1, 0, 0, 1})
	f.Add([]byte{0, 1, 2, 1, 0, 1, 0, 0, 0})
	f.Fuzz(func(t *testing.T, steps []byte) {
		names := [2]string{"the first topic", "the other topic"}
		var in incoming
		var rest [2][]byte
		hasLost := false
		for i, step := range steps {
			slot := step % 2
			part := &logpb.Part{Slot: uint32(slot)}
			if len(rest[slot]) == 0 {
				rest[slot], _ = (&logpb.Frame{Notes: []*logpb.Note{{TopicId: names[slot]}}}).MarshalVT()
				part.WholeSize = uint32(len(rest[slot]))
			}
			part.Piece = rest[slot][:min(7, len(rest[slot]))]
			rest[slot] = rest[slot][len(part.Piece):]
			if step&2 != 0 {
				hasLost = true
				continue
			}
			number := uint64(i + 1)
			switch whole := in.take(&logpb.Frame{Number: number, Part: part}); {
			case whole != nil && (len(whole.Notes) != 1 || whole.Notes[0].TopicId != names[slot]):
				t.Fatalf("frame %d completes %v", number, whole)
			case whole == nil && len(rest[slot]) == 0 && (!hasLost || in.intactFrom <= number):
				t.Fatalf("frame %d completes nothing, and the receipt is intact from %d", number, in.intactFrom)
			}
		}
	})
}
