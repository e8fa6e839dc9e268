package delivery_test

import (
	"slices"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/remote/internal/wire"
	"github.com/hupe1980/rivven-cluster/remote/transport"
	"github.com/hupe1980/rivven-cluster/testkit/world"
)

func TestRenewalInTheMiddleOfALargeMessageLosesNothing(t *testing.T) {
	const frameMax, large = 64 << 10, 500 << 10
	w := world.New(world.Config{Seed: 1})
	hostA, hostB := w.NewHost("a:1"), w.NewHost("b:1")
	a, b := newNode(hostA, 1, "a:1"), newNode(hostB, 2, "b:1")
	var sizes []int
	if _, err := hostB.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.BytesValue); ok {
			sizes = append(sizes, len(m.Value))
		}
	}), "sink"); err != nil {
		t.Fatal(err)
	}
	for _, size := range []int{large, 1} {
		actors.Send(actors.Bulk, hostA.System().Root, actor.NewPID("b:1", "sink"), wrapperspb.Bytes(make([]byte, size)))
	}
	w.RunFor(0)

	outbox := a.Peers.Find("b:1").Outboxes[actors.Bulk]
	for _, want := range [][]int{{large}, {large, 1}} { // each connection is detached after its first frames
		encoder := wire.NewEncoder("a:1", frameMax, true)
		encoder.ChunkedMax = large * 2
		reader := outbox.Attach(encoder)
		stream := transport.NewDeframer(actors.Bulk, b.Peers.Get("a:1").NewInbox(a.Self.Load(), actors.Bulk))
		for frames := reader.Fill(nil); len(frames) > 0; frames = reader.Fill(nil) {
			outbox.Detach(false)
			if err := stream.Feed(frames); err != nil {
				t.Fatal(err)
			}
		}
		if w.RunFor(0); !slices.Equal(sizes, want) {
			t.Fatalf("messages of %v bytes have arrived, want %v", sizes, want)
		}
	}
}
