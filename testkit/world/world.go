package world

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
)

// Config configures a world.
type Config struct {
	Seed uint64
	// AllowPanics lets actors panic; otherwise a panic that does not wrap [actors.ErrFatal] is a failure.
	AllowPanics bool
	// InOrder gives turns in the order in which actors got their messages, instead of an order that the seed decides.
	InOrder bool
	// StopAt is the number of the turn before which the run ends; 0 means never.
	StopAt uint64
	// Print, if set, gets a line for every turn and event.
	Print func(line string)
	// Marks, if set, gets a mark for every turn and event.
	Marks *[]Mark
	// TurnTime, if set, draws how long an actor takes for its next message. It is called when the actor has one and is idle, and the turn
	// happens when that time has passed. Without it turns take no time.
	TurnTime func(h *Host, actor string) time.Duration
	// BeforeTurn, if set, is called before an actor handles a message.
	BeforeTurn func(h *Host, actor string, message any)
	// AfterStep, if set, is called after each step.
	AfterStep func()
}

// World runs the actors of all its hosts on the goroutine that calls it, in an order that the seed decides and in virtual time. Nothing in
// it may be used from another goroutine, except by a task ([Host.Go]).
type World struct {
	config   Config
	now      time.Duration
	seq      uint64
	queue    queue
	ready    []*mailbox
	inTurn   *Host                                                  // nil between two turns
	charge   func(h *Host, actor string, turn func()) time.Duration // see ChargeTurns
	pick     *rand.Rand
	hosts    []*Host
	outside  *Host // runs the tasks of World.Go; nil until the first
	trace    *trace
	bubble   *bubble // nil outside bubble mode
	counts   map[string]int
	matchers []*matcher
	failure  *Failure
	stopped  bool

	withRealTimer atomic.Pointer[mailbox] // see ActorWithRealTimer
	turns         int                     // since the clock moved
	changes       uint64                  // what was scheduled and counted
	tasks         tasks
	stepping      int  // calls of Step that have not returned
	closed        bool // see Close
}

// Failure is the reason why a run ended early.
type Failure struct {
	Invariant string
	Message   string
	Step      uint64
	At        time.Duration
}

func (f *Failure) Error() string {
	return fmt.Sprintf("%s at step %d, t=%.3fs: %s", f.Invariant, f.Step, f.At.Seconds(), f.Message)
}

// maxTurnsAtOnce is how many turns may pass without the clock moving. More of them mean that actors send messages to each other in a loop.
const maxTurnsAtOnce = 500_000

// New makes a world without hosts.
func New(c Config) *World {
	w := &World{config: c, trace: newTrace(c), counts: make(map[string]int)}
	w.pick = w.SeededRand("schedule")
	w.tasks.init(w)
	return w
}

// Seed is the seed that the world began with.
func (w *World) Seed() uint64 { return w.config.Seed }

// Now is the virtual time since the world began.
func (w *World) Now() time.Duration {
	if w.bubble != nil && w.bubble.sleeping.Load() { // a goroutine asks that a timer has woken
		return bubbleTime()
	}
	return w.now
}

// Step runs one turn of one actor or, if no actor has a message, the next timer. It returns false if nothing is left to do, and after a
// failure.
func (w *World) Step() bool {
	w.checkCaller()
	if w.failure != nil || w.stopped {
		return false
	}
	w.stepping++
	defer func() { w.stepping-- }()
	if w.bubble != nil {
		w.bubble.deliver()
	}
	if len(w.ready) > 0 {
		w.runTurn()
	} else {
		w.endCancelledWaits()
		before := w.now
		if !w.fireNext() {
			return false
		}
		if w.now != before {
			w.turns = 0
		}
	}
	if w.config.AfterStep != nil {
		w.config.AfterStep()
	}
	return true
}

func (w *World) runTurn() {
	if w.config.StopAt > 0 && w.trace.steps+1 >= w.config.StopAt {
		w.stopped = true
		return
	}
	m := w.next()
	m.turn()
	if w.turns++; w.turns > maxTurnsAtOnce {
		w.Fail("no livelock", "%d turns without the clock moving, the last of %s", maxTurnsAtOnce, m)
	}
}

// next removes an actor from those that have a message.
func (w *World) next() *mailbox {
	n := len(w.ready)
	if w.config.InOrder {
		m := w.ready[0]
		w.ready = slices.Delete(w.ready, 0, 1)
		return m
	}
	i := 0
	if n > 1 {
		i = w.pick.IntN(n)
	}
	m := w.ready[i]
	w.ready[i] = w.ready[n-1]
	w.ready[n-1] = nil
	w.ready = w.ready[:n-1]
	return m
}

// Settle runs everything that is due at the present virtual time.
func (w *World) Settle() {
	due := func() bool {
		t := w.queue.first()
		return len(w.ready) > 0 || t != nil && t.at <= w.now
	}
	for due() && w.Step() {
	}
}

// RunFor lets d of virtual time pass.
func (w *World) RunFor(d time.Duration) {
	w.RunUntil(func() bool { return false }, d)
}

// RunUntil runs until f holds, for at most limit of virtual time, and reports whether it does.
func (w *World) RunUntil(f func() bool, limit time.Duration) bool {
	over := false
	alarm := w.After(limit, func() { over = true })
	defer alarm.Stop()
	for !f() {
		if over || !w.Step() {
			return f()
		}
	}
	return true
}

// Count counts something that happened, by name.
func (w *World) Count(name string) {
	w.changes++
	w.counts[name]++
}

// Changes grows with everything that anybody schedules or counts. It tells whether a function that should only look at the world did so.
func (w *World) Changes() uint64 { return w.seq + w.changes }

// Counts returns how often each thing happened that was counted.
func (w *World) Counts() map[string]int { return w.counts }

// Fail ends the run: an invariant does not hold. Only the first failure counts, and none once
// [World.Close] has begun to end the tasks.
func (w *World) Fail(invariant, format string, args ...any) {
	if !w.closed {
		w.catchUp()
		w.fail(invariant, format, args...)
	}
}

func (w *World) fail(invariant, format string, args ...any) {
	if w.failure == nil {
		w.failure = &Failure{Invariant: invariant, Message: fmt.Sprintf(format, args...), Step: w.trace.steps, At: w.now}
	}
}

// Failure returns why the run ended early, nil where it did not.
func (w *World) Failure() *Failure { return w.failure }

// Stopped reports whether the run ended at [Config.StopAt].
func (w *World) Stopped() bool { return w.stopped }
