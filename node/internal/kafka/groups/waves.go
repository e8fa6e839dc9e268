package groups

import (
	"sync"
	"time"
)

const (
	// waveInterval is the longest time that a heartbeat waits for others.
	waveInterval = 50 * time.Millisecond
	// lonelyPause is for how long heartbeats don't wait after one has waited in vain.
	lonelyPause = time.Second
)

// waves lets the heartbeats of a busy node go on together. A heartbeat by itself costs a round trip to the tracker, one
// to its group's leader, and one from there to the followers. Those that leave together share all three.
//
// A heartbeat waits only if the last wave has left less than waveInterval ago, so those of a quiet node rarely do. A
// client that sends one heartbeat after the other would always wait, and always alone. So once a heartbeat has
// waited alone, the following ones go on at once for the length of lonelyPause.
//
// The zero value is ready.
type waves struct {
	mu sync.Mutex
	// next is closed when the waiting heartbeats leave. It is nil if there are none.
	next    chan struct{}
	waiting int
	// leftAt is when the last wave has left, and pausedUntil the end of a lonelyPause.
	leftAt, pausedUntil time.Time
}

// await returns when the caller's wave leaves.
func (w *waves) await() {
	if wave := w.join(); wave != nil {
		<-wave
	}
}

// join returns nil if the caller may go on at once.
func (w *waves) join() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.next == nil {
		now := time.Now()
		left := waveInterval - now.Sub(w.leftAt)
		if left <= 0 || now.Before(w.pausedUntil) {
			w.leftAt = now
			return nil
		}
		w.next = make(chan struct{})
		time.AfterFunc(left, w.release)
	}
	w.waiting++
	return w.next
}

func (w *waves) release() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.leftAt = time.Now()
	if w.waiting == 1 {
		w.pausedUntil = w.leftAt.Add(lonelyPause)
	}
	close(w.next)
	w.next = nil
	w.waiting = 0
}
