package ordinary

import (
	"fmt"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/status/finding"
)

// blockedAfter is for how long an actor may handle one message, or be stopping, before the status reports it. The
// server looks each renewInterval, so that a message costs no reading of the clock.
const blockedAfter = 10 * time.Second

// stopOverdue is the timer that ends an actor's stop timeout.
type stopOverdue struct{ of *activation }

// limitStop runs in the actor's turn, because only there is every stop seen, also one that the app has asked for.
func (a *activation) limitStop(message any) {
	switch message.(type) {
	case *actor.Stopping:
		a.stopTimer = a.env.After(a.stopTimeout, a.answers.server, &stopOverdue{a})
	case *actor.Stopped:
		if a.stopTimer != nil && a.working.Load() == 0 {
			a.stopTimer.Stop()
		}
	}
}

// onStopOverdue leaves an actor behind whose partition stays here. A departure has a timer of its own.
func (ks *keyTable) onStopOverdue(ctx actor.Context, a *activation) {
	k := ks.byName[a.identity.Key]
	if k == nil || k.activation != a || a.leftBehind || ks.moves.stopReason() != StopNone {
		return
	}
	if ks.moves.isInheriting() { // a new token would make the predecessors drop the page that is on its way
		ks.env.After(inheritPause, ctx.Self(), &stopOverdue{a})
		return
	}
	ks.closeLane(k)
	if !a.stopping { // it has stopped itself, and leaveBehind must not make that look like the server's wish
		a.failed = true
	}
	ks.leaveBehind(ctx, a)
	// The actor may still write, so the next one needs a higher token. Each run of a singleton gets one anyway.
	k.fenced = a.identity.Token
	if !ks.host.singleton && ks.tenure.serving && ks.tenure.attempt == nil && a.identity.Token == ks.tenure.token {
		ks.tenure.getToken(ctx, 0)
	}
}

// leaveBehind treats an actor that doesn't stop as if it had. A goroutine can't be ended from outside, and protoactor
// stops a parent only after its children, so the node could otherwise never stop.
func (ks *keyTable) leaveBehind(ctx actor.Context, a *activation) {
	if a.leftBehind {
		return
	}
	a.leftBehind = true
	a.refusesStash.Store(true)
	a.stop(ctx.ActorSystem())
	ctx.Stop(a.pid) // whatever it awaits
	a.reason.Store(uint32(StopReplaced))
	ks.leftBehind = append(ks.leftBehind, a)
	ks.warn("an actor has not stopped in time, and is left behind",
		zap.String("key", a.identity.Key), zap.Duration("stop_timeout", ks.host.settings.StopTimeout))
	ks.env.After(0, ctx.Self(), &actor.Terminated{Who: actor.NewPID(a.pid.GetAddress(), a.pid.GetId())})
}

// reviewBlocked shows in the node's status whether actors block.
func (ks *keyTable) reviewBlocked(system *actor.ActorSystem) {
	ks.leftBehind = slices.DeleteFunc(ks.leftBehind, func(a *activation) bool {
		_, runs := system.ProcessRegistry.GetLocal(a.pid.GetId())
		return !runs && a.working.Load() == 0
	})
	blocked, now := slices.Clone(ks.leftBehind), ks.env.Boot()
	for e := ks.byUse.Front(); e != nil; e = e.Next() {
		if a := keyAt(e).activation; a != nil && a.isBlocked(now, ks.host.settings.StopTimeout) {
			blocked = append(blocked, a)
		}
	}
	if len(blocked) == ks.blocked {
		return
	}
	p := actors.Problem{Cause: finding.ActorBlocked.Cause, Group: ks.name}
	if len(blocked) > 0 {
		key := blocked[0].identity.Key
		p.Message = fmt.Sprintf("actors of kind %s don't return from a message, or don't stop (%d)", ks.id.Kind, len(blocked))
		p.NextStep = "a dump of the node's goroutines shows where they wait; deploy actors that don't block, " +
			"because only a restart ends these calls"
		if key != "" {
			p.Private = fmt.Sprintf("key %.100q", key)
		}
		if len(blocked) > ks.blocked {
			ks.warn("an actor blocks", zap.String("key", key), zap.Int("actors", len(blocked)))
		}
	}
	ks.blocked = len(blocked)
	actors.ReportProblem(system, p)
}

// isBlocked reports whether the actor has had work at each call for long, and has begun no turn.
func (a *activation) isBlocked(now, stopTimeout time.Duration) bool {
	turns, isEnding := a.turns.Load(), a.ending.Load()
	waiting, _ := a.mailbox.size()
	hasWork := a.depth.Load() > 0 || a.working.Load() > 0 || isEnding ||
		waiting > 0 && !a.suspended
	if turns != a.seenTurns || !hasWork {
		a.seenTurns, a.seenAt = turns, now
		return false
	}
	if isEnding { // it may also wait for a child that blocks
		return now-a.seenAt >= max(blockedAfter, stopTimeout)
	}
	return now-a.seenAt >= blockedAfter
}

// beginTurn and endTurn surround the handling of each message. Turns nest when stashed messages are handled.
func (a *activation) beginTurn() {
	a.turns.Add(1)
	a.depth.Add(1)
}

func (a *activation) endTurn() { a.depth.Add(-1) }
