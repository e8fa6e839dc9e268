package ordinary

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

const (
	// An actor is restarted up to maxRestarts times, and stopped at its next failure. The count starts over after
	// failureWindow without a failure.
	maxRestarts   = 10
	failureWindow = time.Minute
	// maxFalseStarts is how many actors of a key may stop themselves before their first message, one after the other,
	// until the key's messages become dead letters.
	maxFalseStarts = 10
)

// The pauses before an actor is restarted or started again, and before a singleton that has ended runs again.
var (
	restartPauses = backoff.Policy{Min: 10 * time.Millisecond, Max: 10 * time.Second}
	rerunPauses   = backoff.Policy{Min: time.Second, Max: 16 * time.Second}
)

// restartDue is the timer after which a failed actor is restarted.
type restartDue struct{ activation *activation }

// startDue is the timer after which a key gets its next actor.
type startDue struct{ key *key }

func (ks *keyTable) onActorStopped(ctx actor.Context, who *actor.PID) {
	k := ks.byActor[who.GetId()]
	if k == nil {
		return
	}
	ks.closeLane(k)
	a := k.activation
	if a.working.Load() > 0 && !a.leftBehind { // a workEnded follows
		a.ended, a.stopped = true, true
		a.halted.Store(true)
		return
	}
	delete(ks.byActor, who.GetId())
	k.activation = nil
	k.hasStash = a.hasStash.Load()
	if a.tookMessage.Load() {
		k.falseStarts = 0
	}
	ks.singletonRun.Acquit()
	switch {
	case a.stopping && !a.failed:
		ks.settle(ctx, k)
		return
	case !ks.host.singleton && !a.tookMessage.Load():
		ks.onFalseStart(ctx, k, a)
	case ks.env.Boot()-a.startedAt > failureWindow:
		k.reruns = 0
	}
	if ks.host.singleton {
		ks.noteEndOfRun(ctx.ActorSystem(), a)
	}
	ks.onEnded(ctx, k)
}

// onFalseStart handles an actor by key that has ended before its first message, for example because it couldn't load
// its state. Its messages wait for the next attempt.
func (ks *keyTable) onFalseStart(ctx actor.Context, k *key, a *activation) {
	if a.failures > maxRestarts { // its restarts were the attempts
		ks.dropWaiting(k, "it has stopped before its first message")
		return
	}
	k.falseStarts++
	k.cantStart.Store(true)
	ks.metrics.failures.Add(1)
	ks.warn("an actor has stopped itself before its first message",
		zap.String("key", k.name), zap.Int("attempts", k.falseStarts))
	if k.falseStarts >= maxFalseStarts {
		ks.dropWaiting(k, ks.cantStartText())
		return
	}
	pause := restartPauses.At(k.falseStarts - 1)
	k.pause = &startDue{k}
	ks.env.After(pause, ctx.Self(), k.pause)
	ks.startsIn(k, pause)
}

func (ks *keyTable) onStartDue(ctx actor.Context, m *startDue) {
	if k := m.key; k.pause == m && k.place != nil {
		k.pause = nil
		ks.figures.restarts++
		ks.settle(ctx, k)
	}
}

// onEnded handles an actor that has ended by itself. A singleton runs again after a pause, and any other actor if
// messages wait for it.
func (ks *keyTable) onEnded(ctx actor.Context, k *key) {
	if ks.host.singleton && ks.tenure.serving {
		// A write of the last run may still be on its way, so the next run gets another token.
		ks.tenure.getToken(ctx, rerunPauses.At(k.reruns))
		ks.startsIn(k, rerunPauses.At(k.reruns))
		k.reruns++
		ks.figures.restarts++
		return
	}
	ks.settle(ctx, k)
}

// onFailure restarts a failed actor after a pause, or stops it if it fails too often. actors.Supervise isn't
// used, because it takes time in proportion to all children that have failed, and logs each failure.
func (ks *keyTable) onFailure(system *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID, reason any) {
	k := ks.byActor[child.GetId()]
	if k == nil || k.activation.stopped {
		supervisor.StopChildren(child)
		return
	}
	ks.closeLane(k)
	a, now := k.activation, ks.env.Boot()
	if now-a.failedAt > failureWindow {
		a.failures = 0
	}
	a.suspended = true
	a.failures++
	a.failedAt = now
	ks.metrics.failures.Add(1)
	ks.warn("an actor failed", zap.String("key", k.name), zap.String("reason", fmt.Sprint(reason)), zap.Int("failures", a.failures))
	if !a.ready.Load() {
		k.cantStart.Store(true)
		ks.noteFailure(system, k.name, text("it panicked as it started: %v", reason))
	}
	if a.failures > maxRestarts {
		a.failed, a.fault = true, text("it panicked %d times: %v", a.failures, reason)
		a.refusesStash.Store(true)
		a.stop(system)
		return
	}
	if !ks.tenure.serving && !a.ready.Load() { // its successor shouldn't wait for further attempts
		a.stop(system)
		return
	}
	pause := restartPauses.At(a.failures - 1)
	ks.env.After(pause, ks.answers.server, &restartDue{a})
	ks.startsIn(k, pause)
}

func (ks *keyTable) onRestartDue(m *restartDue) {
	if a := m.activation; !a.stopped && ks.byActor[a.pid.GetId()] != nil {
		a.suspended = false
		ks.figures.restarts++
		actors.Restart(ks.answers.system, a.pid)
	}
}
