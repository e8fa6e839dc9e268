package ordinary

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

// These tests run actors on real goroutines. They name no type that differs between the versions of protoactor-go, because
// TestNewerProtoactor runs them too.

// bench is a server that serves without a group and without routers.
type bench struct {
	*server
	system *actor.ActorSystem
	pid    *actor.PID
	// idle gets the waiting messages of the key "a" whenever its actor has stopped.
	idle chan []int64
}

func newBench(t *testing.T, receive actor.ReceiveFunc) *bench {
	b := &bench{system: actor.NewActorSystem(), idle: make(chan []int64, 1)}
	live.Install(b.system)
	host := NewHost(Settings{Props: actor.PropsFromFunc(receive)}, metadata.KindActors, "cluster", nil, new(atomic.Uint32))
	b.server = newServer(host, partition.Group{Kind: "meter"}, map[uint64]*session{})
	b.tenure.serving, b.tenure.token = true, 1
	b.pid = b.system.Root.Spawn(actor.PropsFromProducer(func() actor.Actor { return b }, actors.Gated()))
	t.Cleanup(func() { _ = b.system.Root.StopFuture(b.pid).Wait() })
	return b
}

func (b *bench) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case func(actor.Context):
		m(ctx)
	case *actor.Terminated:
		var waiting []int64
		if k := b.keys.byName["a"]; k != nil {
			for _, m := range k.mailbox.removeIf(func(*message) bool { return true }) {
				number, _ := protocol.Unpack(m.content.packed())
				waiting = append(waiting, number.(*wrapperspb.Int64Value).GetValue())
			}
		}
		b.idle <- waiting
		b.server.Receive(ctx)
	default:
		b.server.Receive(ctx)
	}
}

// send delivers the numbers from 1 to count. With moves, the partition moves right afterwards.
func (b *bench) send(count int64, moves bool) {
	b.system.Root.Send(b.pid, func(ctx actor.Context) {
		for number := range count {
			packed, _ := protocol.Pack(wrapperspb.Int64(number + 1))
			b.keys.deliver(ctx, newMessage(&session{}, &protocol.Request{Key: "a", Message: packed}, 0), b.env.Boot())
		}
		if moves {
			b.handovers.leavePartition(ctx)
		}
	})
}

func TestActorIsRestartedAfterAPanic(t *testing.T) {
	handled := make(chan int64, 1)
	b := newBench(t, func(ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.Int64Value); ok && m.GetValue() == 1 {
			panic("the first message")
		} else if ok {
			handled <- m.GetValue()
		}
	})
	b.send(2, false)
	select {
	case <-handled:
	case <-time.After(time.Minute):
		t.Fatal("the actor has not restarted")
	}
}

// Each number waits for a continuation, which stashes the odd ones.
func TestMoveWaitsForContinuationsAndTakesTheStash(t *testing.T) {
	b := newBench(t, func(ctx actor.Context) {
		if m, ok := ctx.Message().(*wrapperspb.Int64Value); ok {
			future := actor.NewFuture(ctx.ActorSystem(), -1)
			ctx.ReenterAfter(future, func(any, error) {
				if m.GetValue()%2 == 1 {
					ctx.Stash()
				}
			})
			actors.EnvOf(ctx).After(20*time.Millisecond, future.PID(), m)
		}
	})
	b.send(6, true)
	if got := slices.Sorted(slices.Values(<-b.idle)); !slices.Equal(got, []int64{1, 3, 5}) {
		t.Errorf("the mailbox has %v, want the odd numbers", got)
	}
}
