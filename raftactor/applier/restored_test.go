package applier

import (
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"pgregory.net/rapid"
)

func TestRestoredSessionsBehaveLikeTheOriginal(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		original, restored := newSessions(), newSessions()
		var index uint64
		var opened []uint64
		for range rapid.IntRange(1, 60).Draw(rt, "commands") {
			index += rapid.SampledFrom([]uint64{1, 1, 1, 1, sessionLife / 3}).Draw(rt, "entries")
			if len(opened) == 0 || rapid.IntRange(0, 9).Draw(rt, "open") == 9 {
				opened = append(opened, index)
				original.open(index)
				restored.open(index)
			}
			command := id(rapid.SampledFrom(opened).Draw(rt, "session"), rapid.Uint64Range(1, 12).Draw(rt, "number"))
			result := &anypb.Any{Value: make([]byte, rapid.SampledFrom([]int{1, sessionResultSize / 3}).Draw(rt, "size"))}
			a, want := original.find(command, index)
			b, got := restored.find(command, index)
			if (a == nil) != (b == nil) || !proto.Equal(got, want) {
				rt.Fatalf("%v has another result after a restore", command)
			}
			if a != nil && want == nil {
				a.remember(command.GetSequence(), index, result, nil)
				b.remember(command.GetSequence(), index, result, nil)
			}
			if !proto.Equal(restored.encode(), original.encode()) {
				rt.Fatalf("the tables differ after %v", command)
			}
			if rapid.Bool().Draw(rt, "restore") {
				restored = decodeSessions(restored.encode())
			}
		}
	})
}
