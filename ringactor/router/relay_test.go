package router

import (
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/consensus"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/router/internal/relaypb"
)

// cutWorld has replicas on nodes 1 to 3. Node 4 doesn't reach node 1, which leads.
func cutWorld(t *testing.T) (*world, *caller) {
	w := newWorld(t, 1, 5, Limits{})
	w.addKind("cart", 7, 1, 3)
	w.publish()
	w.nodes[3].cutFrom = w.nodes[0]
	return w, w.nodes[3].caller()
}

func TestRelayIsReplacedAndLeft(t *testing.T) {
	w, c := cutWorld(t)
	for _, change := range []func(){
		func() { w.nodes[2].cutOff = true },
		func() { w.nodes[1].cutOff, w.nodes[2].cutOff = true, false },
		func() { w.nodes[3].cutFrom = nil },
	} {
		change()
		c.request("cart", "a", wrapperspb.String("x"))
		w.run(3 * time.Second)
	}
	w.nodes[2].cutOff = true
	c.request("cart", "a", wrapperspb.String("direct"))
	w.run(10 * time.Millisecond)
	if c.text() != `["did x" "did x" "did x" "did direct"]` || len(w.groups["cart.7.0"].effects) != 4 {
		t.Fatal(c.text(), w.groups["cart.7.0"].effects)
	}
}

func TestOnlyReplicasRelay(t *testing.T) {
	for relay, effects := range map[int]int{2: 1, 5: 0} {
		w, _ := cutWorld(t)
		requests := &protocol.Requests{Term: 1, Stream: 1, Position: 1, Requests: []*protocol.Request{{Number: 1, Key: "a", Message: consensus.Pack(wrapperspb.String("x"))}}}
		w.nodes[relay-1].system.Root.Send(actor.NewPID("n1:1", actors.NameRouter), &relaypb.Relayed{Group: "cart.7.0", From: 4, Requests: requests})
		w.run(time.Second)
		if got := w.groups["cart.7.0"].effects; len(got) != effects {
			t.Errorf("through node %d: %v, want %d effects", relay, got, effects)
		}
	}
}

func TestOnlyTheRelayThatWasAskedAnswers(t *testing.T) {
	w, c := cutWorld(t)
	w.groups["cart.7.0"].delay.Min = 2 * time.Second
	w.nodes[2].cutFrom = w.nodes[0]
	c.request("cart", "a", wrapperspb.String("x"))
	w.run(time.Second)
	for stream := range uint64(10) {
		replies := &protocol.Replies{Incarnation: 2, Stream: stream, Replies: []*protocol.Reply{{Number: 1}}}
		w.nodes[2].system.Root.Send(actor.NewPID("n4:1", actors.NameRouter), &relaypb.Relayed{Group: "cart.7.0", From: 1, Replies: replies})
	}
	w.run(5 * time.Second)
	if c.text() != `["did x"]` {
		t.Fatal(c.text())
	}
}
