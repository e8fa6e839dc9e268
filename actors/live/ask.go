package live

import (
	"cmp"
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/realtime"
)

// Ask sends msg to pid from outside of an actor and waits for the first answer. Errors: [actors.ErrDeadLetter] where the target does not exist, [actors.ErrLost] for a
// target on another node, and that of ctx. [actors.IsOutcomeUnknown] tells whether the message may have taken effect. If ctx carries a span that is recorded, the message's
// headers do, too: see [actors.Tracer].
func Ask(ctx context.Context, as *actor.ActorSystem, pid *actor.PID, msg any) (any, error) {
	if sim := simulationOf(as); sim != nil {
		answer, err := sim.Ask(ctx, msg, func(sender *actor.PID) { send(ctx, as, pid, msg, sender) })
		if err != nil {
			return nil, err
		}
		return result(as, pid, answer)
	}
	idle := idleOf(as)
	address := idle.take(as)
	answered := false
	defer func() {
		if !answered {
			address.cancel()
		}
		idle.give(address)
	}()
	send(ctx, as, pid, msg, address.next())
	select {
	case answer := <-address.answers:
		answered = true
		return result(as, pid, answer)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// AskWithin is [Ask] with a time limit on the system's clock, which is virtual in a simulation. After the
// limit the error is [context.DeadlineExceeded].
func AskWithin(ctx context.Context, as *actor.ActorSystem, pid *actor.PID, msg any, limit time.Duration) (any, error) {
	sim := simulationOf(as)
	if sim == nil {
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		return Ask(ctx, as, pid, msg)
	}
	var timer actors.Timer
	answer, err := sim.Ask(ctx, msg, func(sender *actor.PID) {
		timer = actors.EnvOf(as.Root).After(limit, sender, &limitReached{})
		send(ctx, as, pid, msg, sender)
	})
	if timer != nil {
		timer.Stop()
	}
	if _, late := answer.(*limitReached); late || err != nil {
		return nil, cmp.Or(err, context.DeadlineExceeded)
	}
	return result(as, pid, answer)
}

type limitReached struct{}

func send(ctx context.Context, as *actor.ActorSystem, pid *actor.PID, msg any, sender *actor.PID) {
	envelope := &actor.MessageEnvelope{Message: msg, Sender: sender}
	if system, ok := actors.From(as); ok {
		system.Tracer().FromContext(ctx).AddTo(envelope)
	}
	actors.SendEnvelope(actors.Default, as.Root, pid, envelope)
}

// result turns the answer of a dead letter into an error.
func result(as *actor.ActorSystem, pid *actor.PID, answer any) (any, error) {
	if _, dead := answer.(*actor.DeadLetterResponse); !dead {
		return answer, nil
	}
	if pid.Address != as.Address() {
		return nil, actors.ErrLost
	}
	return nil, actors.ErrDeadLetter
}

// Remaining returns the time until the deadline of ctx, or otherwise if it has none.
func Remaining(ctx context.Context, otherwise time.Duration) time.Duration {
	if sim := simulationOf(systemOf(ctx)); sim != nil {
		if remaining, ok := sim.Until(ctx); ok {
			return remaining
		}
	} else if deadline, ok := ctx.Deadline(); ok {
		return time.Until(deadline)
	}
	return otherwise
}

// Sleep waits for d outside of an actor, and returns the error of ctx if that ends first. The time
// is virtual if a simulation runs the system, or has made ctx. The system may be nil.
func Sleep(ctx context.Context, as *actor.ActorSystem, d time.Duration) error {
	if sim := simulationOf(cmp.Or(systemOf(ctx), as)); sim != nil {
		return sim.Sleep(ctx, d)
	}
	if !realtime.Sleep(ctx, d) {
		return ctx.Err()
	}
	return nil
}

// simulation is an Env that decides when callers outside of actors go on. That of the test kit is.
type simulation interface {
	Ask(ctx context.Context, msg any, send func(sender *actor.PID)) (answer any, err error)
	Sleep(ctx context.Context, d time.Duration) error
	Until(ctx context.Context) (remaining time.Duration, hasDeadline bool)
}

// simulationOf returns nil for a system that is nil or not simulated.
func simulationOf(as *actor.ActorSystem) simulation {
	if as == nil {
		return nil
	}
	system, ok := actors.From(as)
	if !ok {
		return nil
	}
	sim, _ := system.Env().(simulation)
	return sim
}

// systemOf returns the system of the simulated task that ctx belongs to, and nil for any other ctx.
func systemOf(ctx context.Context) *actor.ActorSystem {
	as, _ := ctx.Value((*actor.ActorSystem)(nil)).(*actor.ActorSystem)
	return as
}
