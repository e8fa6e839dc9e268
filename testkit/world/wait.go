package world

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/hupe1980/rivven-cluster/actors"
)

// The errors of calls that wait.
var (
	errNodeEnded = fmt.Errorf("the process of the node has ended: %w", context.Canceled)
	errRunEnded  = fmt.Errorf("the simulation has ended: %w", context.Canceled)
	errStray     = errors.New("a goroutine calls a simulated node: start it with Node.Go, or set Scenario.Bubble")
	errInStep    = errors.New("an actor, an invariant or a function of World.At or World.On can't wait: call from Setup, or from a task of Node.Go")
	errRealTimer = errors.New("the deadline of the context is in real time: set Scenario.Bubble, or pass a context without a deadline")
)

const (
	// scriptPatience is how long the world's own goroutine waits for an answer, in virtual time.
	scriptPatience = time.Hour
	// The number of calls that can only fail after which a goroutine is taken to repeat them for ever.
	maxFutileAfterEnd = 100
	maxFutile         = 100_000
)

// waiter is a call that waits for the world: one of a task, of another goroutine in a bubble, or of
// the world's own goroutine, which runs the world meanwhile.
type waiter struct {
	env   *env  // that is called
	owner *env  // in which the caller runs
	task  *task // nil if the caller is none
	ctx   context.Context
	ready chan struct{} // closed when the caller may go on; nil for the world's goroutine
	stop  func()        // undoes what the call has begun; may be nil

	finished, resumed bool
	answer            any
	err               error
}

// Ask implements live.Ask. It calls send with a return address, and waits for the first answer.
func (e *env) Ask(ctx context.Context, message any, send func(sender *actor.PID)) (any, error) {
	return e.wait(ctx, message, func(x *waiter) {
		registry := e.system.ProcessRegistry
		pid, _ := registry.Add(returnAddress{x}, "ask"+actors.NextID(e.system))
		x.stop = func() { registry.Remove(pid) }
		send(pid)
	})
}

// Sleep implements live.Sleep.
func (e *env) Sleep(ctx context.Context, d time.Duration) error {
	_, err := e.wait(ctx, d, func(x *waiter) {
		timer := e.host.world.After(d, func() { x.finish(d, nil) })
		x.stop = func() { timer.Stop() }
	})
	return err
}

// Until implements live.Remaining for the context of a task, which has a deadline if ok is true.
func (e *env) Until(ctx context.Context) (remaining time.Duration, ok bool) {
	t, _ := ctx.Value(taskKey{}).(*task)
	if ctx.Err() != nil { // callers give up before they ask
		e.countFutile(t)
	}
	deadline, ok := ctx.Deadline()
	if ok && t != nil && deadline.Equal(t.ctx.source.deadline) {
		return t.ctx.due - e.host.world.Now(), true
	}
	return time.Until(deadline), ok
}

// countFutile counts a call that can only fail, and ends a goroutine that repeats such calls. The
// loop of a real process would have ended with the crash.
func (e *env) countFutile(t *task) {
	w := e.host.world
	count, limit := &e.futile, int64(maxFutile)
	if t != nil {
		count = &t.futile
		if t.env.over.Load() {
			limit = maxFutileAfterEnd
		}
	}
	if count.Add(1) <= limit && !w.tasks.ending.Load() || w.onOwnGoroutine() {
		return
	}
	if t != nil && !t.env.over.Load() {
		trace := stack()
		w.do(t.name, func() { w.Fail("no livelock", "%s repeats a call whose context has ended:\n%s", t, trace) })
	}
	runtime.Goexit()
}

func (w *World) onOwnGoroutine() bool {
	if w.bubble != nil {
		return w.bubble.onOwnGoroutine()
	}
	return goroutineID() == w.tasks.own
}

// wait lets the world call begin, and returns when the waiter is finished or ctx has ended. The
// subject orders calls that goroutines make at the same time.
func (e *env) wait(ctx context.Context, subject any, begin func(*waiter)) (any, error) {
	w := e.host.world
	x := &waiter{env: e, owner: e, ctx: ctx}
	x.task, _ = ctx.Value(taskKey{}).(*task)
	deadline, timed := ctx.Deadline()
	realTimer := w.bubble == nil && timed && (x.task == nil || !deadline.Equal(x.task.ctx.source.deadline))
	running := w.tasks.running.Load()
	switch {
	case running != nil && running.goroutine.Load() == goroutineID():
		x.task = running
	case w.onOwnGoroutine():
		x.task = nil
	case w.bubble == nil:
		w.tasks.stray.CompareAndSwap(nil, new(stack()))
		return nil, errStray
	default:
		return x.waitInBubble(subject, begin)
	}
	switch {
	case realTimer:
		return nil, w.misuse(errRealTimer)
	case x.task == nil:
		return x.runWorld(begin)
	}
	if err := x.admit(); err != nil {
		return nil, err
	}
	x.begin(begin)
	x.task.yield <- struct{}{}
	<-x.ready
	return x.answer, x.err
}

func (w *World) misuse(err error) error {
	w.Fail(Blocked, "%v:\n%s", err, stack())
	return err
}

// admit prepares the wait of another goroutine than the world's. It fails if a life has ended.
func (x *waiter) admit() error {
	x.ready = make(chan struct{})
	if x.task != nil {
		x.owner = x.task.env
	}
	if x.owner.over.Load() {
		x.env.countFutile(x.task)
		return errNodeEnded
	}
	if x.task != nil && x.ctx.Err() == nil {
		x.task.futile.Store(0)
	}
	return nil
}

func (x *waiter) waitInBubble(subject any, begin func(*waiter)) (any, error) {
	if err := x.admit(); err != nil {
		return nil, err
	}
	key := func() string {
		var number uint64
		if x.task != nil {
			number = x.task.number
		}
		return fmt.Sprint(number, x.env.host.id, contentKey(subject))
	}
	x.env.host.world.bubble.keep("wait", key, func() { x.begin(begin) })
	// The end of the context comes through the world, too, which thus decides who goes on first.
	select {
	case <-x.ready:
	case <-x.ctx.Done():
		x.env.host.world.bubble.keep("cancel", key, func() { x.finish(nil, x.ctx.Err()) })
		<-x.ready
	}
	return x.answer, x.err
}

// runWorld is the wait of the world's own goroutine.
func (x *waiter) runWorld(begin func(*waiter)) (any, error) {
	w := x.env.host.world
	if w.stepping > 0 {
		return nil, w.misuse(errInStep)
	}
	if deadline, ok := x.ctx.Deadline(); ok {
		defer w.After(time.Until(deadline), func() {}).Stop()
	}
	x.begin(begin)
	if w.RunUntil(func() bool { return x.resumed }, scriptPatience) {
		return x.answer, x.err
	}
	if !w.stopped {
		w.Fail("calls are answered", "not within %v:\n%s", scriptPatience, stack())
	}
	x.resume()
	if x.env.futile.Add(1) > maxFutile {
		panic(fmt.Sprintf("testkit: Setup repeats a call for ever, although the seed has ended: %v", w.failure))
	}
	return nil, errRunEnded
}

// begin registers the waiter, and starts its call as soon as the caller's host is not paused.
func (x *waiter) begin(start func(*waiter)) {
	w := x.env.host.world
	w.tasks.waiters = append(w.tasks.waiters, x)
	w.tasks.mustPoll.Store(true)
	if x.owner.over.Load() || x.env.over.Load() {
		w.After(w.tasks.wakeDelay(), w.endTasks)
		return
	}
	x.owner.host.WhenAwake(x.owner.life, func() {
		if !x.finished {
			start(x)
		}
	})
}

// finish sets the result, unless there is one, and schedules the caller's next turn.
func (x *waiter) finish(answer any, err error) {
	if x.finished {
		return
	}
	x.finished, x.answer, x.err = true, answer, err
	if w := x.env.host.world; x.ready == nil { // no pause holds the world's goroutine
		w.After(w.tasks.wakeDelay(), x.resume)
		return
	}
	x.owner.soon(x.resume)
}

// resume lets the caller go on.
func (x *waiter) resume() {
	if x.resumed {
		return
	}
	x.finished, x.resumed = true, true
	w := x.env.host.world
	w.tasks.waiters = slices.DeleteFunc(w.tasks.waiters, func(other *waiter) bool { return other == x })
	if x.stop != nil {
		x.stop()
	}
	if x.ready != nil {
		w.handOver(x.task, x.answer, func() { close(x.ready) })
	}
}

// endCancelledWaits finishes the waiters whose context has ended. Anybody may cancel a context,
// and package context would tell that only on another goroutine.
func (w *World) endCancelledWaits() {
	if !w.tasks.mustPoll.Swap(false) {
		return
	}
	hasOthers := false
	for _, x := range w.tasks.waiters {
		if x.finished || w.bubble != nil && x.ready != nil {
			continue
		}
		if err := x.ctx.Err(); err != nil {
			x.finish(nil, err)
		} else if _, ofTask := x.ctx.(*taskContext); !ofTask {
			hasOthers = true
		}
	}
	if hasOthers {
		w.tasks.mustPoll.Store(true)
	}
}

// returnAddress is the process that takes the answer to an Ask.
type returnAddress struct{ waiter *waiter }

func (a returnAddress) SendUserMessage(_ *actor.PID, message any) {
	finish := func() { a.waiter.finish(actor.UnwrapEnvelopeMessage(message), nil) }
	if !a.waiter.env.host.world.Defer("answer", func() string { return contentKey(message) }, finish) {
		finish()
	}
}

func (a returnAddress) SendSystemMessage(pid *actor.PID, message any) {
	a.SendUserMessage(pid, message)
}
func (returnAddress) Stop(*actor.PID) {}
