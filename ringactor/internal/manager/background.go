package manager

import (
	"context"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
)

// backgroundDone tells the manager that its work in the background has ended.
type backgroundDone struct {
	owner  *manager
	then   func(actor.Context)
	cancel func()
}

// IgnoreDeadLetterLogging keeps the message out of protoactor's log after the manager has stopped.
func (*backgroundDone) IgnoreDeadLetterLogging() {}

// inBackground runs a computation over all partitions beside the actor, which goes on with its messages meanwhile. work
// may use only values that nothing changes, such as a state of the metadata. then runs in the actor, even after a panic.
func (m *manager) inBackground(ctx actor.Context, work func(), then func(actor.Context)) {
	done, root, self := &backgroundDone{owner: m, then: then}, ctx.ActorSystem().Root, ctx.Self()
	done.cancel = actors.Go(ctx, 0, func(context.Context) {
		defer root.Send(self, done)
		work()
	})
}

func (m *manager) onBackgroundDone(ctx actor.Context, done *backgroundDone) {
	if done.owner == m { // and not its predecessor before a restart
		done.cancel()
		done.then(ctx)
	}
}
