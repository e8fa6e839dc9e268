package actors

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// Go runs work that may block outside of every actor, and returns at once. The activities of durable
// actors run on it, and the replicas of topics can use it for their files.
// On a machine work gets a goroutine, and in a simulation
// a task that the seed schedules.
//
// The context of work ends after timeout with context.DeadlineExceeded (0 means never), with
// cancel, and with the node's process. It doesn't end with the actor, which must call cancel when
// it stops or restarts. cancel may be called more than once, also after work has returned.
//
// work must not use ctx or the actor's state. It reports its result with Root.Send of the actor
// system. A panic in work is logged, and fails the seed in a simulation. The caller limits how much
// work runs at a time.
func Go(ctx actor.Context, timeout time.Duration, work func(ctx context.Context)) (cancel func()) {
	return Of(ctx).Go(ctx.Self().GetId(), timeout, work)
}

// Go is the function [Go] for a caller that isn't an actor. A simulation's trace shows the name.
func (s *System) Go(name string, timeout time.Duration, work func(ctx context.Context)) (cancel func()) {
	if simulation, ok := s.env.(taskScheduler); ok {
		return simulation.Go(name, timeout, work)
	}
	return onGoroutine(s.Log(), timeout, work)
}

// taskScheduler is an Env that decides when blocking work runs.
type taskScheduler interface {
	Go(name string, timeout time.Duration, work func(context.Context)) (cancel func())
}
