package node_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/membership"
	"github.com/hupe1980/rivven-cluster/internal/fortests/await"
	"github.com/hupe1980/rivven-cluster/node"
)

// The node never joins, because its peers don't run.
func TestEarlyMessagesAreLimitedAndAnsweredAtTheEnd(t *testing.T) {
	t.Parallel()
	const limit = 4096
	n := newFleet(t, 3).start(0)
	refused := make(chan struct{}, limit+1)
	n.System().Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *actor.Started:
			for range limit + 1 {
				ctx.Request(n.Swim(), &membership.GetMembers{})
			}
		case *actor.DeadLetterResponse:
			refused <- struct{}{}
		}
	}))
	await.Next(t, refused)
	if len(refused) > 0 {
		t.Errorf("%d further messages were refused", len(refused))
	}
	if err := n.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range limit {
		await.Next(t, refused)
	}
}

func TestFollowOutlastsTheNode(t *testing.T) {
	t.Parallel()
	f := newFleet(t, 1)
	started := make(chan *node.Node, 1)
	props, err := node.Props(f.config(0), node.WithLogger(f.log), node.WithLimits(node.Limits{FormAloneAfter: time.Millisecond}),
		node.WithStarted(func(n *node.Node) { started <- n }))
	if err != nil {
		t.Fatal(err)
	}
	system := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }))
	supervisor := system.Root.Spawn(superviseNode(props))
	defer func() { _ = system.Root.StopFuture(supervisor).Wait() }()
	first := await.Value(t, started)
	generations := make(chan uint64, 10)
	system.Root.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch m := ctx.Message().(type) {
		case *actor.Started:
			membership.Follow(ctx)
		case *membership.Snapshot:
			if owner, err := first.KeyOwner("tea"); owner.GetGeneration() == m.GetMembers()[0].GetGeneration() {
				generations <- owner.GetGeneration()
			} else if err == nil {
				t.Errorf("after %v, the first node's KeyOwner is %v", m, owner)
			}
		}
	}))
	before := await.Value(t, generations)
	system.Root.Stop(system.NewLocalPID(actors.NameNode))
	for await.Value(t, generations) == before { // the first node may have sent two snapshots
	}
}
