package consumer

import (
	"context"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
	"github.com/hupe1980/rivven-cluster/actors/live"
	"github.com/hupe1980/rivven-cluster/internal/testhooks/boundary"
)

// runner is the part of an agent that runs its tasks.
type runner struct {
	ctx    actor.Context
	system *actor.ActorSystem
	// caller names the tasks in the test kit's reports.
	caller  string
	stopped bool
}

// resume runs a continuation, unless it belongs to an earlier agent.
func (a *runner) resume(c *continuation) {
	if c.of == a && !a.stopped {
		c.run()
	}
}

// task runs one blocking call at a time outside the actor. The result of a call that was stopped is discarded.
type task struct {
	cancel func() // nil while nothing runs
	number uint64
}

func (t *task) runs() bool { return t.cancel != nil }

// interrupt ends the context of the call, whose result still counts.
func (t *task) interrupt() {
	if t.runs() {
		t.cancel()
	}
}

// stop ends the context of the call, and discards its result.
func (t *task) stop() {
	t.interrupt()
	t.cancel = nil
	t.number++
}

// continuation names its runner, because a restarted agent has the same address.
type continuation struct {
	of  *runner
	run func()
}

// IgnoreDeadLetterLogging keeps the tasks of a stopped node out of protoactor's log.
func (*continuation) IgnoreDeadLetterLogging() {}

// System makes the agent a ringactor.Node.
func (a *runner) System() *actor.ActorSystem { return a.system }

// run replaces a task's call. A timeout of 0 means none.
func (a *runner) run(t *task, timeout time.Duration, call func(context.Context) (then func())) {
	t.stop()
	self, number := a.ctx.Self(), t.number
	t.cancel = actors.Go(a.ctx, timeout, func(ctx context.Context) {
		then := call(boundary.WithCaller(ctx, a.caller))
		a.system.Root.Send(self, &continuation{a, func() {
			if t.number == number {
				t.cancel = nil
				then()
			}
		}})
	})
}

// after replaces a task's call with a pause.
func (a *runner) after(t *task, pause time.Duration, then func()) {
	a.run(t, 0, func(ctx context.Context) func() {
		_ = live.Sleep(ctx, a.system, pause) // it fails only if the task was stopped
		return then
	})
}
