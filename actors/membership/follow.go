package membership

import (
	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/eventstream"

	"github.com/hupe1980/rivven-cluster/actors"
)

// Follow lets the calling actor follow the members of the node on its actor system. The actor receives a *[Snapshot] as soon
// as that node runs its membership, and then the events in order. Pass them all to [View.Apply].
//
// Unlike a [Subscribe], it outlasts the node: each later node on the same system begins with another Snapshot. Nothing arrives
// while no node runs. The subscription is a child of the actor, so it ends when you stop the returned PID, or when the actor
// stops or restarts. Call Follow when the actor has started.
func Follow(ctx actor.Context) *actor.PID {
	return ctx.Spawn(actor.PropsFromProducer(func() actor.Actor { return &follower{} }, actors.Gated()))
}

// follower subscribes to each membership actor that starts on its system, and passes the events on to its parent. It
// learns of a start from the system's event stream, on which that actor publishes its first Snapshot.
type follower struct{ starts *eventstream.Subscription }

type membershipStarted struct{}

// IgnoreDeadLetterLogging keeps protoactor quiet about a follower that has just stopped.
func (*membershipStarted) IgnoreDeadLetterLogging() {}

func (f *follower) Receive(ctx actor.Context) {
	system, self := ctx.ActorSystem(), ctx.Self()
	switch m := ctx.Message().(type) {
	case *actor.Started:
		f.starts = system.EventStream.Subscribe(func(event any) {
			if _, ok := event.(*Snapshot); ok {
				system.Root.Send(self, &membershipStarted{})
			}
		})
		subscribe(ctx) // only now, or a start between the two would be missed
	case *membershipStarted:
		subscribe(ctx)
	case *actor.Stopping, *actor.Restarting:
		system.EventStream.Unsubscribe(f.starts)
	case *Snapshot, *Joined, *Updated, *Suspected, *Died, *Left, *Recovered, *Isolated, *Conflict:
		ctx.Send(ctx.Parent(), m)
	}
}

func subscribe(ctx actor.Context) {
	if _, runs := ctx.ActorSystem().ProcessRegistry.GetLocal(actors.NameSwim); runs {
		ctx.Request(ctx.ActorSystem().NewLocalPID(actors.NameSwim), &Subscribe{})
	}
}
