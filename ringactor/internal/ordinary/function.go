package ordinary

import (
	"context"
	"errors"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
)

// function is the actor that runs a singleton which the app has given as a function. It stops when the
// function returns.
type function struct {
	run       func(context.Context, *actor.ActorSystem, Identity) error
	of        *activation
	log       *zap.Logger
	cancel    func()
	cancelled bool
	returned  bool
}

type (
	// cancelRun ends the context of the function.
	cancelRun struct{}
	runEnded  struct{ err error }
)

// IgnoreDeadLetterLogging keeps the message out of protoactor's log if the function has just returned.
func (*cancelRun) IgnoreDeadLetterLogging() {}

// IgnoreDeadLetterLogging keeps the end of a function that took too long out of protoactor's log.
func (*runEnded) IgnoreDeadLetterLogging() {}

var errPanicked = errors.New("it panicked")

// Receive handles one message.
func (f *function) Receive(ctx actor.Context) {
	token := f.of.identity.Token
	switch m := ctx.Message().(type) {
	case *actor.Started:
		system, self := ctx.ActorSystem(), ctx.Self()
		f.log.Info("the singleton runs on this node", zap.Uint64("token", token))
		f.cancel = actors.Go(ctx, 0, func(ctx context.Context) {
			ended := &runEnded{errPanicked}
			defer system.Root.Send(self, ended)
			ended.err = f.run(context.WithValue(ctx, activationKey{}, f.of), system, f.of.identity)
		})
	case *cancelRun:
		f.cancelled = true
		f.cancel()
	case *runEnded:
		f.returned = true
		if m.err != nil && !f.cancelled {
			f.of.fault = text("its function has failed: %v", m.err)
			f.of.metrics.failures.Add(1)
			f.log.Warn("the singleton failed, and runs again after a pause", zap.Uint64("token", token), zap.Error(m.err))
		}
		ctx.Stop(ctx.Self())
	case *actor.Stopping:
		f.cancel()
		if f.cancelled && !f.returned {
			f.log.Warn("the singleton has not returned after its context ended", zap.Uint64("token", token))
		}
	}
}
