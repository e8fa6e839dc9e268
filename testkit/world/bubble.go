package world

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// bubble lets actors and tasks start goroutines, and use channels and the timers of package time.
// The world runs in a bubble of testing/synctest, whose clock moves with the world's. What other
// goroutines send is kept until all of them wait, and is then delivered in an order that does not
// depend on the runtime; synctest alone would shuffle it.
type bubble struct {
	world   *World
	id      atomic.Pointer[string] // by which the runtime knows the bubble
	own     uint64                 // the world's goroutine
	arrived chan struct{}

	// waits is odd while the world's goroutine waits for the others, and grows with each wait.
	waits     atomic.Uint64
	sleeping  atomic.Bool // the bubble's clock may be ahead of World.now
	abandoned atomic.Bool // RunInBubble has returned without the world's goroutine

	mu   sync.Mutex
	kept []delivery
}

// delivery is something that another goroutine did to the world.
type delivery struct {
	from uint64 // the goroutine
	to   string
	key  func() string
	do   func()
}

// lingerFor is the virtual time that goroutines get to end after the world has. Some wait for a
// timer, such as the one with which protoactor throttles its log of dead letters.
const lingerFor = time.Hour

// RunInBubble calls run in a bubble of testing/synctest, for actors and tasks that use goroutines
// or Go's own timers, and then closes the world. In the bubble, time.Now is [Epoch] plus
// [World.Now]. Goroutines that never end, or that stop the bubble's clock, are a failure.
func (w *World) RunInBubble(t testing.TB, run func()) {
	test, ok := t.(*testing.T)
	if !ok {
		t.Fatal("testkit: bubble mode needs a *testing.T")
	}
	b := &bubble{world: w}
	returned, ended := false, make(chan any, 1)
	go func() { // so that the test can go on without a bubble that is stuck
		defer func() { ended <- recover() }()
		synctest.Test(test, func(*testing.T) {
			self := thisGoroutine()
			b.own = self.id
			b.id.Store(&self.bubble)
			b.arrived, w.bubble = make(chan struct{}, 1), b
			time.Sleep(time.Until(Epoch.Add(w.now)))
			defer b.wait(func() { time.Sleep(lingerFor) })
			defer w.Close()
			WithSeededCrypto(w.Seed(), run)
		})
		returned = true
	}()
	reason, stuck := b.watch(ended)
	switch {
	case len(stuck) > 0:
		w.fail(Blocked, "a goroutine waits for a mutex, a socket or a channel from outside of the "+
			"bubble, which stops virtual time. Hold no mutex while you wait, replace I/O by a fake, "+
			"and make channels and contexts in Setup or later:%s", stacks(stuck))
	case strings.HasPrefix(fmt.Sprint(reason), "deadlock"):
		w.fail(Blocked, "goroutines wait for ever. Let them end with their context, and let Setup "+
			"wait with World.Await:%s", stacks(b.remaining()))
	case reason != nil:
		panic(reason)
	case !returned:
		t.FailNow()
	}
}

// stuckAfter is for how many seconds of real time a lock or I/O may hold up a world.
const stuckAfter = 5

// watch waits outside of the bubble until that ends, or until it is held up by goroutines that
// synctest doesn't regard as waiting.
func (b *bubble) watch(ended <-chan any) (reason any, stuck []goroutine) {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	for seconds, before := 0, uint64(0); seconds < stuckAfter; seconds++ {
		select {
		case reason = <-ended:
			return reason, nil
		case <-ticker.C:
		}
		waits := b.waits.Load()
		if stuck = nil; waits == before && waits%2 == 1 {
			stuck = b.holdingUp()
		}
		if before = waits; len(stuck) == 0 {
			seconds = -1
		}
	}
	b.abandoned.Store(true)
	return nil, stuck
}

// holdingUp returns the goroutines of the bubble that wait for something outside of it, and none
// if another one still works.
func (b *bubble) holdingUp() (stuck []goroutine) {
	for _, g := range allGoroutines() {
		switch {
		case g.bubble != *b.id.Load() || g.durable():
		case g.waitsForEvent() || g.waitsForResource():
			stuck = append(stuck, g)
		default:
			return nil
		}
	}
	return stuck
}

// remaining returns the goroutines of the bubble after synctest has found them deadlocked.
func (b *bubble) remaining() []goroutine {
	return slices.DeleteFunc(allGoroutines(), func(g goroutine) bool {
		return g.bubble != *b.id.Load() || strings.Contains(g.text, "testing.testingSynctestTest(")
	})
}

// onOwnGoroutine reports whether the world's goroutine calls, outside of wait.
func (b *bubble) onOwnGoroutine() bool { return b.waits.Load()%2 == 0 && goroutineID() == b.own }

// InBubble reports whether the world runs in bubble mode.
func (w *World) InBubble() bool { return w.bubble != nil }

// Defer keeps f for later if another goroutine than the world's calls, and reports whether it did. Only bubble mode has other goroutines.
func (w *World) Defer(to string, key func() string, f func()) bool {
	if w.bubble == nil || w.bubble.onOwnGoroutine() {
		return false
	}
	w.bubble.keep(to, key, f)
	return true
}

func (b *bubble) keep(to string, key func() string, do func()) {
	from := goroutineID()
	b.mu.Lock()
	b.kept = append(b.kept, delivery{from, to, key, do})
	b.mu.Unlock()
	b.interrupt()
}

// interrupt ends sleepUntil.
func (b *bubble) interrupt() {
	select {
	case b.arrived <- struct{}{}:
	default:
	}
}

// catchUp moves the world's clock if a task changes the world after a timer has woken it.
func (w *World) catchUp() {
	if w.bubble != nil && w.bubble.sleeping.Load() {
		w.now = bubbleTime()
		w.bubble.interrupt()
	}
}

// wait calls first, which may be nil, and then waits until every other goroutine waits.
func (b *bubble) wait(first func()) {
	b.waits.Add(1)
	if first != nil {
		first()
	}
	synctest.Wait()
	b.waits.Add(1)
	if b.abandoned.Load() {
		<-never
	}
}

// never stops a goroutine in a bubble without a report of a deadlock.
var never = make(chan struct{})

// deliver waits until every other goroutine waits, and delivers what they did.
func (b *bubble) deliver() {
	b.wait(nil)
	b.mu.Lock()
	kept := b.kept
	b.kept = nil
	b.mu.Unlock()
	select {
	case <-b.arrived:
	default:
	}
	for _, d := range inOrder(kept) {
		d.do()
	}
}

// inOrder keeps the order of each goroutine, and orders the goroutines by what they did.
func inOrder(kept []delivery) []delivery {
	if !slices.ContainsFunc(kept, func(d delivery) bool { return d.from != kept[0].from }) {
		return kept
	}
	keys, first := make(map[uint64]string), make(map[uint64]int)
	for i, d := range kept {
		if _, seen := first[d.from]; !seen {
			first[d.from] = i
		}
		keys[d.from] += d.to + "\x00" + d.key() + "\x00"
	}
	slices.SortStableFunc(kept, func(x, y delivery) int {
		if order := strings.Compare(keys[x.from], keys[y.from]); order != 0 {
			return order
		}
		return first[x.from] - first[y.from]
	})
	return kept
}

// sleepUntil moves the bubble's clock to a time of the world, or to the time at which another
// goroutine did something. It reports whether no goroutine did anything until then, which includes
// those whose timers are due at that very time.
func (b *bubble) sleepUntil(at time.Duration) bool {
	timer := time.NewTimer(at - bubbleTime())
	defer timer.Stop()
	interrupted := false
	b.sleeping.Store(true)
	b.wait(func() {
		select {
		case <-timer.C:
		case <-b.arrived:
			interrupted = true
		}
	})
	b.sleeping.Store(false)
	b.world.now = bubbleTime()
	return !interrupted && len(b.arrived) == 0
}

// bubbleTime is the world's time as the clock of the caller's bubble shows it.
func bubbleTime() time.Duration { return time.Since(Epoch) }
