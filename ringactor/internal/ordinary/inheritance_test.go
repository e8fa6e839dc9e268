package ordinary

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
	"github.com/hupe1980/rivven-cluster/ringactor/metadata"
)

func TestInheritedMessageAboveTheLimitLeavesNoKey(t *testing.T) {
	system := actor.NewActorSystem()
	defer system.Shutdown()
	sys := live.Install(system)
	var letters atomic.Int32
	system.EventStream.Subscribe(func(event any) {
		if _, ok := event.(*partition.DeadLetter); ok {
			letters.Add(1)
		}
	})
	settings := Settings{Props: actor.PropsFromFunc(func(actor.Context) {})}
	host := NewHost(settings, metadata.KindActors, "cluster", nil, new(atomic.Uint32))
	host.bytes.Store(2*maxHostBytes + 1)
	pid := system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		page, ok := ctx.Message().([]*protocol.WaitingMessage)
		if !ok {
			return
		}
		s := newServer(host, partition.Group{Kind: "meter"}, nil)
		s.env = sys.Env()
		s.metrics = newInstruments(sys.Metrics(), "meter", &s.keys.figures.deadLetters)
		s.keys.answers = newReturnAddress(ctx)
		s.tenure.serving = true
		s.tenure.token = 1
		s.handovers.inheritance = &inheritance{routers: map[routerProcess]*session{}}
		s.handovers.acceptInherited(ctx, page)
		ctx.Respond(s.keys.count())
	}))
	page := []*protocol.WaitingMessage{
		{Request: &protocol.Request{Key: "sent", Message: &anypb.Any{}}},
		{Request: &protocol.Request{Key: "asked", Message: &anypb.Any{}, TimeoutMs: 1000}},
	}
	keys, err := system.Root.RequestFuture(pid, page, time.Minute).Result()
	if err != nil || keys != 0 || host.keys != 0 || letters.Load() != 1 {
		t.Errorf("got %v keys, of which the host counts %d, and %d dead letters: %v", keys, host.keys, letters.Load(), err)
	}
}
