package world

import (
	"slices"
	"time"
)

// Timer is something that happens at a virtual time: a message that is due, a frame that arrives, a disk that is done, a fault. What is
// due at the same time happens in the order in which it was scheduled.
type Timer struct {
	at      time.Duration
	seq     uint64
	action  Action
	stopped bool // or has fired
	pooled  bool // nobody else refers to it, so it is used again
}

// Action is what a timer does. A type that implements it costs less than a closure.
type Action interface{ Run() }

type callback func()

func (f callback) Run() { f() }

// Stop prevents the timer from firing and reports whether it did.
func (t *Timer) Stop() bool {
	stopped := !t.stopped
	t.stopped, t.action = true, nil
	return stopped
}

// queue holds what is scheduled: what is due now in the order in which it was scheduled, and the rest in a heap.
type queue struct {
	now   []*Timer
	head  int      // of now
	later []*Timer // every timer comes before its four children
	full  int      // the length of later at which it is searched for stopped timers
	pool  []*Timer
}

func (t *Timer) before(o *Timer) bool { return t.at < o.at || t.at == o.at && t.seq < o.seq }

func (q *queue) take() *Timer {
	n := len(q.pool)
	if n == 0 {
		return &Timer{}
	}
	t := q.pool[n-1]
	q.pool = q.pool[:n-1]
	return t
}

func (q *queue) push(t *Timer) {
	if len(q.later) >= q.full {
		q.removeStopped()
	}
	q.later = append(q.later, t)
	i := len(q.later) - 1
	for i > 0 {
		up := (i - 1) / 4
		if !t.before(q.later[up]) {
			break
		}
		q.later[i] = q.later[up]
		i = up
	}
	q.later[i] = t
}

// first returns the next timer, nil for none.
func (q *queue) first() *Timer {
	switch {
	case q.head == len(q.now) && len(q.later) == 0:
		return nil
	case q.head == len(q.now):
		return q.later[0]
	case len(q.later) == 0 || q.now[q.head].before(q.later[0]):
		return q.now[q.head]
	}
	return q.later[0]
}

// remove removes the timer that the last call of first returned.
func (q *queue) remove(t *Timer) {
	if q.head < len(q.now) && q.now[q.head] == t {
		q.now[q.head] = nil
		if q.head++; q.head == len(q.now) {
			q.now, q.head = q.now[:0], 0
		}
		return
	}
	n := len(q.later) - 1
	last := q.later[n]
	q.later[n] = nil
	if q.later = q.later[:n]; n > 0 {
		q.sink(last, 0)
	}
}

// removeStopped removes the stopped timers from the heap. Most timers are deadlines, which are far away and stopped soon.
func (q *queue) removeStopped() {
	q.later = slices.DeleteFunc(q.later, func(t *Timer) bool { return t.stopped })
	for i := (len(q.later)+2)/4 - 1; i >= 0; i-- {
		q.sink(q.later[i], i)
	}
	q.full = max(2*len(q.later), 64)
}

// sink finds the place of a timer in the heap, from the one at i down.
func (q *queue) sink(t *Timer, i int) {
	h := q.later
	for {
		least := 4*i + 1
		if least >= len(h) {
			break
		}
		for c := least + 1; c < min(4*i+5, len(h)); c++ {
			if h[c].before(h[least]) {
				least = c
			}
		}
		if t.before(h[least]) {
			break
		}
		h[i] = h[least]
		i = least
	}
	h[i] = t
}

// After calls f once d of virtual time has passed. A d of zero or less means now, behind what is due already.
func (w *World) After(d time.Duration, f func()) *Timer {
	t := &Timer{}
	w.schedule(t, d, callback(f))
	return t
}

// At calls f at a virtual time.
func (w *World) At(at time.Duration, f func()) { w.After(at-w.Now(), f) }

// Post is After for what is never stopped.
func (w *World) Post(d time.Duration, a Action) {
	t := w.queue.take()
	t.pooled = true
	w.schedule(t, d, a)
}

func (w *World) schedule(t *Timer, d time.Duration, a Action) {
	w.catchUp()
	w.seq++
	t.at, t.seq, t.action, t.stopped = w.now+max(d, 0), w.seq, a, false
	if d <= 0 {
		w.queue.now = append(w.queue.now, t)
		return
	}
	w.queue.push(t)
}

// fireNext moves the clock to the next timer and runs it. It reports false when nothing is scheduled.
func (w *World) fireNext() bool {
	for t := w.queue.first(); t != nil; t = w.queue.first() {
		if !t.stopped && w.bubble != nil && t.at > w.now && !w.bubble.sleepUntil(t.at) {
			return true // another goroutine did something first
		}
		w.queue.remove(t)
		if t.stopped {
			continue
		}
		w.now = t.at
		action := t.action
		t.stopped, t.action = true, nil
		if t.pooled {
			w.queue.pool = append(w.queue.pool, t)
		}
		action.Run()
		return true
	}
	return false
}
