package router

import (
	"slices"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

func TestAnAnswerThatComesWithItsNoticeIsNotAskedFor(t *testing.T) {
	late, asked, refusal := wrapperspb.String("late"), wrapperspb.String("asked"), failed(partition.CodeRefused, "no")
	for name, c := range map[string]struct {
		from  int
		reply *protocol.Reply
		want  proto.Message
	}{
		"from the leader":        {0, &protocol.Reply{Message: consensus.Pack(late)}, late},
		"an aborted transaction": {0, &protocol.Reply{Message: consensus.Pack(&protocol.Aborted{Failed: refusal})}, refusal},
		"from another node":      {1, &protocol.Reply{Message: consensus.Pack(late)}, asked},
		"for no token":           {0, &protocol.Reply{Number: 1, Message: consensus.Pack(late)}, asked},
	} {
		w := newWorld(t, 1, 4, Limits{})
		w.addKind("cart", 7, 1, 3)
		w.publish()
		answers := map[uint64]*protocol.Reply{1: {Number: 1, Message: consensus.Pack(&protocol.Deferred{Token: "t"})}}
		for number := uint64(2); number < 5; number++ {
			answers[number] = &protocol.Reply{Number: number, Message: consensus.Pack(asked)}
		}
		w.groups["cart.7.0"].answers[4] = answers
		caller := w.nodes[3].caller()
		caller.request("cart", "a", wrapperspb.String("x"))
		w.run(200 * time.Millisecond)
		notice := &protocol.Replies{Group: "cart.7.0", Replied: []string{"t"}, Late: []*protocol.Reply{c.reply}}
		w.nodes[c.from].system.Root.Send(actor.NewPID("n4:1", actors.NameRouter), notice)
		w.run(200 * time.Millisecond)
		if !slices.EqualFunc(caller.answers, []proto.Message{c.want}, proto.Equal) {
			t.Errorf("%s: the caller gets %s, want %v", name, caller.text(), c.want)
		}
	}
}
