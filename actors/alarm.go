package actors

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// Alarm wakes an actor at a deadline that changes often. A deadline that moves to a later time costs nothing, because the timer stays as it is: the actor then gets the
// message early, and sets the alarm again. The zero value is not set. Only the actor itself may use it.
type Alarm struct {
	timer Timer // nil if the alarm is not set
	at    time.Duration
}

// Set delivers msg to the actor at a time of [Env.Boot], unless the alarm is set to that time or an earlier one. When the actor gets msg, it must call Stop.
func (a *Alarm) Set(ctx actor.Context, at time.Duration, msg any) {
	if a.timer != nil && a.at <= at {
		return
	}
	a.Stop()
	env := EnvOf(ctx)
	a.timer, a.at = env.After(at-env.Boot(), ctx.Self(), msg), at
}

// Stop clears the alarm. A message that is in the mailbox already still arrives.
func (a *Alarm) Stop() {
	if a.timer != nil {
		a.timer.Stop()
		a.timer = nil
	}
}
