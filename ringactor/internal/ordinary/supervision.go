package ordinary

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"go.uber.org/zap"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

const (
	// An actor is restarted up to maxRestarts times, and stopped at its next failure. The count starts over after
	// failureWindow without a failure.
	maxRestarts   = 10
	failureWindow = time.Minute
)

// The pauses before an actor that has failed is restarted, and before a singleton that has ended runs again.
var (
	restartPauses = backoff.Policy{Min: 10 * time.Millisecond, Max: 10 * time.Second}
	rerunPauses   = backoff.Policy{Min: time.Second, Max: 16 * time.Second}
)

// restartDue is the timer after which a failed actor is restarted.
type restartDue struct {
	activation *activation
	supervisor actor.Supervisor
}

func (ks *keyTable) onActorStopped(ctx actor.Context, who *actor.PID) {
	k := ks.byActor[who.GetId()]
	if k == nil {
		return
	}
	a := k.activation
	if a.working.Load() > 0 && !a.leftBehind { // a workEnded follows
		a.ended, a.stopped = true, true
		a.halted.Store(true)
		return
	}
	delete(ks.byActor, who.GetId())
	k.activation = nil
	ks.singletonRun.Acquit()
	switch {
	case a.stopping && !a.failed:
		ks.settle(ctx, k)
		return
	case !ks.host.singleton && !a.tookMessage.Load(): // the next actor would end in the same way
		ks.dropWaiting(k, "it has stopped before its first message")
	case ks.env.Boot()-a.startedAt > failureWindow:
		k.reruns = 0
	}
	if ks.host.singleton {
		ks.noteEndOfRun(ctx.ActorSystem(), a)
	}
	ks.onEnded(ctx, k)
}

// onEnded handles an actor that has ended by itself. A singleton runs again after a pause, and any other actor if
// messages wait for it.
func (ks *keyTable) onEnded(ctx actor.Context, k *key) {
	if ks.host.singleton && ks.tenure.serving {
		// A write of the last run may still be on its way, so the next run gets another token.
		ks.tenure.getToken(ctx, rerunPauses.At(k.reruns))
		ks.startsIn(k, rerunPauses.At(k.reruns))
		k.reruns++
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
		a.stop(system)
		return
	}
	if !ks.tenure.serving && !a.ready.Load() { // its successor shouldn't wait for further attempts
		a.stop(system)
		return
	}
	pause := restartPauses.At(a.failures - 1)
	ks.env.After(pause, ks.answers.server, &restartDue{a, supervisor})
	ks.startsIn(k, pause)
}

func (ks *keyTable) onRestartDue(m *restartDue) {
	if a := m.activation; !a.stopped && ks.byActor[a.pid.GetId()] != nil {
		a.suspended = false
		m.supervisor.RestartChildren(a.pid)
	}
}
