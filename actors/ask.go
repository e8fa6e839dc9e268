package actors

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// ErrTimeout is the error of an ask that got no answer in time. It is protoactor's own error, so that code written for RequestFuture keeps working.
var ErrTimeout = actor.ErrTimeout

// ErrDeadLetter is the error of an ask whose target does not exist.
var ErrDeadLetter = actor.ErrDeadLetter

// ErrLost is the ErrDeadLetter of an ask whose target is on another node. The target may have handled the message, because the connection may have been lost before
// the answer arrived.
var ErrLost = fmt.Errorf("the other node did not answer, the outcome is unknown: %w", ErrDeadLetter)

// IsOutcomeUnknown reports whether an ask that failed with err may have taken effect.
func IsOutcomeUnknown(err error) bool {
	return errors.Is(err, ErrLost) || errors.Is(err, ErrTimeout) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// Ask sends msg to pid and calls then with the first answer, or with ErrTimeout, ErrDeadLetter or ErrLost. It returns at once; then runs in the actor's own turn, with
// the context of the message that is handled now. It does not run if the actor was restarted in the meantime. If msg is an *actor.MessageEnvelope, its headers are sent, too:
// see [WithTrace].
//
// Outside of an actor use [github.com/hupe1980/rivven-cluster/actors/live.Ask].
func Ask(ctx actor.Context, pid *actor.PID, msg any, timeout time.Duration, then func(res any, err error)) {
	AskClass(Default, ctx, pid, msg, timeout, then)
}

// AskClass is Ask with a delivery class for the request.
func AskClass(class Class, ctx actor.Context, pid *actor.PID, msg any, timeout time.Duration, then func(res any, err error)) {
	as := ctx.ActorSystem()
	future := actor.NewFuture(as, -1)
	var timer Timer
	var sender *actor.PID
	sender = registerReturnAddress(as, func(answer any) {
		as.ProcessRegistry.Remove(sender)
		if _, timedOut := answer.(*askTimeout); !timedOut {
			timer.Stop()
		}
		if process, ok := as.ProcessRegistry.Get(future.PID()); ok {
			process.SendUserMessage(future.PID(), answer)
		}
	})
	timer = EnvOf(ctx).After(timeout, sender, &askTimeout{})

	asker := ctx.Actor()
	ctx.ReenterAfter(future, func(res any, err error) {
		if wasRestarted(asker, ctx.Actor()) {
			return
		}
		if _, timedOut := res.(*askTimeout); timedOut {
			res, err = nil, ErrTimeout
		}
		if errors.Is(err, ErrDeadLetter) && pid.Address != as.Address() {
			err = ErrLost
		}
		then(res, err)
	})
	SendEnvelope(class, ctx, pid, request(msg, sender))
}

// request returns the envelope of a message that is asked. The caller may send its own envelope again, so it isn't changed.
func request(msg any, sender *actor.PID) *actor.MessageEnvelope {
	if e, ok := msg.(*actor.MessageEnvelope); ok {
		return &actor.MessageEnvelope{Header: e.Header, Message: e.Message, Sender: sender}
	}
	return &actor.MessageEnvelope{Message: msg, Sender: sender}
}

// wasRestarted compares the actor's instances before and after. An actor made from a function has no instance, and its type is not comparable.
func wasRestarted(before, now actor.Actor) bool {
	return reflect.TypeOf(before).Comparable() && before != now
}

type askTimeout struct{}
