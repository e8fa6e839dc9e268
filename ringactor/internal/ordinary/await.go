package ordinary

import (
	"context"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
)

// workEnded tells the server that the last work of an actor that is stopping has returned.
type workEnded struct{ of *activation }

// workResult is what completes the future of an [Await].
type workResult struct{ err error }

// Await implements ringactor.Await. It suspends the actor's mailbox as protoactor does after a failure, so only system
// messages get through, and the continuation is one of them. It reports false if the actor is not an ordinary one.
func Await(ctx actor.Context, work func(context.Context) error, then func(error)) bool {
	a, ok := ctx.Get(identitySlot).(*activation)
	if !ok {
		return false
	}
	if a.ending.Load() {
		a.startWork(ctx, a.stopTimeout, work, func(error) {})
		return true
	}
	system, future, instance := ctx.ActorSystem(), actor.NewFuture(ctx.ActorSystem(), -1), a.instance
	a.awaits++
	a.signal(&actor.SuspendMailbox{})
	from := a.origin
	if from.message != nil && ctx.Sender() == nil {
		a.awaitedSends = append(a.awaitedSends, continuation{origin: from, message: ctx.Message()})
	}
	a.beginsAwait = true
	ctx.ReenterAfter(future, func(res any, _ error) {
		if result, ok := res.(*workResult); ok && instance == a.instance {
			a.continueAfter(ctx, from, result.err, then)
		}
	})
	a.beginsAwait = false
	a.startWork(ctx, 0, work, func(err error) { system.Root.Send(future.PID(), &workResult{err}) })
	return true
}

func (a *activation) startWork(ctx actor.Context, timeout time.Duration, work func(context.Context) error, done func(error)) {
	a.working.Add(1)
	actors.Go(ctx, timeout, func(ctx context.Context) {
		err := errPanicked
		defer func() {
			done(err)
			if a.working.Add(-1) == 0 && a.ending.Load() {
				a.answers.system.Root.Send(a.answers.server, &workEnded{a})
			}
		}()
		err = work(context.WithValue(ctx, activationKey{}, a))
	})
}

// continueAfter runs in the actor's turn. If then panics, the mailbox stays suspended until the restart.
func (a *activation) continueAfter(ctx actor.Context, from origin, err error, then func(error)) {
	if i := slices.IndexFunc(a.awaitedSends, func(c continuation) bool { return c.origin.message == from.message }); i >= 0 {
		a.awaitedSends = slices.Delete(a.awaitedSends, i, i+1)
	}
	a.context.continueWith(from, ctx.Sender(), func() {
		if then != nil {
			then(err)
		}
	})
	a.awaits--
	a.context.replayStash()
	if a.awaits == 0 {
		a.signal(&actor.ResumeMailbox{})
		a.stopIfHalted()
	}
}

// abandonAwaits is called when the actor stops. A send that it still awaits something for, as when it is left behind,
// is then reported like one with a continuation of ReenterAfter.
func (c *activationContext) abandonAwaits() {
	for _, pending := range c.of.awaitedSends {
		c.add(pending)
	}
}

func (a *activation) forgetAwaits() {
	a.awaitedSends = nil
	a.instance++
	a.awaits = 0
	a.toReplay = 0
}

// stopIfHalted runs at the end of the actor's turns. The server doesn't send Stop itself, because that would overtake
// the continuation of a message that the actor has begun.
func (a *activation) stopIfHalted() {
	if a.halted.Load() && a.awaits == 0 && a.toReplay == 0 && !a.ending.Load() && !a.stopSent {
		a.stopSent = true
		a.signal(&actor.Stop{})
	}
}

func (a *activation) signal(message any) {
	if process, runs := a.answers.system.ProcessRegistry.GetLocal(a.self.GetId()); runs {
		process.SendSystemMessage(a.self, message)
	}
}
