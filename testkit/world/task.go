package world

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hupe1980/rivven-cluster/internal/pacing/backoff"
)

// Blocked is the invariant of a [Failure] whose code waits in a way that the world can't simulate.
const Blocked = "all waiting is simulated"

// maxWakeDelay limits the random time that passes before a task starts or gets an answer. It lets
// the seed order the tasks, and keeps their timers from being due at the same time. It also lets
// the clock move while a task repeats a call that fails at once.
const maxWakeDelay = 100 * time.Microsecond

// tasks are the tasks of a world, and the calls that wait for it.
type tasks struct {
	rand    *rand.Rand
	count   uint64
	open    map[uint64]*task // by number: those that run, or whose context has not ended
	waiters []*waiter
	// mustPoll is false while every waiter has the context of a task, and none of those has ended since the last look.
	mustPoll atomic.Bool
	ending   atomic.Bool // the world is closed

	// Outside of bubbles, the world's goroutine waits while a task runs.
	own     uint64 // the world's goroutine
	running atomic.Pointer[task]
	stray   atomic.Pointer[string] // the stack of another goroutine that has called the world
}

func (ts *tasks) init(w *World) {
	ts.rand, ts.open, ts.own = w.SeededRand("tasks"), make(map[uint64]*task), goroutineID()
}

func (ts *tasks) wakeDelay() time.Duration {
	return 1 + time.Duration(ts.rand.Int64N(int64(maxWakeDelay)))
}

// task is a function that runs on a goroutine of its own in one life of a host.
type task struct {
	env    *env
	name   string
	number uint64
	ctx    *taskContext
	timer  *Timer       // of the timeout; nil for none
	futile atomic.Int64 // calls with a context that had ended, since the last wait
	// isBrief means that an actor has started the task, so its context ends when its work returns.
	isBrief bool

	// Outside of bubbles:
	goroutine  atomic.Uint64
	yield      chan struct{} // the task waits for the world, or has returned
	lost       atomic.Bool   // it has waited for something unknown, and must not touch the world
	awaitsDone bool          // it waits in <-ctx.Done()
}

func (t *task) String() string {
	if t.env.host == t.env.host.world.outside {
		return "task " + t.name
	}
	return fmt.Sprintf("task %s of node %d", t.name, t.env.host.id)
}

// taskStarts is what the trace shows for the first turn of a task.
type taskStarts struct{}

// Go starts work as a task in the present life of the host, and does nothing if the host is down.
// The context of work ends with that life, even if work has returned before.
//
// One task runs at a time, until it waits: in live.Ask, in live.Sleep or in <-ctx.Done(). Any other
// waiting needs [World.RunInBubble], and is a failure without it. So is a panic.
func (h *Host) Go(name string, work func(context.Context)) {
	e := h.env
	if e != nil {
		h.world.do(name, func() { e.start(e.newTask(name, 0), 0, work, false) })
	}
}

// Go starts work as a task outside of all hosts, like a program on a machine that never fails. It waits as
// [Host.Go] describes, and its context ends with the world.
func (w *World) Go(name string, work func(context.Context)) {
	w.do(name, func() {
		if w.outside == nil {
			w.outside = &Host{world: w}
			w.outside.Boot()
		}
		w.outside.Go(name, work)
	})
}

// Go implements actors.Go.
func (e *env) Go(name string, timeout time.Duration, work func(context.Context)) (cancel func()) {
	w, t := e.host.world, e.newTask(name, timeout)
	if uncharged := work; w.charge != nil {
		work = func(ctx context.Context) { w.charge(e.host, name, func() { uncharged(ctx) }) }
	}
	w.do(name, func() { e.start(t, timeout, work, true) })
	end := func() { t.endContext(context.Canceled) }
	return func() { w.do(name, func() { w.After(0, end) }) }
}

// do calls f now or, for a goroutine in a bubble, as soon as the world can.
func (w *World) do(key string, f func()) {
	if !w.Defer("task", func() string { return key }, f) {
		f()
	}
}

func (e *env) newTask(name string, timeout time.Duration) *task {
	t := &task{env: e, name: name, yield: make(chan struct{}, 1)}
	t.ctx = newTaskContext(t, timeout)
	return t
}

// start schedules a task. If brief is set, its context ends when work returns.
func (e *env) start(t *task, timeout time.Duration, work func(context.Context), brief bool) {
	if e.over.Load() {
		return
	}
	h, w := e.host, e.host.world
	w.tasks.count++
	t.number = w.tasks.count
	t.isBrief = brief
	w.tasks.open[t.number] = t
	if timeout != 0 {
		expire := func() { t.endContext(context.DeadlineExceeded) }
		t.timer = w.After(timeout, func() {
			if h.Awake(e.life) {
				expire()
			} else {
				e.soon(expire)
			}
		})
	}
	e.soon(func() { w.handOver(t, taskStarts{}, func() { go t.run(work, brief) }) })
}

// soon calls turn as a step of its own, after a short random time in which the life is awake.
func (e *env) soon(turn func()) { e.whenAwakeAfter(e.host.world.tasks.wakeDelay(), turn) }

func (e *env) whenAwakeAfter(d time.Duration, turn func()) {
	h := e.host
	h.world.After(d, func() {
		switch {
		case h.Awake(e.life):
			turn()
		case h.busy: // after another delay, an actor would be spending time again
			h.WhenAwake(e.life, func() { e.whenAwakeAfter(0, turn) })
		default:
			h.WhenAwake(e.life, func() { e.soon(turn) })
		}
	})
}

// run is the task's goroutine.
func (t *task) run(work func(context.Context), brief bool) {
	w, key := t.env.host.world, strconv.FormatUint(t.number, 10)
	t.goroutine.Store(goroutineID())
	defer func() {
		reason := recover()
		if t.lost.Load() {
			return
		}
		if reason != nil {
			trace := stack()
			w.do(key, func() { t.panicked(reason, trace) })
		}
		if brief {
			w.do(key, func() { w.After(0, func() { t.endContext(context.Canceled) }) })
		}
		t.yield <- struct{}{}
	}()
	WithSeededCrypto(SeededRand(w.Seed(), "task/"+key).Uint64(), func() { work(t.ctx) })
}

func (t *task) panicked(reason any, trace string) {
	w := t.env.host.world
	if w.closed {
		return
	}
	w.Record(Event{Kind: "panic", Node: t.env.host.id, Detail: fmt.Sprintf("task %s: %v", t.name, reason)})
	if !w.config.AllowPanics {
		w.Fail("no task panics", "%s: %v\n%s", t, reason, trace)
	}
}

// endContext ends the task's context, unless it has ended.
func (t *task) endContext(reason error) {
	w := t.env.host.world
	if w.tasks.open[t.number] == nil {
		return
	}
	delete(w.tasks.open, t.number)
	if t.timer != nil {
		t.timer.Stop()
	}
	end := func() {
		t.ctx.source.end(reason)
		t.env.host.world.tasks.mustPoll.Store(true)
	}
	if w.bubble == nil && !t.awaitsDone {
		end()
		return
	}
	t.awaitsDone = false
	w.handOver(t, nil, end)
}

// handOver calls wake, which makes a goroutine go on, and returns when that waits again or has
// ended. The task is nil for a goroutine in a bubble that belongs to none. The trace shows
// what, unless that is nil.
func (w *World) handOver(t *task, what any, wake func()) {
	if t != nil && what != nil && !t.env.over.Load() {
		w.traceTask(t, what)
	}
	if w.bubble != nil {
		w.bubble.wait(wake)
		w.bubble.deliver()
		return
	}
	firstLook := time.Duration(1+len(w.tasks.waiters)/8) * time.Millisecond // a look reads the stacks of all
	w.tasks.running.Store(t)
	wake()
	t.awaitYield(firstLook)
	w.tasks.running.Store(nil)
}

// lookForMistakeAfter delays the look at a task that can't be waiting in <-ctx.Done(). Such a task
// has made a mistake, or more likely waits for a processor. A look stops all worlds, so that their
// tasks seem slow too.
const lookForMistakeAfter = 250 * time.Millisecond

// awaitYield waits until the task waits for the world. If that takes long, it looks at what the
// task's goroutine does.
func (t *task) awaitYield(firstLook time.Duration) {
	looks := backoff.Policy{Min: time.Millisecond, Max: 100 * firstLook}
	var waited, heldUp time.Duration // sums of pauses, so that a stall of the whole program counts little
	timer := time.NewTimer(looks.Min)
	defer timer.Stop()
	for pause := looks.Min; ; pause = looks.After(pause) {
		timer.Reset(pause)
		select {
		case <-t.yield:
			return
		case <-timer.C:
		}
		if waited += pause; waited < firstLook || waited < lookForMistakeAfter && t.ctx.lastDone() == "" {
			continue
		}
		g := findGoroutine(allGoroutines(), t.goroutine.Load())
		if heldUp += pause; !g.waitsForResource() {
			heldUp = 0
		}
		switch {
		case len(t.yield) > 0:
		case g.state == "chan receive" && g.line() == t.ctx.lastDone():
			t.awaitsDone = true
			return
		case g.waitsForEvent() || heldUp > stuckAfter*time.Second:
			t.lost.Store(true)
			t.env.host.world.fail(Blocked, "%s waits for something else than an actor, testkit.Sleep or "+
				"<-ctx.Done(). Set Scenario.Bubble for timers, select, channels and goroutines. Hold no "+
				"mutex while you wait, and replace I/O by a fake:\n%s", t, g.text)
			return
		}
	}
}

// end notes that the life is over. Its tasks learn that in the next step.
func (e *env) end() {
	if e == nil || e.over.Swap(true) {
		return
	}
	if w := e.host.world; len(w.tasks.open) > 0 || len(w.tasks.waiters) > 0 {
		w.After(0, w.endTasks)
	}
}

// endTasks ends the contexts and the waits of all lives that are over.
func (w *World) endTasks() {
	for _, number := range slices.Sorted(maps.Keys(w.tasks.open)) {
		if t := w.tasks.open[number]; t != nil && t.env.over.Load() {
			t.endContext(context.Canceled)
		}
	}
	for _, x := range slices.Clone(w.tasks.waiters) {
		if x.owner.over.Load() {
			x.answer, x.err = nil, errNodeEnded
			x.resume()
		} else if x.env.over.Load() {
			x.finish(nil, errNodeEnded)
		}
	}
}

// Close ends all tasks, so that their goroutines don't outlive the test. What they do meanwhile is
// no failure, unless they wait for ever. No step may follow.
func (w *World) Close() {
	if w.closed {
		return
	}
	if w.bubble != nil {
		w.bubble.deliver()
	}
	w.checkCaller()
	w.closed = true
	w.tasks.ending.Store(true)
	for _, h := range w.hosts {
		h.env.end()
	}
	if w.outside != nil {
		w.outside.env.end()
	}
	w.endTasks()
}

// checkCaller fails if a task tries to run the world, and ends that task. It also reports a
// goroutine that has called a world without a bubble.
func (w *World) checkCaller() {
	if trace := w.tasks.stray.Load(); trace != nil {
		w.Fail(Blocked, "%v:\n%s", errStray, *trace)
	}
	if w.tasks.running.Load() != nil || w.bubble != nil && w.bubble.waits.Load()%2 == 1 {
		w.Fail(Blocked, "only Setup can run the world, as RunFor, Await and ExpectMsg do. A task waits "+
			"with testkit.Sleep:\n%s", stack())
		runtime.Goexit()
	}
}
