package snapshots

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/disk/checkpoint"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/lowered"
)

// tend is the timer of the child that merges and scrubs state files.
type tend struct{}

// IgnoreDeadLetterLogging keeps protoactor quiet about the last timer of a node.
func (*tend) IgnoreDeadLetterLogging() {}

func (s *manager) startTending(ctx actor.Context) {
	store := checkpoint.Of(s.files)
	if store == nil {
		return
	}
	s.tender = ctx.Spawn(actor.PropsFromFunc(func(ctx actor.Context) {
		switch ctx.Message().(type) {
		case *actor.Started, *tend:
			env := actors.EnvOf(ctx)
			store.LowerLimits(lowered.Of(ctx.ActorSystem()))
			env.After(store.Tend(env.Boot()), ctx.Self(), &tend{})
		}
	}))
	ctx.Watch(s.tender)
}
