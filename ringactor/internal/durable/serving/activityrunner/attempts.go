// Package activityrunner runs the attempts of activities. A running attempt belongs to a node and not to a leader.
//
// The server that has started an attempt normally sees it end. But if the partition moves as planned,
// by a transfer of the leadership or by a split, the server gives the attempt to its node's keeper. The
// keeper renews the attempt's lease with whichever server has the key then, and reports the outcome.
package activityrunner

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/actors/partition"
	"github.com/hupe1980/rivven-cluster/internal/process/crashes"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/limits"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/durable/serving/turn"
	"github.com/hupe1980/rivven-cluster/ringactor/internal/protocol"
)

// Node starts and counts the activity attempts of all partitions on one node, so that a drain can wait for them. Safe
// for concurrent use.
type Node struct {
	// Permits holds this node's permits for the cluster-wide limits.
	Permits limits.Pools

	keeper   atomic.Pointer[actor.PID] // nil while the keeper actor isn't running
	open     atomic.Int64
	draining atomic.Bool
}

// Keeper returns the actor that takes over running attempts when their partition moves, or nil if it isn't running.
func (n *Node) Keeper() *actor.PID { return n.keeper.Load() }

// Draining reports whether the node is about to stop, and is to start no further attempt.
func (n *Node) Draining() bool { return n.draining.Load() }

// Running tracks one call of an activity's function, from its start until its outcome is committed or no longer wanted.
// It has one owner at a time, which is told when the function returns: first the server that started it, and after a
// move the node's keeper. The owner must call Finish.
type Running struct {
	turn.Attempt
	// Overdue is the time, on Env.Boot, at which a function that has ignored its timeout is given up.
	Overdue time.Duration

	node     *Node
	run      *crashes.Run
	cancel   func()
	pulse    pulse
	owner    atomic.Pointer[actor.PID] // the actor that is told when the function returns
	outcome  atomic.Pointer[turn.Outcome]
	finished atomic.Bool
	revoked  atomic.Bool // the permit was revoked while the function ran, or a test has lost the outcome
}

// Returned tells the owner of an attempt that its function has returned. Local message.
type Returned struct{ *Running }

// IgnoreDeadLetterLogging keeps the application's data out of protoactor's log.
func (*Returned) IgnoreDeadLetterLogging() {}

// Overrun is the failure recorded for an attempt whose function still hasn't returned well after its timeout.
var Overrun = turn.Outcome{Failed: protocol.Failedf(partition.CodeUnavailable, "the activity has not returned after its timeout: it must end with its context")}

// overdueAfter is for how long a function may ignore the end of its context.
const overdueAfter = 5 * time.Second

// Longest returns how long an attempt may run before it counts as failed: its timeout, plus a grace period to return.
func Longest(timeout time.Duration) time.Duration { return min(timeout, 1<<60) + overdueAfter }

// traceCarrier is an actors.Tracer that can put a trace into a context.
type traceCarrier interface {
	WithTrace(ctx context.Context, trace actors.TraceContext) context.Context
}

// Start calls the function of an activity. The calling actor owns the attempt, and must call Finish. The
// permit, which may be nil, stays with the function until that returns. The attempt closes run, which may be nil too.
func (n *Node) Start(ctx actor.Context, attempt turn.Attempt, permit *limits.Permit, run *crashes.Run) *Running {
	system, it := ctx.ActorSystem(), attempt.Activity
	env, activity := actors.EnvOf(ctx), attempt.Settings.ActivityFor(it)
	timeout, now := activity.Timeout, env.Boot()
	a := &Running{Attempt: attempt, Overdue: now + Longest(timeout), node: n, run: run}
	a.pulse.timeout = activity.ProgressTimeout
	a.pulse.last.Store(int64(now))
	a.Send = func(ctx context.Context, report *protocol.Report) error {
		defer a.pulse.report(env)()
		return a.send(ctx, system, report)
	}
	a.owner.Store(ctx.Self())
	n.open.Add(1)
	carrier, traces := actors.Of(ctx).Tracer().(traceCarrier)
	permit.Use()
	a.cancel = actors.Go(ctx, timeout, func(ctx context.Context) {
		if trace := actors.ParseTraceContext(it.GetTrace()); traces && trace != "" {
			ctx = carrier.WithTrace(ctx, trace)
		}
		outcome := turn.Outcome{Failed: protocol.Failedf(partition.CodePanicked, "the activity ended its goroutine")}
		defer func() {
			a.revoked.Store(permit.Release() || outcome.Lost)
			run.Return()
			// We store the outcome and then read the owner, and a new owner does the reverse. So at least
			// one side sees the other.
			a.outcome.Store(&outcome)
			if a.finished.Load() {
				run.Close()
			}
			system.Root.Send(a.owner.Load(), &Returned{a})
		}()
		outcome = turn.RunActivity(ctx, &a.Attempt)
		if a.pulse.stalledAt.Load() != 0 {
			outcome = outcome.Stalled(a.pulse.timeout)
		}
	})
	permit.OnRevoke(a.cancel)
	if a.pulse.timeout > 0 {
		a.watchPulse(env)
	}
	return a
}

// Outcome returns the result of the activity's function, or nil while it is running.
func (a *Running) Outcome() *turn.Outcome { return a.outcome.Load() }

// IsCutOff reports whether the function has failed after it lost its permit. That is not its fault, and
// doesn't count as a failed attempt.
func (a *Running) IsCutOff() bool {
	o := a.Outcome()
	return o != nil && o.Failed != nil && !o.Final && a.revoked.Load()
}

// Cancel ends the function's context.
func (a *Running) Cancel() { a.cancel() }

// Finish cancels the attempt and stops counting it, so that a draining node no longer waits for it. It may be called
// more than once.
func (a *Running) Finish() {
	a.cancel()
	if !a.finished.Swap(true) {
		a.node.open.Add(-1)
		if a.Outcome() != nil { // otherwise it may still end the process, and is closed when it returns
			a.run.Acquit()
		}
	}
}

// ReportLate tells the activity's key that the function of an abandoned attempt has returned, if the key is waiting
// for it to stop. Should the report get lost, the key waits until the attempt's timeout and grace period have passed.
func (a *Running) ReportLate(ctx actor.Context) {
	if o := a.Outcome(); o != nil && a.Lingers && a.finished.Load() {
		ctx.Send(a.key(), a.LateReport(*o))
	}
}

// key returns the address of the activity's key, wherever that is served.
func (a *Running) key() *actor.PID {
	return actor.NewPID(actors.KindAddressPrefix+a.Kind, a.Activity.GetKey())
}

// send sends a report from the activity's function to its key, and waits for the answer.
func (a *Running) send(ctx context.Context, system *actor.ActorSystem, report *protocol.Report) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if a.finished.Load() { // the caller may pass a context that outlives the attempt
		return protocol.Superseded.AsError()
	}
	res, err := live.Ask(ctx, system, a.key(), report)
	if failed, ok := res.(*partition.Failed); ok {
		return failed.AsError()
	}
	return err
}
